// Resolves a `--probe` URL to the Service or machine behind it. That decides where its requests are
// sent from, and which pods can explain an outage.

import { isIPv4 } from 'node:net'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { Service } from '../../../client/kubernetes-network.js'
import type { KubernetesList } from '../../../client/kubernetes-object.js'
import { type Cluster, workers } from '../../../model/cluster.js'
import { invalidProbe, type Probe } from './probe.js'

/** A probe with what the cluster knows about its address. */
export interface LocatedProbe extends Probe {
  /** The Service behind the address, if there is one. */
  service?: Service
  /** Set if only pods reach the address. Otherwise this computer sends the requests. */
  clusterIp?: string
  /** The machine that has the address itself. */
  machine?: string
}

export const formatServiceName = ({ metadata }: Service): string =>
  `${metadata.namespace}/${metadata.name}`

const pageSize = 500

const findService = async (
  client: KubernetesClient,
  matches: (service: Service) => boolean,
): Promise<Service | undefined> => {
  let continueToken = ''
  do {
    const path = `/api/v1/services?limit=${pageSize}&continue=${encodeURIComponent(continueToken)}`
    const { items, metadata } = await client.get<KubernetesList<Service>>(path)
    const service = items.find(matches)
    if (service) return service

    continueToken = metadata.continue ?? ''
  } while (continueToken !== '')

  return undefined
}

/** Targets the cluster IP of the Service. Throws probe-invalid if pods cannot probe it. */
const toInClusterProbe = (cluster: Cluster, probe: Probe, service: Service): LocatedProbe => {
  const { clusterIP = '', ports = [] } = service.spec ?? {}

  const refuse = (reason: string): never => {
    throw invalidProbe(probe.url, reason)
  }

  const tcpPorts = ports
    .filter(({ protocol = 'TCP' }) => protocol === 'TCP')
    .map(({ port }) => port)
  if (!isIPv4(clusterIP)) refuse(`the Service ${formatServiceName(service)} has no cluster IP`)
  if (!tcpPorts.includes(probe.port)) {
    refuse(
      `the Service ${formatServiceName(service)} has no TCP port ${probe.port}, only ${tcpPorts.join(', ') || 'others'}`,
    )
  }

  if (probe.protocol === 'https') {
    refuse(
      `requests to a Service come from pods, without TLS; use tcp://${probe.host}:${probe.port}`,
    )
  }

  if (workers(cluster).length === 0) {
    refuse('requests to a Service come from pods, and the cluster has no worker')
  }

  return { ...probe, service, clusterIp: clusterIP }
}

const locateAddress = async (
  client: KubernetesClient,
  cluster: Cluster,
  probe: Probe,
): Promise<LocatedProbe> => {
  const { host, port } = probe
  const machine = cluster.machines.find(({ address }) => address === host)?.name

  const servesAddress = ({ spec = {}, status }: Service): boolean => {
    const { clusterIP, externalIPs = [], ports = [] } = spec
    if (clusterIP === host) return true

    const ingressIps = (status?.loadBalancer?.ingress ?? []).map(({ ip }) => ip)
    const isExternalIp = [...externalIPs, ...ingressIps].includes(host)
    if (isExternalIp && ports.some((servicePort) => servicePort.port === port)) return true

    return Boolean(machine) && ports.some(({ nodePort }) => nodePort === port)
  }

  const service = await findService(client, servesAddress)
  if (service?.spec?.clusterIP === host) return toInClusterProbe(cluster, probe, service)

  return { ...probe, ...(service ? { service } : {}), ...(machine ? { machine } : {}) }
}

/**
 * Finds the Service behind a probe. Names resolve as in a pod in the default namespace: `web`,
 * `web.shop` and `web.shop.svc` are Services. A name that matches no Service is left to this
 * computer's DNS. Throws probe-invalid.
 */
export const locateProbe = async (
  client: KubernetesClient,
  cluster: Cluster,
  probe: Probe,
): Promise<LocatedProbe> => {
  if (isIPv4(probe.host)) return locateAddress(client, cluster, probe)

  const host = probe.host.replace(/\.$/, '')
  const suffix = ['.svc', `.svc.${cluster.network.dnsDomain}`].find((candidate) =>
    host.endsWith(candidate),
  )
  const [name, namespace = 'default', ...extraLabels] = host
    .slice(0, host.length - (suffix?.length ?? 0))
    .split('.')

  const service =
    extraLabels.length > 0
      ? undefined
      : await client.find<Service>(`/api/v1/namespaces/${namespace}/services/${name}`)
  if (service) return toInClusterProbe(cluster, probe, service)
  if (suffix === undefined) return probe

  const sameNameService = await findService(client, ({ metadata }) => metadata.name === name)
  const hint = sameNameService ? `; ${name}.${sameNameService.metadata.namespace}.svc exists` : ''
  throw invalidProbe(
    probe.url,
    extraLabels.length > 0
      ? 'it names a pod, not a Service'
      : `the namespace ${namespace} has no Service ${name}${hint}`,
  )
}
