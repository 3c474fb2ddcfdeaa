// Compares a disabled component with the add-ons, any of which may be its replacement. The
// component should serve until they are ready.

import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { Controller } from '../../../client/kubernetes-controller.js'
import type { Service, ServiceSpec } from '../../../client/kubernetes-network.js'
import { formatObjectName, type KubernetesObject } from '../../../client/kubernetes-object.js'
import { isServing, type Pod } from '../../../client/kubernetes-pod.js'
import { ProblemError } from '../../../model/problem.js'
import { addonDefaults } from '../settings.js'
import { type Departure, isDeclarationOf } from './moves.js'

export const listDeclaredObjects = ({ others }: Departure): KubernetesObject[] =>
  [...others.values()].flatMap((addon) => (addon instanceof ProblemError ? [] : addon.objects))

const getServiceSpec = ({ kind, spec }: Service): ServiceSpec =>
  kind === 'Service' ? (spec ?? {}) : {}

const listHostPorts = ({ spec }: Controller): string[] => {
  const podSpec = spec?.template?.spec
  const ports = (podSpec?.containers ?? []).flatMap((container) => container.ports ?? [])

  return ports.flatMap(({ containerPort, hostPort, protocol = 'TCP' }) => {
    const port = podSpec?.hostNetwork ? containerPort : hostPort
    return port ? [`the host port ${port}/${protocol}`] : []
  })
}

const listClusterIps = (object: KubernetesObject): string[] => {
  const { clusterIP } = getServiceSpec(object)
  return clusterIP && clusterIP !== 'None' ? [`the cluster IP ${clusterIP}`] : []
}

/** What only one object can have at a time. */
const listExclusiveResources = (object: KubernetesObject): string[] => [
  ...listHostPorts(object),
  ...listClusterIps(object),
]

/** Why an add-on cannot become ready until the component is deleted. Undefined if all can. */
export const describeConflict = (departure: Departure): string | undefined => {
  const usedResources = departure.leaving.flatMap(listExclusiveResources)

  for (const object of listDeclaredObjects(departure)) {
    const resource = listExclusiveResources(object).find((name) => usedResources.includes(name))
    if (resource) return `${formatObjectName(object)} needs ${resource}`
  }

  return undefined
}

const selectsReadyPod = async (
  client: KubernetesClient,
  service: KubernetesObject,
): Promise<boolean> => {
  const labels = Object.entries(getServiceSpec(service).selector ?? {})
  // The endpoints of a Service without a selector are up to its owner.
  if (labels.length === 0) return true

  const namespace = service.metadata.namespace ?? addonDefaults.namespace
  const labelSelector = labels.map((pair) => pair.join('=')).join()
  const pods = await client.list<Pod>(`/api/v1/namespaces/${namespace}/pods`, { labelSelector })
  return pods.items.some(isServing)
}

/**
 * Finds a Service of an add-on that takes the name or the address of a working Service of the
 * component, and would have no ready pod. Clients move to it as soon as it is applied.
 */
export const findServiceWithoutPods = async (
  client: KubernetesClient,
  departure: Departure,
): Promise<KubernetesObject | undefined> => {
  const { leaving, staying } = departure
  const services = [...leaving, ...staying].filter(({ kind }) => kind === 'Service')

  for (const live of services) {
    const successor = listDeclaredObjects(departure).find(
      (object) =>
        isDeclarationOf(object, live) ||
        listClusterIps(object).some((address) => listClusterIps(live).includes(address)),
    )
    if (!successor || (await selectsReadyPod(client, successor))) continue
    if (await selectsReadyPod(client, live)) return successor
  }

  return undefined
}
