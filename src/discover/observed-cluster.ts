import { posix } from 'node:path'
import { addressAt, parseCidr } from '../base/ipv4.js'
import { defaults } from '../config/defaults.js'
import { examine } from '../doctor/examine.js'
import type { Finding } from '../doctor/finding.js'
import { otherUsesOf } from '../doctor/keepalived/other-uses.js'
import { instanceOn, proxyOn } from '../doctor/live/balancers.js'
import { kubeadmConfigOf } from '../doctor/live/kubeadm-records.js'
import { dnsPodsOf } from '../doctor/live/placement.js'
import { addressesOf, apiServerOn, apiServersOf } from '../doctor/live/topology.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import type {
  Observation,
  ObservedFinding,
  ObservedMachine,
  ObservedProxy,
  StartedBy,
} from '../model/observation.js'
import {
  type DiscoveredHost,
  type DiscoveredProcess,
  type Discovery,
  hasAddress,
  programOf,
} from '../model/survey.js'
import { etcdFilesOn } from './credentials.js'
import { machinesOf } from './machines.js'
import { timingIn } from './timing.js'

const defined = <T extends object>(values: { [K in keyof T]: T[K] | undefined }): T =>
  Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined)) as T

const startedBy = ({ unit, manifest }: DiscoveredProcess): StartedBy =>
  defined<StartedBy>({ unit, manifest })

const proxyOf = (
  discovery: Discovery,
  host: DiscoveredHost,
  machines: readonly MachineSpec[],
): ObservedProxy | undefined => {
  const proxy = proxyOn(discovery, host)
  const process = proxy && programOf(host, proxy.program)
  if (!proxy || !process) return undefined

  const servers = proxy.servers.flatMap(({ name, address }) => {
    const addresses = addressesOf(discovery, address, host)
    const owner =
      discovery.hosts.find((candidate) => addresses.some((at) => hasAddress(candidate, at))) ??
      machines.find((machine) => addresses.includes(machine.address))

    return owner ? [[name, owner.name]] : []
  })

  return defined<ObservedProxy>({
    ...startedBy(process),
    kind: proxy.program,
    config: process.configs[0] ?? proxy.at.file,
    // In a container, the path is not that of the host.
    socket: process.unit ? proxy.statsSocket : undefined,
    backend: { name: proxy.backend, servers: Object.fromEntries(servers) },
    check: proxy.check?.kind,
  })
}

const memberOf = (
  discovery: Discovery,
  name: string,
  process?: DiscoveredProcess,
): ObservedMachine['etcd'] => {
  const seen = discovery.etcd?.find(({ machine }) => machine === name)
  if (!seen) return undefined

  const all = discovery.etcd?.flatMap(({ members = [] }) => members) ?? []
  const member =
    all.find(({ id }) => id === seen.memberId) ??
    all.find(({ clientUrls }) => clientUrls.some((url) => url.endsWith(`//${seen.endpoint}`)))
  const scheme = member?.clientUrls[0]?.startsWith('http:') ? 'http' : 'https'

  return {
    ...(process && startedBy(process)),
    name: member?.name ?? name,
    clientUrl: `${scheme}://${seen.endpoint.replace(/^\w+:\/\//, '')}`,
    peerUrl: member?.peerUrls[0] ?? '',
    dataDir: posix.normalize(process?.paths['data-dir'] ?? '/var/lib/etcd'),
  }
}

const otherTrafficOn = ({ endpoint }: Discovery, host: DiscoveredHost): string | undefined =>
  endpoint &&
  otherUsesOf(host, { address: endpoint.address ?? endpoint.host, port: endpoint.port }).find(
    (use) => /also (serves|holds)|virtual_server/.test(use),
  )

const machineOf = (
  discovery: Discovery,
  { name, address, roles }: MachineSpec,
  machines: readonly MachineSpec[],
): ObservedMachine => {
  const host = discovery.hosts.find((candidate) => candidate.name === name)
  if (!host) {
    const port = apiServersOf(discovery).find((server) => server.name === name)?.port
    const noLogin =
      discovery.unreached?.find((one) => one.name === name)?.reason ?? 'it was not read'

    return defined<ObservedMachine>({
      noLogin,
      apiServer: port === undefined ? undefined : { port },
      etcd: memberOf(discovery, name),
    })
  }

  const [apiServer, keepalived] = [
    programOf(host, 'kube-apiserver'),
    roles.includes('balancer') ? programOf(host, 'keepalived') : undefined,
  ]
  const starter = (process: DiscoveredProcess | undefined): StartedBy | undefined =>
    process && startedBy(process)

  const etcdTls = etcdFilesOn(host)
  return defined<ObservedMachine>({
    interface: Object.entries(host.live?.addresses ?? {}).find(([, list]) =>
      list.some((one) => one.startsWith(`${address}/`)),
    )?.[0],
    apiServer: apiServer && {
      ...startedBy(apiServer),
      port: apiServerOn(host)?.port ?? 6443,
      ...(etcdTls ? { etcdTls } : {}),
    },
    controllerManager: starter(programOf(host, 'kube-controller-manager')),
    scheduler: starter(programOf(host, 'kube-scheduler')),
    kubelet: starter(programOf(host, 'kubelet')),
    etcd: memberOf(discovery, name, programOf(host, 'etcd')),
    proxy: roles.includes('balancer') ? proxyOf(discovery, host, machines) : undefined,
    keepalived: keepalived && { ...startedBy(keepalived), config: keepalived.configs[0] ?? '' },
    otherTraffic: roles.includes('balancer') ? otherTrafficOn(discovery, host) : undefined,
    resourceManager: programOf(host, 'pacemaker') && 'Pacemaker',
  })
}

const findingOf = ({
  rule,
  severity,
  host,
  at,
  message,
  consequence,
  harm,
  outages = [],
}: Finding): ObservedFinding =>
  defined<ObservedFinding>({
    ...{ rule, severity, host, at, message, consequence },
    cannotStart: harm === 'cannot-start' ? true : undefined,
    faults: outages.map(({ fault }) => fault),
    outageMs: Object.fromEntries(
      outages.map(({ fault, span }) => [fault, span === 'until repaired' ? null : span.highMs]),
    ),
  })

/** Of a dual-stack list, the IPv4 subnet. */
const subnetIn = (...lists: unknown[]): string | undefined =>
  lists.flatMap((list) => String(list).split(',')).find((one) => parseCidr(one))

const networkOf = (discovery: Discovery): Cluster['network'] => {
  const {
    podSubnet,
    serviceSubnet,
    dnsDomain = defaults.dnsDomain,
  } = kubeadmConfigOf(discovery)?.networking ?? {}

  const host = discovery.hosts.find((candidate) => programOf(candidate, 'kube-apiserver'))
  const own = Object.values(host?.live?.addresses ?? {})
    .flat()
    .find((one) => one.startsWith(`${host?.live?.address}/`) && parseCidr(one))

  return {
    podSubnet:
      subnetIn(
        host && programOf(host, 'kube-controller-manager')?.flags['cluster-cidr'],
        podSubnet,
      ) ?? defaults.podSubnet,
    serviceSubnet:
      subnetIn(
        host && programOf(host, 'kube-apiserver')?.flags['service-cluster-ip-range'],
        serviceSubnet,
      ) ?? defaults.serviceSubnet,
    machineSubnet: own ? `${addressAt(own, 0)}/${own.split('/')[1]}` : '0.0.0.0/0',
    dnsDomain: String(dnsDomain),
    plugin: { kind: 'none' },
  }
}

/**
 * The cluster of a survey that has an API and an endpoint. `named`: the hosts that the user has
 * named.
 */
export const observedCluster = (
  discovery: Discovery,
  name: string,
  named: readonly string[],
  at = new Date(),
): Cluster & { observed: Observation } => {
  const { api, endpoint = { host: '', port: 6443 } } = discovery
  const found = machinesOf(discovery)
  const details = new Map(
    found.map((machine) => [machine.name, machineOf(discovery, machine, found)]),
  )
  const kind = [...details.values()].find(({ proxy }) => proxy)?.proxy?.kind

  // keepalived without a proxy, and somebody else's Pacemaker, are load balancers that quorate
  // knows only from outside.
  const machines = found
    .map((machine) =>
      kind ? machine : { ...machine, roles: machine.roles.filter((role) => role !== 'balancer') },
    )
    .filter(({ roles }) => roles.length > 0)

  const dns = api?.deployments?.find(({ metadata }) => metadata.name === 'coredns')
  const hasKubeProxy = api?.daemonSets?.some(
    ({ metadata }) => metadata.name === 'kube-proxy' && metadata.namespace === 'kube-system',
  )
  const address = endpoint.address ?? endpoint.host

  return {
    name,
    kubernetesVersion: api?.version?.replace(/[-+].*/, '') ?? '',
    endpoint: {
      address,
      port: endpoint.port,
      ...(endpoint.host === endpoint.address ? {} : { name: endpoint.host }),
    },
    balancer: kind ? `${kind}-keepalived` : 'external',
    timing: 'standard',
    network: networkOf(discovery),
    virtualRouterId:
      discovery.hosts.map((host) => instanceOn(discovery, host)?.routerId).find(Boolean) ?? 1,
    etcd: {},
    dns: {
      replicas: dns?.spec?.replicas ?? dnsPodsOf(discovery).length,
      ...(dns ? {} : { enabled: false }),
    },
    ...(hasKubeProxy ? {} : { kubeProxy: { enabled: false } }),
    machines,
    observed: {
      at: at.toISOString(),
      named: [...named],
      timing: timingIn(discovery),
      machines: Object.fromEntries(
        machines.map((machine) => [machine.name, details.get(machine.name) ?? {}]),
      ),
      findings: examine(discovery).findings.map(findingOf),
    },
  }
}
