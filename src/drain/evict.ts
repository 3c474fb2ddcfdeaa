import { discardError } from '../base/trace.js'
import { apiErrorOf } from '../client/kubernetes-error.js'
import type { NodeClient } from './access.js'
import { type Pod, podName } from './pods.js'

/** Other refusals than those of budgets that end by themselves. */
const passing: readonly [status: number, text: string][] = [
  // An admission webhook ran on the same node and starts again on another one.
  [500, 'failed calling webhook'],
  // The pods of a namespace are deleted soon after it.
  [403, 'being terminated'],
]

/**
 * The cause in the answer, for example the budget. An overloaded API server answers in plain text.
 */
const causeIn = (body: string): string | undefined => {
  try {
    return (JSON.parse(body) as { details?: { causes?: { message?: string }[] } }).details
      ?.causes?.[0]?.message
  } catch (error) {
    discardError(error)
    return undefined
  }
}

/**
 * Evicts one pod with the eviction API, which respects disruption budgets. Returns the reason if
 * this is not possible now. Undefined if the pod is ending or gone. Throws ApiError for a permanent
 * rejection.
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

  if (status < 300 || status === 404 || status === 409) return undefined

  const text = body.toString('utf8')
  const error = apiErrorOf(status, text, client.endpoint, `evict ${podName(pod)}`)
  if (
    status !== 429 &&
    !passing.some(([code, part]) => status === code && error.text.includes(part))
  ) {
    throw error
  }

  return causeIn(text) ?? error.text
}
