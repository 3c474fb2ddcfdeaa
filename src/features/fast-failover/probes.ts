// Tells a drill which pods fast failover leaves in their Services, and why. It repeats
// `select_pods` of guest/services/fast-failover-rules.pl. The tests of those rules compare the two.

import type { KubernetesClient } from '../../client/kubernetes.js'
import type { EndpointSlice, Service } from '../../client/kubernetes-network.js'
import { isServing, type LivePod } from '../../client/kubernetes-pod.js'
import type { Cluster } from '../../model/cluster.js'
import { findProbeTiming, hasFastFailover } from './model.js'

/** The objects of one namespace. */
export interface ServiceObjects {
  services: readonly Service[]
  slices: readonly EndpointSlice[]
  pods: readonly LivePod[]
}

/** A ready pod behind one port of a Service, in one IP family. */
interface PortEndpoint {
  serviceName: string
  /** Identifies the Service, the IP family and the port. */
  port: string
  podName: string
}

/** Throws the errors of the client. */
export const readServiceObjects = async (
  client: KubernetesClient,
  namespace: string,
): Promise<ServiceObjects> => {
  const [services, slices, pods] = await Promise.all([
    client.list<Service>(`/api/v1/namespaces/${namespace}/services`),
    client.list<EndpointSlice>(`/apis/discovery.k8s.io/v1/namespaces/${namespace}/endpointslices`),
    client.list<LivePod>(`/api/v1/namespaces/${namespace}/pods`),
  ])

  return { services: services.items, slices: slices.items, pods: pods.items }
}

const listEndpoints = ({
  metadata,
  addressType,
  ports,
  endpoints,
}: EndpointSlice): PortEndpoint[] => {
  const serviceName = metadata.labels?.['kubernetes.io/service-name']
  if (!serviceName) return []

  const portNames = ports?.map(({ protocol, name = '' }) => `${protocol}:${name}`) ?? []
  const podNames = (endpoints ?? [])
    .filter(({ conditions, nodeName }) => conditions?.ready && nodeName)
    .flatMap(({ targetRef }) => targetRef?.name ?? [])

  return (portNames.length > 0 ? portNames : ['none']).flatMap((portName) => {
    const port = `${serviceName} ${addressType} ${portName}`
    return podNames.map((podName) => ({ serviceName, port, podName }))
  })
}

const findOwnExemption = ({ metadata, spec }: LivePod): string | undefined => {
  const { apiVersion, kind } = metadata.ownerReferences?.find(({ controller }) => controller) ?? {}
  if (kind === undefined) return 'no ReplicaSet or DaemonSet controls it'
  if (apiVersion !== 'apps/v1' || !['ReplicaSet', 'DaemonSet'].includes(kind)) {
    return `its controller is of the kind ${kind}, not a ReplicaSet or DaemonSet of Kubernetes`
  }

  const hasClaim = spec.volumes?.some((volume) => volume.persistentVolumeClaim || volume.ephemeral)
  return hasClaim ? 'it has a PersistentVolumeClaim' : undefined
}

const hasLocalPolicy = ({ spec }: Service): boolean =>
  spec?.externalTrafficPolicy === 'Local' || spec?.internalTrafficPolicy === 'Local'

/**
 * Returns a function that says why a ready pod stays in its Services if its node alone is lost:
 * "it has a PersistentVolumeClaim". Its result is undefined if fast failover takes the pod out.
 */
export const createExemptionFinder = ({
  services,
  slices,
  pods,
}: ServiceObjects): ((pod: LivePod) => string | undefined) => {
  const endpoints = slices.flatMap(listEndpoints)
  const servicesByName = new Map(services.map((service) => [service.metadata.name, service]))
  const servingNodes = new Map(
    pods.filter(isServing).map(({ metadata, spec }) => [metadata.name, spec.nodeName]),
  )

  const findServiceExemption = (
    { serviceName, port }: PortEndpoint,
    lostNode?: string,
  ): string | undefined => {
    const service = servicesByName.get(serviceName)
    if (!service) return `an EndpointSlice lists it for ${serviceName}, which is not a Service`
    if (hasLocalPolicy(service)) return `its Service ${serviceName} has the traffic policy Local`

    const keepsPod = endpoints.some(
      (peer) => peer.port === port && (servingNodes.get(peer.podName) ?? lostNode) !== lostNode,
    )
    return keepsPod ? undefined : `its Service ${serviceName} has no ready pod on another node`
  }

  return (pod) => {
    const ownEndpoints = endpoints.filter(({ podName }) => podName === pod.metadata.name)
    const reason =
      findOwnExemption(pod) ??
      ownEndpoints.map((own) => findServiceExemption(own, pod.spec.nodeName)).find(Boolean)
    if (reason) return reason

    const hasOrdinaryService = ownEndpoints.some(
      ({ serviceName }) => servicesByName.get(serviceName)?.spec?.clusterIP !== 'None',
    )
    return hasOrdinaryService ? undefined : 'it is in no Service with a cluster IP'
  }
}

export interface FailoverCoverage {
  /** The ready pods that the cluster's fast failover would leave in their Services, and why. */
  exemptions: ReadonlyMap<LivePod, string>
  /** The cluster lacks fast failover, which would cover all ready pods. */
  lacksFastFailover: boolean
}

/** What fast failover does for these pods of one namespace. Throws the errors of the client. */
export const observeFailoverCoverage = async (
  client: KubernetesClient,
  cluster: Cluster,
  pods: readonly LivePod[],
): Promise<FailoverCoverage> => {
  const exemptions = new Map<LivePod, string>()
  const readyPods = pods.filter(isServing)
  const namespace = readyPods[0]?.metadata.namespace
  if (!namespace || !findProbeTiming(cluster)) return { exemptions, lacksFastFailover: false }

  const findExemption = createExemptionFinder(await readServiceObjects(client, namespace))
  for (const pod of readyPods) {
    const reason = findExemption(pod)
    if (reason) exemptions.set(pod, reason)
  }

  return hasFastFailover(cluster)
    ? { exemptions, lacksFastFailover: false }
    : { exemptions: new Map(), lacksFastFailover: exemptions.size === 0 }
}
