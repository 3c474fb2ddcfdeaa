import { randomBytes } from 'node:crypto'
import { discardError } from '../../../base/trace.js'
import { ApiError, type KubernetesClient } from '../../../client/kubernetes.js'
import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import { declare } from '../../../steps/declare.js'
import { memberlistSecret, metallbNamespace } from '../render/metallb.js'

const path = `/api/v1/namespaces/${metallbNamespace}/secrets/${memberlistSecret}`

/**
 * Creates the key for the communication between MetalLB's speakers once, in the cluster, and never
 * replaces it. Speakers with different keys could not communicate, and both would announce an
 * address. Created and not applied, so that the first of two parallel runs determines the key.
 * `objects` contains the namespace.
 */
export const makeMemberlistKey = async (
  client: Pick<KubernetesClient, 'apply' | 'find' | 'create'>,
  objects: readonly KubernetesObject[],
  signal?: AbortSignal,
): Promise<void> => {
  const options = { deadlineMs: 15_000, ...(signal ? { signal } : {}) }
  if (await client.find(path, options)) return

  const namespace = objects.find(
    (o) => o.kind === 'Namespace' && o.metadata.name === metallbNamespace,
  )
  if (namespace) await declare(client, namespace, signal)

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
