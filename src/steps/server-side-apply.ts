import { createSharedSignal } from '../base/shared-signal.js'
import { until } from '../base/until.js'
import type { CallOptions } from '../client/http-message.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import { isTransient } from '../client/kubernetes-error.js'
import {
  formatObjectName,
  isServiceAccountToken,
  type KubernetesObject,
} from '../client/kubernetes-object.js'

/**
 * A new API server is slow while it fills its caches, and etcd may have an election. A late
 * response is better than a failed run.
 */
const requestTimeoutMs = 15_000
const timeoutMs = 60_000
const retryIntervalMs = 300

/**
 * The namespace or the kind may not exist yet (404), and another writer may cause a conflict (409).
 */
const isRetryable = (error: unknown): boolean => isTransient(error, 404, 409)

/**
 * Sends an idempotent request to one API server, and retries transient errors for a minute. After
 * that, it throws the last error.
 */
export const sendWithRetry = async <T>(
  waitsFor: string,
  send: (options: CallOptions) => Promise<T>,
  signal?: AbortSignal,
): Promise<T> => {
  const attempt = async (): Promise<{ response: T }> => ({
    response: await send({ deadlineMs: requestTimeoutMs, ...(signal ? { signal } : {}) }),
  })

  const retryOptions = {
    waitsFor,
    everyMs: retryIntervalMs,
    withinMs: timeoutMs,
    signal,
    isTransient: isRetryable,
  }
  const { response } = await until(retryOptions, attempt, (lastError) => {
    throw lastError
  })

  return response
}

/** Applies one object with server-side apply, which is idempotent. */
export const applyWithRetry = async (
  client: Pick<KubernetesClient, 'apply'>,
  object: KubernetesObject,
  signal?: AbortSignal,
): Promise<void> => {
  const waitsFor = `the API server to accept ${formatObjectName(object)}`
  await sendWithRetry(waitsFor, (options) => client.apply(object, options), signal)
}

/**
 * The order in which objects are applied. Namespaces and CRDs come first, because other objects
 * need them. Workloads come last, when their permissions exist.
 */
const waves = ['Namespace', 'CustomResourceDefinition', 'other', 'token', 'DaemonSet', 'Deployment']

const getWave = (object: KubernetesObject): string => {
  if (isServiceAccountToken(object)) return 'token'
  return waves.includes(object.kind) ? object.kind : 'other'
}

/**
 * Applies objects wave by wave, and in parallel within a wave. `beforeDeployments` runs when
 * everything except the Deployments has been applied.
 */
export const applyInWaves = async (
  client: Pick<KubernetesClient, 'apply'>,
  objects: readonly KubernetesObject[],
  signal?: AbortSignal,
  beforeDeployments?: () => Promise<void>,
): Promise<void> => {
  const sharedSignal = signal && createSharedSignal([signal])

  for (const wave of waves) {
    if (wave === 'Deployment') await beforeDeployments?.()

    const waveObjects = objects.filter((object) => getWave(object) === wave)
    await Promise.all(waveObjects.map((object) => applyWithRetry(client, object, sharedSignal)))
  }
}
