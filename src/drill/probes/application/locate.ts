import { isIPv4 } from 'node:net'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import { type Cluster, workers } from '../../../model/cluster.js'
import { invalidProbe, type Probe } from './probe.js'

export interface Service extends KubernetesObject {
  spec?: {
    clusterIP?: string
    selector?: Record<string, string>
    externalIPs?: string[]
    ports?: { port: number; nodePort?: number; protocol?: string }[]
  }
  status?: { loadBalancer?: { ingress?: { ip?: string }[] } }
}

/** A probe with what the cluster knows about its address. */
export interface Located extends Probe {
  /** The Service behind the address, if there is one. */
  service?: Service
  /** Set if only pods reach the address. Otherwise this computer sends the requests. */
  clusterIp?: string
  /** The machine that has the address itself. */
  machine?: string
}

export const serviceName = ({ metadata }: Service): string =>
  `${metadata.namespace}/${metadata.name}`

const pageSize = 500

const findService = async (
  client: KubernetesClient,
  matches: (service: Service) => boolean,
): Promise<Service | undefined> => {
  let next = ''
  do {
    const path = `/api/v1/services?limit=${pageSize}&continue=${encodeURIComponent(next)}`
    const { items, metadata } = await client.get<{
      items: Service[]
      metadata: { continue?: string }
    }>(path)
    const found = items.find(matches)
    if (found) return found

    next = metadata.continue ?? ''
  } while (next !== '')

  return undefined
}

const insideOf = (cluster: Cluster, probe: Probe, service: Service): Located => {
  const { clusterIP = '', ports = [] } = service.spec ?? {}

  const refuse = (reason: string): never => {
    throw invalidProbe(probe.url, reason)
  }

  const tcp = ports.filter(({ protocol = 'TCP' }) => protocol === 'TCP').map(({ port }) => port)
  if (!isIPv4(clusterIP)) refuse(`the Service ${serviceName(service)} has no cluster IP`)
  if (!tcp.includes(probe.port)) {
    refuse(
      `the Service ${serviceName(service)} has no TCP port ${probe.port}, only ${tcp.join(', ') || 'others'}`,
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
): Promise<Located> => {
  const { host, port } = probe
  const machine = cluster.machines.find(({ address }) => address === host)?.name
  const service = await findService(
    client,
    ({ spec: { clusterIP, externalIPs = [], ports = [] } = {}, status }) => {
      const outside = [...externalIPs, ...(status?.loadBalancer?.ingress ?? []).map(({ ip }) => ip)]
      return (
        clusterIP === host ||
        ports.some(
          (candidate) =>
            (candidate.port === port && outside.includes(host)) ||
            (machine && candidate.nodePort === port),
        )
      )
    },
  )

  if (service?.spec?.clusterIP === host) return insideOf(cluster, probe, service)

  return { ...probe, ...(service ? { service } : {}), ...(machine ? { machine } : {}) }
}

/**
 * Finds the Service behind a probe. A name means what it means in a pod of the namespace default:
 * `web`, `web.shop` and `web.shop.svc` are Services, and a name that no Service has belongs to the
 * DNS of this computer. Throws probe-invalid.
 */
export const locateProbe = async (
  client: KubernetesClient,
  cluster: Cluster,
  probe: Probe,
): Promise<Located> => {
  if (isIPv4(probe.host)) return locateAddress(client, cluster, probe)

  const host = probe.host.replace(/\.$/, '')
  const suffix = ['.svc', `.svc.${cluster.network.dnsDomain}`].find((end) => host.endsWith(end))
  const [name, namespace = 'default', ...more] = host
    .slice(0, host.length - (suffix?.length ?? 0))
    .split('.')
  const service =
    more.length > 0
      ? undefined
      : await client.find<Service>(`/api/v1/namespaces/${namespace}/services/${name}`)
  if (service) return insideOf(cluster, probe, service)
  if (suffix === undefined) return probe

  const elsewhere = await findService(client, ({ metadata }) => metadata.name === name)
  const hint = elsewhere ? `; ${name}.${elsewhere.metadata.namespace}.svc exists` : ''
  throw invalidProbe(
    probe.url,
    more.length > 0
      ? 'it names a pod, not a Service'
      : `the namespace ${namespace} has no Service ${name}${hint}`,
  )
}
