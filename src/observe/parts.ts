// The collectors of cluster facts. A "part" is a group of facts that is collected as a unit. Each
// health check lists the parts that it needs, so nothing else is polled while waiting for it.

import { X509Certificate } from 'node:crypto'
import type { PeerCertificate } from 'node:tls'
import { afresh } from '../base/afresh.js'
import { describeError, isTimeoutMessage } from '../base/describe-error.js'
import { splitPemBlocks } from '../base/pem.js'
import { parseSubjectAltNames } from '../base/subject-alt-names.js'
import { fallBackTo } from '../base/trace.js'
import type { CallOptions } from '../client/http-message.js'
import type { KubernetesClient, KubernetesObject } from '../client/kubernetes.js'
import type { Scale } from '../client/kubernetes-controller.js'
import { getLeasesPath } from '../client/kubernetes-lease.js'
import type { EndpointSlice } from '../client/kubernetes-network.js'
import type { PodDisruptionBudget } from '../client/kubernetes-policy.js'
import { estimateDataBytes } from '../etcd/data-size.js'
import { hasNoSpaceAlarm } from '../etcd/no-space.js'
import { describeUnreadyAddons } from '../features/addons/observe.js'
import { metallbNamespace } from '../features/addons/render/metallb.js'
import { endpointAddresses } from '../features/dual-stack/model.js'
import { maxOvertimeMs } from '../machine/collector.js'
import type { Fleet } from '../machine/fleet.js'
import { type Cluster, controlPlanes, etcdMachines, hasVirtualIp, nodes } from '../model/cluster.js'
import { withLogins } from '../model/condition.js'
import type { Observed } from '../model/observed.js'
import { getProxyKind } from '../model/proxy.js'
import { getProxyBinding } from '../render/endpoint.js'
import { probeNamespace } from '../render/probe.js'
import { getVipManager } from '../virtual-ip/managers.js'
import { observeApiServers, observeEndpoint } from './api-facts.js'
import { findBlockedWrites, findUnavailableApiServices } from './api-health.js'
import { testApiRoutes } from './api-routes.js'
import { observeBackups } from './backup-facts.js'
import { observeBalancer } from './balancer-facts.js'
import { observeCertificateFiles } from './certificate-files.js'
import { observeComponents } from './components/facts.js'
import type { Connections } from './connections.js'
import { describeDamage, findDamagedObjects } from './damaged-objects.js'
import { observeDns } from './dns-facts.js'
import { observeEndpointName } from './endpoint-name.js'
import { observeEtcdDisk } from './etcd-disk.js'
import { findReachableExtraMembers, observeEtcd } from './etcd-facts.js'
import type { Live } from './live.js'
import { observeMachine } from './machine-facts.js'
import { queryNodeServices } from './node-services.js'
import { toLeaseFacts, toNodeFacts, toPodFacts } from './objects.js'
import { featureParts } from './of-features.js'
import {
  describeMissingPermission,
  findMissingPermissions,
  listPermissions,
} from './permissions.js'
import { listAnnouncedAddresses, queryPoolAddress } from './pool-addresses.js'
import { isProbePod, listProbedMachines, queryProbes } from './probes.js'
import { findNetworkPolicy, findTestPodRejection } from './restrictions.js'
import { observeStartup } from './startup.js'

export type Part =
  | 'machines'
  | 'etcd'
  | 'etcd-hash'
  | 'etcd-disks'
  | 'api-servers'
  | 'endpoint'
  | 'endpoint-name'
  | 'balancers'
  | 'leases'
  | 'nodes'
  | 'pods'
  | 'api-addresses'
  | 'budgets' // PodDisruptionBudgets
  | 'certificates'
  | 'certificate-files'
  | 'backups'
  | 'probes'
  | 'node-services'
  | 'dns-scale'
  | 'name-servers' // those of CoreDNS, and those that new pods get
  | 'startup' // what would fail at a machine's next boot
  | 'components' // the services and static pods of each machine
  | 'writes' // dry-run creates, which test admission
  | 'extensions' // aggregated APIs
  | 'addons'
  | 'permissions'
  | 'objects' // quorate's objects, and kubeadm's, that were deleted or damaged
  | 'pool' // the addresses that MetalLB announces
  | 'entries' // each node's route to the API
  | keyof typeof featureParts

export interface PartContext {
  cluster: Cluster
  fleet: Fleet
  connections: Connections
  /** Certificates of the cluster's CA, PEM. */
  caCertificates: string
  deadlineMs: number
  signal?: AbortSignal
  /** Files whose sha256 is calculated on every machine. */
  files?: readonly string[]
}

/** The facts that collecting one part yields. */
export type PartObservation = Partial<Omit<Observed, 'v' | 'cluster' | 'at'>> & Live

/** A part that a feature defines. */
export interface FeaturePart {
  collect(ctx: PartContext): Promise<PartObservation>
  /** Interval while a change waits for checks, in base intervals (check/wait.ts). */
  spacing: number
  /** Interval of the watcher (operate/watch/facts.ts). */
  watchEveryMs: number
}

/** Picks one field of every feature part, for the tables that have a row for each part. */
export const pickFromFeatureParts = <Field extends keyof FeaturePart>(
  field: Field,
): Record<keyof typeof featureParts, FeaturePart[Field]> =>
  Object.fromEntries(
    Object.entries<FeaturePart>(featureParts).map(([name, part]) => [name, part[field]]),
  ) as never

const toCallOptions = ({ deadlineMs, signal }: PartContext) => ({
  deadlineMs,
  ...(signal ? { signal } : {}),
})

const toRunOptions = ({ deadlineMs, signal }: PartContext) => ({
  timeoutMs: deadlineMs,
  ...(signal ? { signal } : {}),
})

const listUnits = (cluster: Cluster): string[] => [
  'containerd.service',
  'kubelet.service',
  'etcd.service',
  `${getProxyKind(cluster)}.service`,
  ...(getVipManager(cluster)?.units ?? []),
]

/** Queries the first API server that responds. Related requests go to the same server. */
const queryAny = <T>(
  ctx: PartContext,
  request: (client: KubernetesClient, call: CallOptions) => Promise<T>,
): Promise<T> =>
  ctx.connections.anyServer.request(
    (client, signal) => request(client, { deadlineMs: ctx.deadlineMs, signal }),
    ctx.signal,
  )

/** Lists objects on any API server, and converts them to facts. */
const queryList = <T>(
  ctx: PartContext,
  path: string,
  convert: (items: KubernetesObject[]) => T,
  labelSelector?: string,
): Promise<T> =>
  queryAny(ctx, async (client, call) => {
    const { items } = await client.list(path, labelSelector ? { ...call, labelSelector } : call)
    return convert(items)
  })

/** The certificate of each API server at its own address. */
const fetchServerCertificates = async (
  ctx: PartContext,
): Promise<{ machine: string; peer: PeerCertificate }[]> => {
  const certificates = await Promise.all(
    [...ctx.connections.apiServers].map(async ([machine, client]) => {
      const peer = await client.fetchCertificate(toCallOptions(ctx))
      return peer ? [{ machine, peer }] : []
    }),
  )

  return certificates.flat()
}

/** Queries a fact that would make a failure tolerable. If the query fails, the failure stands. */
const queryExplanation = async (
  ctx: PartContext,
  field: 'probeRefusal' | 'testPolicy' | 'dnsPolicy',
  request: (client: KubernetesClient, call: CallOptions) => Promise<string | undefined>,
): Promise<PartObservation> => {
  const response = await queryAny(ctx, request).catch(fallBackTo(undefined))
  return response ? { [field]: response } : {}
}

/** Looks for a NetworkPolicy if one of these failures is a timeout. */
const findBlockingPolicy = async (
  ctx: PartContext,
  field: 'testPolicy' | 'dnsPolicy',
  failures: readonly string[],
): Promise<PartObservation> => {
  if (!failures.some(isTimeoutMessage)) return {}

  const namespace = field === 'testPolicy' ? probeNamespace : 'kube-system'
  return queryExplanation(ctx, field, (client, call) => findNetworkPolicy(client, namespace, call))
}

const collectMachines = async (ctx: PartContext): Promise<PartObservation> => {
  const query = { files: ctx.files ?? [], units: listUnits(ctx.cluster) }
  const requests = withLogins(ctx.cluster).machines.map(({ name }) =>
    observeMachine(ctx.fleet.machine(name), query, toRunOptions(ctx)),
  )

  return { machines: await Promise.all(requests) }
}

const collectEtcd = async (
  ctx: PartContext,
  { hash }: { hash: boolean },
): Promise<PartObservation> => {
  const etcd = await observeEtcd(ctx.connections.etcd, { ...toCallOptions(ctx), hash })
  if (ctx.cluster.etcd.external) return { etcd }

  const fullMember = ctx.connections.etcd[etcd.findIndex(hasNoSpaceAlarm)]
  const etcdDataBytes = fullMember && (await estimateDataBytes(fullMember.client))

  const openClient = (url: string) => ctx.connections.etcdAt(url)
  return {
    etcd,
    ...(etcdDataBytes === undefined ? {} : { etcdDataBytes }),
    otherMembers: await findReachableExtraMembers(etcd, openClient, toCallOptions(ctx)),
  }
}

const collectEtcdDisks = async (ctx: PartContext): Promise<PartObservation> => {
  const requests = etcdMachines(withLogins(ctx.cluster)).map(({ name }) =>
    observeEtcdDisk(ctx.fleet.machine(name), toCallOptions(ctx)),
  )

  return { etcdDisks: (await Promise.all(requests)).flat() }
}

const collectApiServers = async (ctx: PartContext): Promise<PartObservation> => {
  const options = { ...toCallOptions(ctx), version: true }
  return { apiServers: await observeApiServers(ctx.connections.apiServers, options) }
}

const collectEndpointName = async (ctx: PartContext): Promise<PartObservation> => {
  if (ctx.fleet.isLab) return { endpointName: { isLab: true, addresses: [] } }
  return {
    endpointName: await observeEndpointName(ctx.cluster, ctx.connections, toCallOptions(ctx)),
  }
}

const collectBalancers = async (ctx: PartContext): Promise<PartObservation> => {
  const { cluster, fleet } = ctx
  const virtualIps = hasVirtualIp(cluster) ? endpointAddresses(cluster) : []
  const proxyMachines = withLogins(cluster).machines.filter(
    (machine) => getProxyBinding(cluster, machine) !== undefined,
  )
  const observations = await Promise.all(
    proxyMachines.map(({ name }) =>
      observeBalancer(fleet.machine(name), cluster, virtualIps, toRunOptions(ctx)),
    ),
  )

  const listHolders = (ip: string): string[] =>
    observations.filter(({ holds }) => holds.includes(ip)).map(({ facts }) => facts.machine)

  const secondaryIps = virtualIps.filter((ip) => ip !== cluster.endpoint.address)
  const otherHolders = Object.fromEntries(secondaryIps.map((ip) => [ip, listHolders(ip)]))

  return {
    balancers: observations.map(({ facts }) => facts),
    virtualIpHolders: listHolders(cluster.endpoint.address),
    ...(secondaryIps.length > 0 ? { otherHolders } : {}),
  }
}

/** In a remembered list, a Lease would seem not to have been renewed since. */
const collectLeases = (ctx: PartContext): Promise<PartObservation> =>
  afresh(() =>
    queryList(ctx, getLeasesPath('kube-system'), (items) => {
      const nowMs = Date.now()
      return { leases: items.map((item) => toLeaseFacts(item, nowMs)) }
    }),
  )

const collectPods = async (ctx: PartContext): Promise<PartObservation> => {
  const namespaces = ['kube-system', probeNamespace]
  if (ctx.cluster.loadBalancer) namespaces.push(metallbNamespace)

  const requests = namespaces.map((namespace) =>
    queryList(ctx, `/api/v1/namespaces/${namespace}/pods`, (items) => items.map(toPodFacts)),
  )
  const pods = (await Promise.all(requests)).flat()
  if (ctx.cluster.observed) return { pods }

  const readyProbes = pods.filter((pod) => isProbePod(pod) && pod.ready)
  const probedNodes = new Set(readyProbes.map(({ node }) => node))
  if (listProbedMachines(ctx.cluster).every(({ name }) => probedNodes.has(name))) return { pods }

  const explanation = await queryExplanation(ctx, 'probeRefusal', (client, call) =>
    findTestPodRejection(client, ctx.cluster, call),
  )
  return { pods, ...explanation }
}

const collectStartup = async (ctx: PartContext): Promise<PartObservation> => {
  const requests = ctx.cluster.machines.map((machine) =>
    observeStartup(ctx.fleet.machine(machine.name), ctx.cluster, machine, toCallOptions(ctx)),
  )

  return { startup: await Promise.all(requests) }
}

const collectComponents = async (ctx: PartContext): Promise<PartObservation> => {
  const requests = ctx.cluster.machines.map((machine) =>
    observeComponents(ctx.fleet.machine(machine.name), ctx.cluster, machine, toRunOptions(ctx)),
  )

  return { components: await Promise.all(requests) }
}

const requireReadyServer = async (ctx: PartContext): Promise<KubernetesClient> => {
  const client = await ctx.connections.anyServer.ready(0, {
    askMs: ctx.deadlineMs,
    signal: ctx.signal,
  })
  if (!client) throw new Error('no API server is ready')

  return client
}

const collectBlockedWrites = async (ctx: PartContext): Promise<PartObservation> => {
  // The dry runs have a long deadline, so they are sent only to a server that is ready.
  const client = await requireReadyServer(ctx)
  return { blockedWrites: await findBlockedWrites(client, ctx.cluster, toCallOptions(ctx)) }
}

const collectPermissions = async (ctx: PartContext): Promise<PartObservation> => {
  const missing = await queryAny(ctx, (client, call) =>
    findMissingPermissions(client, listPermissions(ctx.cluster), call),
  )

  return { missingPermissions: missing.map(describeMissingPermission) }
}

const collectObjects = async (ctx: PartContext): Promise<PartObservation> => {
  const damages = await queryAny(ctx, (client, call) =>
    findDamagedObjects(client, ctx.cluster, call),
  )

  return { deletedObjects: damages.map(describeDamage) }
}

const collectDnsScale = async (ctx: PartContext): Promise<PartObservation> => {
  const path = '/apis/apps/v1/namespaces/kube-system/deployments/coredns/scale'
  const scale = await queryAny(ctx, (client, call) => client.find<Scale>(path, call))

  return scale ? { dnsScale: scale.spec?.replicas ?? 0 } : {}
}

const collectNameServers = async (ctx: PartContext): Promise<PartObservation> => {
  // A kubelet that does not respond must not make the request fail over to the next API server.
  const client = await requireReadyServer(ctx)
  const access = { cluster: ctx.cluster, fleet: ctx.fleet, client, call: toCallOptions(ctx) }

  return { nameServers: await observeDns(access) }
}

const collectNodeServices = async (ctx: PartContext): Promise<PartObservation> => {
  const requests = nodes(withLogins(ctx.cluster)).map(({ name }) =>
    queryNodeServices(ctx.fleet.machine(name), ctx.cluster, toCallOptions(ctx)),
  )
  const nodeServices = await Promise.all(requests)

  const dnsResults = nodeServices.flatMap(({ dns }) => dns ?? [])
  const explanation = await findBlockingPolicy(ctx, 'dnsPolicy', dnsResults)
  return { nodeServices, ...explanation }
}

const listSliceAddresses = (slices: EndpointSlice[]): string[] =>
  slices.flatMap((slice) => slice.endpoints ?? []).flatMap((endpoint) => endpoint.addresses ?? [])

const collectApiAddresses = async (ctx: PartContext): Promise<PartObservation> => {
  const path = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices'
  const labelSelector = 'kubernetes.io/service-name=kubernetes'
  return { apiAddresses: await queryList(ctx, path, listSliceAddresses, labelSelector) }
}

const collectBudgets = (ctx: PartContext): Promise<PartObservation> =>
  queryList(ctx, '/apis/policy/v1/namespaces/kube-system/poddisruptionbudgets', (items) => ({
    budgets: items.map((item: PodDisruptionBudget) => {
      const spec = item.spec
      return { name: item.metadata.name, matchLabels: spec?.selector?.matchLabels ?? {} }
    }),
  }))

const collectCertificates = async (ctx: PartContext): Promise<PartObservation> => {
  const caExpiries = splitPemBlocks(ctx.caCertificates).map(
    (block) => new X509Certificate(block).validTo,
  )
  const certificates = await fetchServerCertificates(ctx)

  return {
    certificates: certificates.map(({ machine, peer }) => ({
      machine,
      notAfterMs: Date.parse(peer.valid_to),
      expiresWithCA: caExpiries.includes(peer.valid_to),
      names: parseSubjectAltNames(peer.subjectaltname),
    })),
  }
}

const collectCertificateFiles = async (ctx: PartContext): Promise<PartObservation> => {
  const requests = nodes(withLogins(ctx.cluster)).map(({ name }) =>
    observeCertificateFiles(ctx.fleet.machine(name), toCallOptions(ctx)).catch(fallBackTo([])),
  )

  return { certificateFiles: (await Promise.all(requests)).flat() }
}

const collectBackups = async (ctx: PartContext): Promise<PartObservation> => {
  const requests = controlPlanes(ctx.cluster).map(({ name }) =>
    observeBackups(ctx.fleet.machine(name), ctx.cluster.backup, toCallOptions(ctx)),
  )

  return { backups: await Promise.all(requests) }
}

const collectProbes = async (ctx: PartContext): Promise<PartObservation> => {
  // Fails over late: connections inside the cluster take time, and a second API server would only
  // test the same pods again.
  const probes = await ctx.connections.anyServer.request(
    (client, signal) => queryProbes(client, ctx, { deadlineMs: ctx.deadlineMs, signal }),
    ctx.signal,
    ctx.deadlineMs,
  )

  const failures = probes.filter(({ ok }) => !ok).map(({ detail }) => detail)
  const explanation = await findBlockingPolicy(ctx, 'testPolicy', failures)
  return { probes, ...explanation }
}

const collectApiRoutes = async (ctx: PartContext): Promise<PartObservation> => {
  const certificates = await fetchServerCertificates(ctx)
  const machinesBySerial = new Map(
    certificates.map(({ machine, peer }) => [peer.serialNumber, machine]),
  )

  const routes = await testApiRoutes(
    ctx.cluster,
    (name) => ctx.fleet.machine(name),
    (serial) => machinesBySerial.get(serial),
    ctx.signal ? { signal: ctx.signal } : {},
  )
  return { entries: routes }
}

const collectPool = async (ctx: PartContext): Promise<PartObservation> => {
  const addresses = await ctx.connections.anyServer.request(
    (client, signal) =>
      listAnnouncedAddresses(client, ctx.cluster, { deadlineMs: ctx.deadlineMs, signal }),
    ctx.signal,
  )

  const queries = addresses.map((address) => queryPoolAddress(ctx, address, toCallOptions(ctx)))
  return { poolAddresses: await Promise.all(queries) }
}

/** The function that collects each part. It throws only if it could collect nothing at all. */
export const partCollectors: Readonly<
  Record<Part, (ctx: PartContext) => Promise<PartObservation>>
> = {
  ...pickFromFeatureParts('collect'),
  machines: collectMachines,
  etcd: (ctx) => collectEtcd(ctx, { hash: false }),
  'etcd-hash': (ctx) => collectEtcd(ctx, { hash: true }),
  'etcd-disks': collectEtcdDisks,
  'api-servers': collectApiServers,
  endpoint: async (ctx) => ({
    endpoint: await observeEndpoint(ctx.connections.endpoint, toCallOptions(ctx)),
  }),
  'endpoint-name': collectEndpointName,
  balancers: collectBalancers,
  leases: collectLeases,
  nodes: (ctx) => queryList(ctx, '/api/v1/nodes', (items) => ({ nodes: items.map(toNodeFacts) })),
  pods: collectPods,
  startup: collectStartup,
  components: collectComponents,
  writes: collectBlockedWrites,
  extensions: async (ctx) => ({ deadExtensions: await queryAny(ctx, findUnavailableApiServices) }),
  addons: async (ctx) => ({
    unreadyAddons: await queryAny(ctx, (client, call) =>
      describeUnreadyAddons(client, ctx.cluster, call),
    ),
  }),
  permissions: collectPermissions,
  objects: collectObjects,
  'dns-scale': collectDnsScale,
  'name-servers': collectNameServers,
  'node-services': collectNodeServices,
  'api-addresses': collectApiAddresses,
  budgets: collectBudgets,
  certificates: collectCertificates,
  'certificate-files': collectCertificateFiles,
  backups: collectBackups,
  probes: collectProbes,
  entries: collectApiRoutes,
  pool: collectPool,
}

/**
 * `entries` needs longer, because it makes many attempts on each node in sequence. `etcd-hash` has
 * practically no limit: a store can be large, and hashing is aborted when its member stops
 * responding. The overtime of one slow machine must not cost the facts of the others.
 */
const getPartTimeoutMs = (part: Part, { machines }: Cluster): number => {
  if (part === 'etcd-hash') return 3_600_000

  const baseMs = part === 'entries' ? 45_000 : 15_000
  return baseMs + maxOvertimeMs + Math.max(0, machines.length - 10) * 1000
}

/**
 * Observes one part. If it could not be observed, the reason is in `unseen`. Throws only the reason
 * of the caller's signal. `extraDeadlineMs` extends each request, and the whole part in proportion.
 */
export const observePart = async (
  part: Part,
  ctx: PartContext,
  extraDeadlineMs = 0,
): Promise<PartObservation> => {
  const deadlineMs = ctx.deadlineMs + extraDeadlineMs

  // Every request has its own deadline. This one limits the whole part if a deadline is missing.
  let timer: NodeJS.Timeout | undefined
  const timeout = new Promise<never>((_, reject) => {
    const limitMs = Math.round(getPartTimeoutMs(part, ctx.cluster) * (deadlineMs / ctx.deadlineMs))
    timer = setTimeout(() => reject(new Error(`not seen within ${limitMs / 1000} s`)), limitMs)
  })

  try {
    return await Promise.race([partCollectors[part]({ ...ctx, deadlineMs }), timeout])
  } catch (error) {
    if (ctx.signal?.aborted) throw ctx.signal.reason
    return { unseen: { [part]: describeError(error) } }
  } finally {
    clearTimeout(timer)
  }
}
