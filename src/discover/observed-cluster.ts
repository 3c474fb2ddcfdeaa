// Converts a discovery result to an observed cluster: a `Cluster` that quorate did not build, but
// on which `status`, `check`, `backup` and `drill` work. Its `observed` field records how each
// component is started and where its files are.

import { posix } from 'node:path'
import { getAddressAt, parseCidr } from '../base/ipv4.js'
import { defaults } from '../config/defaults.js'
import { diagnoseDiscovery } from '../doctor/diagnose.js'
import type { Finding } from '../doctor/finding.js'
import { listOtherBalancerUses } from '../doctor/keepalived/other-uses.js'
import { findEndpointInstance, findEndpointProxy } from '../doctor/live/balancers.js'
import { getKubeadmClusterConfig } from '../doctor/live/kubeadm-records.js'
import { listReadyDnsPods } from '../doctor/live/placement.js'
import {
  findApiServerOnHost,
  getResolvedAddresses,
  listDiscoveredApiServers,
} from '../doctor/live/topology.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import {
  type DiscoveredHost,
  type DiscoveredProcess,
  type Discovery,
  findConfiguredProcess,
  hasAddress,
} from '../model/discovery.js'
import type {
  Observation,
  ObservedFinding,
  ObservedMachine,
  ObservedProxy,
  StartedBy,
} from '../model/observation.js'
import { findEtcdClientFiles } from './credentials.js'
import { listDiscoveredMachines } from './machines.js'
import { inferTiming } from './timing.js'

const omitUndefined = <T extends object>(values: { [K in keyof T]: T[K] | undefined }): T =>
  Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined)) as T

const toStartedBy = ({ unit, manifest }: DiscoveredProcess): StartedBy =>
  omitUndefined<StartedBy>({ unit, manifest })

const toObservedProxy = (
  discovery: Discovery,
  host: DiscoveredHost,
  machines: readonly MachineSpec[],
): ObservedProxy | undefined => {
  const proxy = findEndpointProxy(discovery, host)
  const process = proxy && findConfiguredProcess(host, proxy.program)
  if (!proxy || !process) return undefined

  const servers = proxy.servers.flatMap(({ name, address }) => {
    const addresses = getResolvedAddresses(discovery, address, host)
    const backendMachine =
      discovery.hosts.find((candidate) => addresses.some((ip) => hasAddress(candidate, ip))) ??
      machines.find((machine) => addresses.includes(machine.address))

    return backendMachine ? [[name, backendMachine.name]] : []
  })

  return omitUndefined<ObservedProxy>({
    ...toStartedBy(process),
    kind: proxy.program,
    config: process.configs[0] ?? proxy.at.file,
    // A containerised proxy's socket path is not a host path, so use it only under systemd.
    socket: process.unit ? proxy.statsSocket : undefined,
    backend: { name: proxy.backend, servers: Object.fromEntries(servers) },
    check: proxy.check?.kind,
  })
}

const toObservedMember = (
  discovery: Discovery,
  name: string,
  process?: DiscoveredProcess,
): ObservedMachine['etcd'] => {
  const status = discovery.etcd?.find(({ machine }) => machine === name)
  if (!status) return undefined

  const allMembers = discovery.etcd?.flatMap(({ members = [] }) => members) ?? []
  const member =
    allMembers.find(({ id }) => id === status.memberId) ??
    allMembers.find(({ clientUrls }) =>
      clientUrls.some((url) => url.endsWith(`//${status.endpoint}`)),
    )
  const scheme = member?.clientUrls[0]?.startsWith('http:') ? 'http' : 'https'

  return {
    ...(process && toStartedBy(process)),
    name: member?.name ?? name,
    clientUrl: `${scheme}://${status.endpoint.replace(/^\w+:\/\//, '')}`,
    peerUrl: member?.peerUrls[0] ?? '',
    dataDir: posix.normalize(process?.paths['data-dir'] ?? '/var/lib/etcd'),
  }
}

/** Describes what a load balancer serves besides the Kubernetes API, if anything. */
const findOtherTraffic = ({ endpoint }: Discovery, host: DiscoveredHost): string | undefined =>
  endpoint &&
  listOtherBalancerUses(host, {
    address: endpoint.address ?? endpoint.host,
    port: endpoint.port,
  }).find((use) => /also (serves|holds)|virtual_server/.test(use))

const toObservedMachine = (
  discovery: Discovery,
  { name, address, roles }: MachineSpec,
  machines: readonly MachineSpec[],
): ObservedMachine => {
  const host = discovery.hosts.find((candidate) => candidate.name === name)
  if (!host) {
    const port = listDiscoveredApiServers(discovery).find((server) => server.name === name)?.port
    const noLogin =
      discovery.unreached?.find((machine) => machine.name === name)?.reason ?? 'it was not read'

    return omitUndefined<ObservedMachine>({
      noLogin,
      apiServer: port === undefined ? undefined : { port },
      etcd: toObservedMember(discovery, name),
    })
  }

  const apiServer = findConfiguredProcess(host, 'kube-apiserver')
  const keepalived = roles.includes('balancer')
    ? findConfiguredProcess(host, 'keepalived')
    : undefined
  const findStartedBy = (process: DiscoveredProcess | undefined): StartedBy | undefined =>
    process && toStartedBy(process)

  const etcdTls = findEtcdClientFiles(host)
  return omitUndefined<ObservedMachine>({
    interface: Object.entries(host.live?.addresses ?? {}).find(([, list]) =>
      list.some((cidr) => cidr.startsWith(`${address}/`)),
    )?.[0],
    apiServer: apiServer && {
      ...toStartedBy(apiServer),
      port: findApiServerOnHost(host)?.port ?? 6443,
      ...(etcdTls ? { etcdTls } : {}),
    },
    controllerManager: findStartedBy(findConfiguredProcess(host, 'kube-controller-manager')),
    scheduler: findStartedBy(findConfiguredProcess(host, 'kube-scheduler')),
    kubelet: findStartedBy(findConfiguredProcess(host, 'kubelet')),
    etcd: toObservedMember(discovery, name, findConfiguredProcess(host, 'etcd')),
    proxy: roles.includes('balancer') ? toObservedProxy(discovery, host, machines) : undefined,
    keepalived: keepalived && { ...toStartedBy(keepalived), config: keepalived.configs[0] ?? '' },
    otherTraffic: roles.includes('balancer') ? findOtherTraffic(discovery, host) : undefined,
    resourceManager: findConfiguredProcess(host, 'pacemaker') && 'Pacemaker',
  })
}

const toObservedFinding = ({
  rule,
  severity,
  host,
  at,
  message,
  consequence,
  harm,
  outages = [],
}: Finding): ObservedFinding =>
  omitUndefined<ObservedFinding>({
    ...{ rule, severity, host, at, message, consequence },
    cannotStart: harm === 'cannot-start' ? true : undefined,
    faults: outages.map(({ fault }) => fault),
    outageMs: Object.fromEntries(
      outages.map(({ fault, span }) => [fault, span === 'until repaired' ? null : span.highMs]),
    ),
  })

/** The first IPv4 subnet in comma-separated lists, which may be dual-stack. */
const findIpv4Subnet = (...lists: unknown[]): string | undefined =>
  lists.flatMap((list) => String(list).split(',')).find((cidr) => parseCidr(cidr))

const inferNetwork = (discovery: Discovery): Cluster['network'] => {
  const {
    podSubnet,
    serviceSubnet,
    dnsDomain = defaults.dnsDomain,
  } = getKubeadmClusterConfig(discovery)?.networking ?? {}

  const host = discovery.hosts.find((candidate) =>
    findConfiguredProcess(candidate, 'kube-apiserver'),
  )
  const hostCidr = Object.values(host?.live?.addresses ?? {})
    .flat()
    .find((cidr) => cidr.startsWith(`${host?.live?.address}/`) && parseCidr(cidr))

  return {
    podSubnet:
      findIpv4Subnet(
        host && findConfiguredProcess(host, 'kube-controller-manager')?.flags['cluster-cidr'],
        podSubnet,
      ) ?? defaults.podSubnet,
    serviceSubnet:
      findIpv4Subnet(
        host && findConfiguredProcess(host, 'kube-apiserver')?.flags['service-cluster-ip-range'],
        serviceSubnet,
      ) ?? defaults.serviceSubnet,
    machineSubnet: hostCidr
      ? `${getAddressAt(hostCidr, 0)}/${hostCidr.split('/')[1]}`
      : '0.0.0.0/0',
    dnsDomain: String(dnsDomain),
    plugin: { kind: 'none' },
  }
}

/**
 * Builds the cluster model from a discovery result that has an API and an endpoint. `namedHosts`
 * are the hosts that the user specified.
 */
export const buildObservedCluster = (
  discovery: Discovery,
  name: string,
  namedHosts: readonly string[],
  observedAt = new Date(),
): Cluster & { observed: Observation } => {
  const { api, endpoint = { host: '', port: 6443 } } = discovery
  const discoveredMachines = listDiscoveredMachines(discovery)
  const details = new Map(
    discoveredMachines.map((machine) => [
      machine.name,
      toObservedMachine(discovery, machine, discoveredMachines),
    ]),
  )
  const proxyKind = [...details.values()].find(({ proxy }) => proxy)?.proxy?.kind

  // keepalived without a proxy, and a Pacemaker that quorate did not set up, are treated as an
  // external load balancer, so no machine keeps the balancer role.
  const machines = discoveredMachines
    .map((machine) =>
      proxyKind
        ? machine
        : { ...machine, roles: machine.roles.filter((role) => role !== 'balancer') },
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
    balancer: proxyKind ? `${proxyKind}-keepalived` : 'external',
    timing: 'standard',
    network: inferNetwork(discovery),
    virtualRouterId:
      discovery.hosts
        .map((host) => findEndpointInstance(discovery, host)?.routerId)
        .find(Boolean) ?? 1,
    etcd: {},
    dns: {
      replicas: dns?.spec?.replicas ?? listReadyDnsPods(discovery).length,
      ...(dns ? {} : { enabled: false }),
    },
    ...(hasKubeProxy ? {} : { kubeProxy: { enabled: false } }),
    machines,
    observed: {
      at: observedAt.toISOString(),
      named: [...namedHosts],
      timing: inferTiming(discovery),
      machines: Object.fromEntries(
        machines.map((machine) => [machine.name, details.get(machine.name) ?? {}]),
      ),
      findings: diagnoseDiscovery(discovery).findings.map(toObservedFinding),
    },
  }
}
