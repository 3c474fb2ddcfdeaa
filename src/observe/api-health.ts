// Finds failures that an API server's /readyz does not show: broken admission webhooks, unavailable
// aggregated APIs and deleted objects.

import { mapWithConcurrency } from '../base/concurrency.js'
import { discardError } from '../base/trace.js'
import type { CallOptions } from '../client/http-message.js'
import { ApiError, type KubernetesClient, type KubernetesObject } from '../client/kubernetes.js'
import type { ApiService } from '../client/kubernetes-extension.js'
import { formatObjectName } from '../client/kubernetes-object.js'
import { TransportError } from '../client/transport.js'
import type { Cluster } from '../model/cluster.js'
import { probePodSpec } from '../render/probe.js'
import { dryRunCreate } from './restrictions.js'

/**
 * Retries a request once, with twice the deadline. Among many requests to a busy server, one is
 * often late.
 */
export const retryOnTimeout = <Options extends CallOptions, T>(
  call: Options,
  request: (options: Options) => Promise<T>,
): Promise<T> =>
  request(call).catch((error: unknown) => {
    if (!(error instanceof TransportError && error.timedOut && call.deadlineMs)) throw error
    discardError(error)
    return request({ ...call, deadlineMs: 2 * call.deadlineMs })
  })

/** Longer than the default timeout of a webhook, whose failure the API server may then ignore. */
const admissionTimeoutMs = 12_000

/**
 * Creates ordinary objects as a dry run, and lists the errors. A rejection by a working admission
 * policy is not an error.
 */
export const findBlockedWrites = async (
  client: KubernetesClient,
  cluster: Cluster,
  call: CallOptions,
): Promise<string[]> => {
  const metadata = { generateName: 'quorate-check-' }
  const samples = [
    ['/api/v1/namespaces', { kind: 'Namespace' }],
    ['/api/v1/namespaces/default/configmaps', { kind: 'ConfigMap' }],
    ['/api/v1/namespaces/default/pods', { kind: 'Pod', spec: probePodSpec(cluster) }],
  ] as const

  const failures = samples.map(async ([path, object]) => {
    try {
      const refusal = await dryRunCreate(
        client,
        path,
        { apiVersion: 'v1', metadata, ...object },
        { ...call, deadlineMs: admissionTimeoutMs },
      )

      return refusal && refusal.status >= 500 ? [`${object.kind}: ${refusal.text}`] : []
    } catch (error) {
      if (!(error instanceof TransportError && error.timedOut && error.phase === 'first-byte')) {
        throw error
      }
      discardError(error)
      return [`${object.kind}: not admitted within ${admissionTimeoutMs / 1000} s`]
    }
  })

  return (await Promise.all(failures)).flat()
}

/** The aggregated APIs that are not available, each with the reason. */
export const findUnavailableApiServices = async (
  client: KubernetesClient,
  call: CallOptions,
): Promise<string[]> => {
  const { items } = await client.list<ApiService>(
    '/apis/apiregistration.k8s.io/v1/apiservices',
    call,
  )

  const failures: string[] = []
  for (const { metadata, spec, status } of items) {
    const condition = status?.conditions?.find(({ type }) => type === 'Available')
    if (spec?.service && condition?.status === 'False') {
      failures.push(`${metadata.name}: ${condition.message}`)
    }
  }

  return failures
}

const metadataHeaders = {
  accept: 'application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json',
}

/** Reads the live version of an object. Undefined if it, or its kind, does not exist. */
export const findObject = async (
  client: KubernetesClient,
  object: KubernetesObject,
  { metadataOnly, ...call }: CallOptions & { metadataOnly?: boolean },
): Promise<KubernetesObject | undefined> => {
  try {
    return await retryOnTimeout(
      metadataOnly ? { ...call, headers: metadataHeaders } : call,
      async (options) => client.get(await client.getObjectPath(object, options), options),
    )
  } catch (error) {
    if (!(error instanceof ApiError && error.status === 404)) throw error
    return discardError(error)
  }
}

/** Lists the given objects that do not exist in the cluster, as `Kind namespace/name`. */
export const findMissingObjects = async (
  client: KubernetesClient,
  objects: readonly KubernetesObject[],
  call: CallOptions = {},
): Promise<string[]> => {
  const liveObjects = await mapWithConcurrency(objects, 4, (object) =>
    findObject(client, object, { ...call, metadataOnly: true }),
  )

  return objects.filter((_, index) => !liveObjects[index]).map(formatObjectName)
}
