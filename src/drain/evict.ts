import { discardError } from '../base/trace.js'
import { parseApiError } from '../client/kubernetes-error.js'
import type { Status } from '../client/kubernetes-object.js'
import { type Pod, podName } from '../client/kubernetes-pod.js'
import type { NodeClient } from './access.js'

/** Refusals that resolve by themselves, besides those of disruption budgets (status 429). */
const transientRefusals: readonly [status: number, text: string][] = [
  // An admission webhook ran on the same node and starts again on another one.
  [500, 'failed calling webhook'],
  // The pods of a namespace are deleted soon after it.
  [403, 'being terminated'],
]

/**
 * Extracts the cause, such as a disruption budget, from an error response. An overloaded API server
 * responds in plain text instead of JSON.
 */
const parseCause = (body: string): string | undefined => {
  try {
    const { details } = JSON.parse(body) as Status
    return details?.causes?.[0]?.message
  } catch (error) {
    discardError(error)
    return undefined
  }
}

/**
 * Evicts one pod with the eviction API, which respects disruption budgets. Returns the reason if
 * this is not possible now. Undefined if the pod is terminating or gone. Throws ApiError for a
 * permanent rejection.
 */
export const evict = async (client: NodeClient, pod: Pod): Promise<string | undefined> => {
  const { namespace = 'default', name, uid } = pod.metadata
  const path = `/api/v1/namespaces/${namespace}/pods/${name}/eviction`
  const { status, body } = await client.raw('POST', path, {
    deadlineMs: 15_000,
    body: {
      apiVersion: 'policy/v1',
      kind: 'Eviction',
      metadata: { name, namespace },
      // A StatefulSet starts a pod with the same name on another node. That pod must not be
      // evicted.
      deleteOptions: { preconditions: { uid } },
    },
  })

  // 404: the pod is gone. 409: the UID precondition failed, so it was already replaced.
  if (status < 300 || status === 404 || status === 409) return undefined

  const text = body.toString('utf8')
  const error = parseApiError(status, text, client.endpoint, `evict ${podName(pod)}`)
  const isRetryable =
    status === 429 ||
    transientRefusals.some(([code, part]) => status === code && error.text.includes(part))
  if (!isRetryable) throw error

  return parseCause(text) ?? error.text
}
