import { mapFewAtOnce } from '../base/few-at-once.js'
import { discardError } from '../base/trace.js'
import type { CallOptions } from '../client/http.js'
import { ApiError, type KubernetesClient, type KubernetesObject } from '../client/kubernetes.js'
import { jsonOf } from '../client/kubernetes-error.js'
import { nameOf } from '../client/kubernetes-object.js'
import { TransportError } from '../client/transport.js'
import { builtInObjects } from '../features/addons/render/built-in.js'
import type { Cluster } from '../model/cluster.js'
import { clusterObjects } from '../render/addons.js'
import { probePodSpec } from '../render/probe.js'
import { refusalOf } from './restrictions.js'

/**
 * Among many requests to a busy server, one is often late. It is sent once more, with twice the
 * time.
 */
const patiently = <Options extends CallOptions, T>(
  call: Options,
  request: (options: Options) => Promise<T>,
): Promise<T> =>
  request(call).catch((error: unknown) => {
    if (!(error instanceof TransportError && error.timedOut && call.deadlineMs)) throw error
    discardError(error)
    return request({ ...call, deadlineMs: 2 * call.deadlineMs })
  })

/** Longer than the default timeout of a webhook, whose failure the API server may then ignore. */
const admissionMs = 12_000

/**
 * Why the API server cannot create ordinary objects. Uses dry runs. A refusal by a policy that
 * works is not listed.
 */
export const blockedWrites = async (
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

  const responses = samples.map(async ([path, object]) => {
    try {
      const refusal = await refusalOf(
        client,
        path,
        { apiVersion: 'v1', metadata, ...object },
        { ...call, deadlineMs: admissionMs },
      )

      return refusal && refusal.status >= 500 ? [`${object.kind}: ${refusal.text}`] : []
    } catch (error) {
      if (!(error instanceof TransportError && error.timedOut && error.phase === 'first-byte')) {
        throw error
      }
      discardError(error)
      return [`${object.kind}: not admitted within ${admissionMs / 1000} s`]
    }
  })

  return (await Promise.all(responses)).flat()
}

interface ApiService extends KubernetesObject {
  spec?: { service?: object }
  status?: { conditions?: { type?: string; status?: string; message?: string }[] }
}

/** The aggregated APIs that are not available, each with the reason. */
export const deadExtensions = async (
  client: KubernetesClient,
  call: CallOptions,
): Promise<string[]> =>
  (
    await client.list<ApiService>('/apis/apiregistration.k8s.io/v1/apiservices', call)
  ).items.flatMap(({ metadata, spec, status }) => {
    const available = status?.conditions?.find(({ type }) => type === 'Available')
    return spec?.service && available?.status === 'False'
      ? [`${metadata.name}: ${available.message}`]
      : []
  })

const controller = (name: string): string => `system:serviceaccount:kube-system:${name}-controller`

/**
 * One permission for each part of the work. The lease needs other ones, so a component without
 * these still leads.
 */
const permissions = [
  ['system:kube-scheduler', { verb: 'create', resource: 'pods', subresource: 'binding' }],
  ['system:kube-controller-manager', { verb: 'watch', resource: 'pods' }],
  [controller('deployment'), { verb: 'create', group: 'apps', resource: 'replicasets' }],
  [controller('replicaset'), { verb: 'create', resource: 'pods' }],
  [
    controller('endpointslice'),
    { verb: 'create', group: 'discovery.k8s.io', resource: 'endpointslices' },
  ],
  [controller('node'), { verb: 'patch', resource: 'nodes' }],
] as const

/** What the scheduler and the controllers may not do, although they must. */
export const missingPermissions = async (
  client: KubernetesClient,
  call: CallOptions,
): Promise<string[]> => {
  const responses = await mapFewAtOnce(permissions, 2, async ([user, resourceAttributes]) => {
    const body = {
      apiVersion: 'authorization.k8s.io/v1',
      kind: 'SubjectAccessReview',
      spec: { user, resourceAttributes },
    }

    const path = '/apis/authorization.k8s.io/v1/subjectaccessreviews'
    const response = await patiently(call, (options) =>
      client.raw('POST', path, { ...options, body, repeatable: true }),
    )

    const { status } = jsonOf<{ status?: { allowed?: boolean } }>(
      response,
      client.endpoint,
      `POST ${path}`,
    )

    const subresource =
      'subresource' in resourceAttributes ? `/${resourceAttributes.subresource}` : ''
    return status?.allowed
      ? []
      : [`${user} may not ${resourceAttributes.verb} ${resourceAttributes.resource}${subresource}`]
  })

  return responses.flat()
}

/** Those of these objects that do not exist, as `Kind namespace/name`. */
export const missingObjects = async (
  client: KubernetesClient,
  objects: readonly KubernetesObject[],
  call: CallOptions = {},
): Promise<string[]> => {
  const headers = {
    accept: 'application/json;as=PartialObjectMetadata;g=meta.k8s.io;v=v1,application/json',
  }

  const responses = await mapFewAtOnce(objects, 4, async (object) => {
    try {
      await patiently({ ...call, headers }, async (options) =>
        client.get(await client.pathOf(object, options), options),
      )
      return []
    } catch (error) {
      if (!(error instanceof ApiError && error.status === 404)) throw error
      discardError(error)
      return [nameOf(object)]
    }
  })

  return responses.flat()
}

/** The objects of quorate that do not exist. */
export const deletedObjects = (
  client: KubernetesClient,
  cluster: Cluster,
  call: CallOptions,
): Promise<string[]> =>
  missingObjects(client, [...clusterObjects(cluster), ...builtInObjects(cluster)], call)
