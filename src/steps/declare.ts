import { setMaxListeners } from 'node:events'
import { until } from '../base/until.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import { isTransient } from '../client/kubernetes-error.js'
import { isAccountToken, type KubernetesObject } from '../client/kubernetes-object.js'

/**
 * A new API server is slow while it fills its caches, and etcd may have an election. A late
 * response is better than a failed run.
 */
const callMs = 15_000
const timeoutMs = 60_000
const pauseMs = 300

/**
 * The namespace or the kind may not exist yet (404), and another writer may cause a conflict (409).
 */
const passing = (error: unknown): boolean => isTransient(error, 404, 409)

/**
 * Declares one object with server-side apply. It can be repeated, so temporary errors are retried
 * for a minute. Throws the last error.
 */
export const declare = async (
  client: Pick<KubernetesClient, 'apply'>,
  object: KubernetesObject,
  signal?: AbortSignal,
): Promise<void> => {
  const apply = async (): Promise<true> => {
    await client.apply(object, { deadlineMs: callMs, ...(signal ? { signal } : {}) })
    return true
  }

  await until({ everyMs: pauseMs, withinMs: timeoutMs, signal, passing }, apply, (last) => {
    throw last
  })
}

/**
 * Declares namespaces and kinds first, because other objects need them, and programs last, when
 * their permissions exist. Objects of each group are declared in parallel. `beforeDeployments` runs
 * when all else is declared.
 */
export const declareAll = async (
  client: Pick<KubernetesClient, 'apply'>,
  objects: readonly KubernetesObject[],
  signal?: AbortSignal,
  beforeDeployments?: () => Promise<void>,
): Promise<void> => {
  // One signal ends many calls at once, so Node's warning about a listener leak does not apply.
  const own = signal && AbortSignal.any([signal])
  if (own) setMaxListeners(0, own)

  const waves = [
    ['Namespace'],
    ['CustomResourceDefinition'],
    undefined,
    ['token'],
    ['DaemonSet'],
    ['Deployment'],
  ]

  const kindOf = (object: KubernetesObject): string =>
    isAccountToken(object) ? 'token' : object.kind

  const named = waves.flatMap((kinds) => kinds ?? [])
  for (const kinds of waves) {
    if (kinds?.includes('Deployment')) await beforeDeployments?.()
    const wave = objects.filter((o) =>
      kinds ? kinds.includes(kindOf(o)) : !named.includes(kindOf(o)),
    )
    await Promise.all(wave.map((o) => declare(client, o, own)))
  }
}
