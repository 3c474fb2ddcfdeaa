import { randomBytes } from 'node:crypto'
import { discardError } from '../../../base/trace.js'
import { ApiError, type KubernetesClient } from '../../../client/kubernetes.js'
import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import { applyWithRetry } from '../../../steps/server-side-apply.js'
import { memberlistSecret, metallbNamespace } from '../render/metallb.js'

const secretPath = `/api/v1/namespaces/${metallbNamespace}/secrets/${memberlistSecret}`

/**
 * Creates the key that MetalLB's speakers communicate with, and never replaces it. Speakers with
 * different keys could not communicate, and would both announce an address. The Secret is created,
 * not applied, so that the first of two parallel runs wins. `objects` contains the namespace.
 */
export const ensureMemberlistKey = async (
  client: Pick<KubernetesClient, 'apply' | 'find' | 'create'>,
  objects: readonly KubernetesObject[],
  signal?: AbortSignal,
): Promise<void> => {
  const options = { deadlineMs: 15_000, ...(signal ? { signal } : {}) }
  if (await client.find(secretPath, options)) return

  const namespace = objects.find(
    (object) => object.kind === 'Namespace' && object.metadata.name === metallbNamespace,
  )
  if (namespace) await applyWithRetry(client, namespace, signal)

  const secret = {
    apiVersion: 'v1',
    kind: 'Secret',
    type: 'Opaque',
    metadata: { name: memberlistSecret, namespace: metallbNamespace },
    stringData: { secretkey: randomBytes(96).toString('base64') },
  }

  await client.create(secret, options).catch((error: unknown) => {
    if (!(error instanceof ApiError && error.status === 409)) throw error
    discardError(error)
  })
}
