// Finds failures that an API server's /readyz does not show: broken admission webhooks, unavailable
// aggregated APIs, missing RBAC permissions and deleted objects.

import { mapWithConcurrency } from '../base/concurrency.js'
import { discardError } from '../base/trace.js'
import type { CallOptions } from '../client/http.js'
import { ApiError, type KubernetesClient, type KubernetesObject } from '../client/kubernetes.js'
import type { SubjectAccessReview } from '../client/kubernetes-authorization.js'
import { parseJsonResponse } from '../client/kubernetes-error.js'
import type { ApiService } from '../client/kubernetes-extension.js'
import { formatObjectName } from '../client/kubernetes-object.js'
import { TransportError } from '../client/transport.js'
import { builtInObjects } from '../features/addons/render/built-in.js'
import type { Cluster } from '../model/cluster.js'
import { clusterObjects } from '../render/addons.js'
import { probePodSpec } from '../render/probe.js'
import { dryRunCreate } from './restrictions.js'

/**
 * Retries a request once, with twice the deadline. Among many requests to a busy server, one is
 * often late.
 */
const retryOnTimeout = <Options extends CallOptions, T>(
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

const getControllerUser = (name: string): string =>
  `system:serviceaccount:kube-system:${name}-controller`

/**
 * One representative permission for each controller. Leader election uses other permissions, so a
 * component can hold its lease and still be unable to work.
 */
const requiredPermissions = [
  ['system:kube-scheduler', { verb: 'create', resource: 'pods', subresource: 'binding' }],
  ['system:kube-controller-manager', { verb: 'watch', resource: 'pods' }],
  [getControllerUser('deployment'), { verb: 'create', group: 'apps', resource: 'replicasets' }],
  [getControllerUser('replicaset'), { verb: 'create', resource: 'pods' }],
  [
    getControllerUser('endpointslice'),
    { verb: 'create', group: 'discovery.k8s.io', resource: 'endpointslices' },
  ],
  [getControllerUser('node'), { verb: 'patch', resource: 'nodes' }],
] as const

/** Lists the permissions that the scheduler and the controllers need but do not have. */
export const findMissingPermissions = async (
  client: KubernetesClient,
  call: CallOptions,
): Promise<string[]> => {
  const failures = await mapWithConcurrency(
    requiredPermissions,
    2,
    async ([user, resourceAttributes]) => {
      const body = {
        apiVersion: 'authorization.k8s.io/v1',
        kind: 'SubjectAccessReview',
        spec: { user, resourceAttributes },
      }

      const path = '/apis/authorization.k8s.io/v1/subjectaccessreviews'
      const response = await retryOnTimeout(call, (options) =>
        client.raw('POST', path, { ...options, body, repeatable: true }),
      )

      const { status } = parseJsonResponse<SubjectAccessReview>(
        response,
        client.endpoint,
        `POST ${path}`,
      )

      const subresource =
        'subresource' in resourceAttributes ? `/${resourceAttributes.subresource}` : ''
      return status?.allowed
        ? []
        : [
            `${user} may not ${resourceAttributes.verb} ${resourceAttributes.resource}${subresource}`,
          ]
    },
  )

  return failures.flat()
}

/** Lists the given objects that do not exist in the cluster, as `Kind namespace/name`. */
export const findMissingObjects = async (
  client: KubernetesClient,
  objects: readonly KubernetesObject[],
  call: CallOptions = {},
): Promise<string[]> => {
  const headers = {
    accept: 'application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json',
  }

  const failures = await mapWithConcurrency(objects, 4, async (object) => {
    try {
      await retryOnTimeout({ ...call, headers }, async (options) =>
        client.get(await client.getObjectPath(object, options), options),
      )
      return []
    } catch (error) {
      if (!(error instanceof ApiError && error.status === 404)) throw error
      discardError(error)
      return [formatObjectName(object)]
    }
  })

  return failures.flat()
}

/** Lists the objects that quorate installs and that are missing from the cluster. */
export const findDeletedObjects = (
  client: KubernetesClient,
  cluster: Cluster,
  call: CallOptions,
): Promise<string[]> =>
  findMissingObjects(client, [...clusterObjects(cluster), ...builtInObjects(cluster)], call)
