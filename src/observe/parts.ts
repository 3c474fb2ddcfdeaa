import { X509Certificate } from 'node:crypto'
import type { PeerCertificate } from 'node:tls'
import { alternativeNames } from '../base/alternative-names.js'
import { pemBlocks } from '../base/pem.js'
import { describeError } from '../base/reason.js'
import { fallBackTo } from '../base/trace.js'
import type { CallOptions } from '../client/http.js'
import type { KubernetesClient } from '../client/kubernetes.js'
import { unreadyAddons } from '../features/addons/observe.js'
import { metallbNamespace } from '../features/addons/render/metallb.js'
import { endpointAddresses } from '../features/dual-stack/model.js'
import type { Fleet } from '../machine/fleet.js'
import { type Cluster, controlPlanes, etcdMachines, hasVirtualIp, nodes } from '../model/cluster.js'
import { withLogins } from '../model/condition.js'
import type { Observed } from '../model/observed.js'
import { proxyIn } from '../model/proxy.js'
import { proxyPlace } from '../render/endpoint.js'
import { probeNamespace } from '../render/probe.js'
import { getVipManager } from '../virtual-ip/managers.js'
import { observeApiServers, observeEndpoint } from './api-facts.js'
import { blockedWrites, deadExtensions, deletedObjects, missingPermissions } from './api-work.js'
import { observeBackups } from './backup-facts.js'
import { observeBalancer } from './balancer-facts.js'
import { certificateFactsOf } from './certificate-files.js'
import type { Connections } from './connections.js'
import { observeName } from './endpoint-name.js'
import { queryEntries } from './entries.js'
import { observeEtcdDisk } from './etcd-disk.js'
import { observeEtcd, respondingOthers } from './etcd-facts.js'
import type { Live, ServedCertificate } from './live.js'
import { observeMachine } from './machine-facts.js'
import { queryNodeServices } from './node-services.js'
import { leaseFactsOf, nodeFactsOf, podFactsOf } from './objects.js'
import { featureParts } from './of-features.js'
import { isProbe, probedMachines, queryProbes } from './probes.js'
import { isTimeout, networkPolicyIn, testPodRefusal } from './restrictions.js'
import { observeStartup } from './startup.js'
import { queryWeb } from './web.js'

/**
 * Parts that can be observed separately. A check lists the parts that it needs, so that waiting
 * observes nothing else.
 */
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
  | 'budgets'
  | 'certificates'
  | 'certificate-files'
  | 'backups'
  | 'probes'
  | 'node-services'
  | 'dns-scale'
  | 'startup'
  | 'writes'
  | 'extensions'
  | 'addons'
  | 'permissions'
  | 'objects'
  | 'web'
  | 'entries'
  | keyof typeof featureParts

export interface PartContext {
  cluster: Cluster
  fleet: Fleet
  connections: Connections
  /** Certificates of the cluster's CA, PEM. */
  authorities: string
  deadlineMs: number
  signal?: AbortSignal
  /** Files whose sha256 is calculated on every machine. */
  files?: readonly string[]
}

/** The fields of one part. */
export type Sight = Partial<Omit<Observed, 'v' | 'cluster' | 'at'>> & Live

/** A part that a feature defines. */
export interface FeaturePart {
  look(ctx: PartContext): Promise<Sight>
  /** Interval while a change waits for checks, in base intervals (check/wait.ts). */
  spacing: number
  /** Interval of the watcher (operate/watch/facts.ts). */
  watchEveryMs: number
}

/** One member of each such part, for the tables that have a row for every part. */
export const ofFeatureParts = <Member extends keyof FeaturePart>(
  member: Member,
): Record<keyof typeof featureParts, FeaturePart[Member]> =>
  Object.fromEntries(
    Object.entries<FeaturePart>(featureParts).map(([name, part]) => [name, part[member]]),
  ) as never

const callOf = ({ deadlineMs, signal }: PartContext) => ({
  deadlineMs,
  ...(signal ? { signal } : {}),
})

const unitsOf = (cluster: Cluster): string[] => [
  'containerd.service',
  'kubelet.service',
  'etcd.service',
  `${proxyIn(cluster)}.service`,
  ...(getVipManager(cluster)?.units ?? []),
]

/** Queries the first API server that responds. Related requests go to the same server. */
const query = <T>(
  ctx: PartContext,
  path: string,
  read: (items: Parameters<typeof nodeFactsOf>[0][]) => T,
  labelSelector?: string,
): Promise<T> =>
  ctx.connections.anyServer.ask(
    async (client, signal) =>
      read(
        (
          await client.list(path, {
            deadlineMs: ctx.deadlineMs,
            signal,
            ...(labelSelector ? { labelSelector } : {}),
          })
        ).items,
      ),
    ctx.signal,
  )

/** The certificate of each API server at its own address. */
const serverCertificates = async (
  ctx: PartContext,
): Promise<{ machine: string; peer: PeerCertificate }[]> => {
  const seen = await Promise.all(
    [...ctx.connections.apiServers].map(async ([machine, client]) => {
      const peer = await client.showCertificate(callOf(ctx))
      return peer ? [{ machine, peer }] : []
    }),
  )

  return seen.flat()
}

const servedCertificates = async (ctx: PartContext): Promise<ServedCertificate[]> => {
  const ends = pemBlocks(ctx.authorities).map((block) => new X509Certificate(block).validTo)
  return (await serverCertificates(ctx)).map(({ machine, peer }) => {
    const names = alternativeNames(peer.subjectaltname)
    return {
      machine,
      notAfterMs: Date.parse(peer.valid_to),
      endsWithAuthority: ends.includes(peer.valid_to),
      names,
    }
  })
}

const etcdSight = async (ctx: PartContext, hash: boolean): Promise<Sight> => {
  const etcd = await observeEtcd(ctx.connections.etcd, { ...callOf(ctx), hash })
  if (ctx.cluster.etcd.external) return { etcd }

  return {
    etcd,
    otherMembers: await respondingOthers(etcd, (url) => ctx.connections.etcdAt(url), callOf(ctx)),
  }
}

const queryAny = <T>(
  ctx: PartContext,
  question: (client: KubernetesClient, call: CallOptions) => Promise<T>,
): Promise<T> =>
  ctx.connections.anyServer.ask(
    (client, signal) => question(client, { deadlineMs: ctx.deadlineMs, signal }),
    ctx.signal,
  )

/** Asks for something that would excuse a failure. Without an answer, the failure stands. */
const excuse = async (
  ctx: PartContext,
  field: 'probeRefusal' | 'testPolicy' | 'dnsPolicy',
  question: (client: KubernetesClient, call: CallOptions) => Promise<string | undefined>,
): Promise<Sight> => {
  const response = await queryAny(ctx, question).catch(fallBackTo(undefined))
  return response ? { [field]: response } : {}
}

/** Looks for a NetworkPolicy if one of these failures is a timeout. */
const policyBehind = async (
  ctx: PartContext,
  field: 'testPolicy' | 'dnsPolicy',
  failures: readonly string[],
): Promise<Sight> => {
  const namespace = field === 'testPolicy' ? probeNamespace : 'kube-system'
  return failures.some(isTimeout)
    ? excuse(ctx, field, (client, call) => networkPolicyIn(client, namespace, call))
    : {}
}

/** Observes each part. Throws only if nothing of the part could be observed. */
export const parts: Readonly<Record<Part, (ctx: PartContext) => Promise<Sight>>> = {
  ...ofFeatureParts('look'),
  machines: async (ctx) => ({
    machines: await Promise.all(
      withLogins(ctx.cluster).machines.map((machine) =>
        observeMachine(
          ctx.fleet.machine(machine.name),
          { files: ctx.files ?? [], units: unitsOf(ctx.cluster) },
          { timeoutMs: ctx.deadlineMs, ...(ctx.signal ? { signal: ctx.signal } : {}) },
        ),
      ),
    ),
  }),
  etcd: (ctx) => etcdSight(ctx, false),
  'etcd-hash': (ctx) => etcdSight(ctx, true),
  'etcd-disks': async (ctx) => ({
    etcdDisks: (
      await Promise.all(
        etcdMachines(withLogins(ctx.cluster)).map(({ name }) =>
          observeEtcdDisk(ctx.fleet.machine(name), callOf(ctx)),
        ),
      )
    ).flat(),
  }),
  'api-servers': async (ctx) => ({
    apiServers: await observeApiServers(ctx.connections.apiServers, {
      ...callOf(ctx),
      version: true,
    }),
  }),
  endpoint: async (ctx) => ({
    endpoint: await observeEndpoint(ctx.connections.endpoint, callOf(ctx)),
  }),
  'endpoint-name': async (ctx) => ({
    endpointName: ctx.fleet.isLab
      ? { isLab: true, addresses: [] }
      : await observeName(ctx.cluster, ctx.connections, callOf(ctx)),
  }),
  balancers: async (ctx) => {
    const { address } = ctx.cluster.endpoint
    const virtualIps = hasVirtualIp(ctx.cluster) ? endpointAddresses(ctx.cluster) : []
    const sights = await Promise.all(
      withLogins(ctx.cluster)
        .machines.filter((machine) => proxyPlace(ctx.cluster, machine) !== undefined)
        .map((machine) =>
          observeBalancer(ctx.fleet.machine(machine.name), ctx.cluster, virtualIps, {
            timeoutMs: ctx.deadlineMs,
            ...(ctx.signal ? { signal: ctx.signal } : {}),
          }),
        ),
    )

    const holdersOf = (one: string): string[] =>
      sights.filter(({ holds }) => holds.includes(one)).map(({ facts }) => facts.machine)

    const more = virtualIps.filter((ip) => ip !== address)
    return {
      balancers: sights.map((sight) => sight.facts),
      virtualIpHolders: holdersOf(address),
      ...(more.length > 0
        ? { otherHolders: Object.fromEntries(more.map((one) => [one, holdersOf(one)])) }
        : {}),
    }
  },
  leases: async (ctx) => ({
    leases: await query(
      ctx,
      '/apis/coordination.k8s.io/v1/namespaces/kube-system/leases',
      (items) => {
        const nowMs = Date.now()
        return items.map((item) => leaseFactsOf(item, nowMs))
      },
    ),
  }),
  nodes: async (ctx) => ({
    nodes: await query(ctx, '/api/v1/nodes', (items) => items.map(nodeFactsOf)),
  }),
  pods: async (ctx) => {
    const lists = await Promise.all(
      ['kube-system', probeNamespace, ...(ctx.cluster.loadBalancer ? [metallbNamespace] : [])].map(
        (namespace) =>
          query(ctx, `/api/v1/namespaces/${namespace}/pods`, (items) => items.map(podFactsOf)),
      ),
    )

    const pods = lists.flat()
    const probed = new Set(pods.filter((pod) => isProbe(pod) && pod.ready).map(({ node }) => node))
    if (ctx.cluster.observed || probedMachines(ctx.cluster).every(({ name }) => probed.has(name))) {
      return { pods }
    }

    return {
      pods,
      ...(await excuse(ctx, 'probeRefusal', (client, call) =>
        testPodRefusal(client, ctx.cluster, call),
      )),
    }
  },
  startup: async (ctx) => ({
    startup: await Promise.all(
      ctx.cluster.machines.map((machine) =>
        observeStartup(ctx.fleet.machine(machine.name), ctx.cluster, machine, callOf(ctx)),
      ),
    ),
  }),
  writes: async (ctx) => {
    // Only a server that is ready gets the long deadline of admission.
    const client = await ctx.connections.anyServer.ready(0, {
      askMs: ctx.deadlineMs,
      signal: ctx.signal,
    })
    if (!client) throw new Error('no API server is ready')

    return { blockedWrites: await blockedWrites(client, ctx.cluster, callOf(ctx)) }
  },
  extensions: async (ctx) => ({ deadExtensions: await queryAny(ctx, deadExtensions) }),
  addons: async (ctx) => ({
    unreadyAddons: await queryAny(ctx, (client, call) => unreadyAddons(client, ctx.cluster, call)),
  }),
  permissions: async (ctx) => ({ missingPermissions: await queryAny(ctx, missingPermissions) }),
  objects: async (ctx) => ({
    deletedObjects: await queryAny(ctx, (client, call) =>
      deletedObjects(client, ctx.cluster, call),
    ),
  }),
  'dns-scale': async (ctx) => {
    const path = '/apis/apps/v1/namespaces/kube-system/deployments/coredns/scale'
    const scale = await ctx.connections.anyServer.ask(
      (client, signal) =>
        client.find<{ spec?: { replicas?: number } }>(path, { deadlineMs: ctx.deadlineMs, signal }),
      ctx.signal,
    )

    return scale ? { dnsScale: scale.spec?.replicas ?? 0 } : {}
  },
  'node-services': async (ctx) => {
    const asked = nodes(withLogins(ctx.cluster)).map(({ name }) =>
      queryNodeServices(ctx.fleet.machine(name), ctx.cluster, callOf(ctx)),
    )
    const nodeServices = await Promise.all(asked)

    return {
      nodeServices,
      ...(await policyBehind(
        ctx,
        'dnsPolicy',
        nodeServices.flatMap(({ dns }) => dns ?? []),
      )),
    }
  },
  'api-addresses': async (ctx) => ({
    apiAddresses: await query(
      ctx,
      '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices',
      (items) => {
        const endpoints = items.flatMap(
          (slice) => (slice.endpoints ?? []) as { addresses?: string[] }[],
        )
        return endpoints.flatMap((endpoint) => endpoint.addresses ?? [])
      },
      'kubernetes.io/service-name=kubernetes',
    ),
  }),
  budgets: async (ctx) => ({
    budgets: await query(
      ctx,
      '/apis/policy/v1/namespaces/kube-system/poddisruptionbudgets',
      (items) =>
        items.map((item) => {
          const spec = item.spec as
            | { selector?: { matchLabels?: Record<string, string> } }
            | undefined
          return { name: item.metadata.name, matchLabels: spec?.selector?.matchLabels ?? {} }
        }),
    ),
  }),
  certificates: async (ctx) => ({ certificates: await servedCertificates(ctx) }),
  'certificate-files': async (ctx) => {
    const read = nodes(withLogins(ctx.cluster)).map(({ name }) =>
      certificateFactsOf(ctx.fleet.machine(name), callOf(ctx)).catch(fallBackTo([])),
    )
    return { certificateFiles: (await Promise.all(read)).flat() }
  },
  backups: async (ctx) => ({
    backups: await Promise.all(
      controlPlanes(ctx.cluster).map(({ name }) =>
        observeBackups(ctx.fleet.machine(name), callOf(ctx)),
      ),
    ),
  }),
  probes: async (ctx) => {
    // Connections inside the cluster take time, and a second server would only test the same pods
    // again.
    const probes = await ctx.connections.anyServer.ask(
      (client, signal) => queryProbes(client, ctx.cluster, { deadlineMs: ctx.deadlineMs, signal }),
      ctx.signal,
      ctx.deadlineMs,
    )

    return {
      probes,
      ...(await policyBehind(
        ctx,
        'testPolicy',
        probes.flatMap(({ ok, detail }) => (ok ? [] : [detail])),
      )),
    }
  },
  entries: async (ctx) => {
    const machineOf = new Map(
      (await serverCertificates(ctx)).map(({ machine, peer }) => [peer.serialNumber, machine]),
    )
    const machine = (name: string) => ctx.fleet.machine(name)

    return {
      entries: await queryEntries(
        ctx.cluster,
        machine,
        (serial) => machineOf.get(serial),
        ctx.signal ? { signal: ctx.signal } : {},
      ),
    }
  },
  web: async (ctx) => {
    const web = await ctx.connections.anyServer.ask(
      (client, signal) =>
        queryWeb(client, (host, port, options) => ctx.fleet.dial(host, port, options), {
          deadlineMs: ctx.deadlineMs,
          signal,
        }),
      ctx.signal,
      ctx.deadlineMs,
    )

    return { web, ...(await policyBehind(ctx, 'testPolicy', web.ok ? [] : [web.detail])) }
  },
}

/**
 * `entries` makes many attempts on each node in sequence. A hash ends when its member stops
 * responding, however large the store is.
 */
const longestLookMs = (part: Part, { machines }: Cluster): number => {
  if (part === 'etcd-hash') return 3_600_000
  return (part === 'entries' ? 45_000 : 15_000) + Math.max(0, machines.length - 10) * 1000
}

/**
 * Observes one part. If it could not be observed, the reason is in `unseen`. Throws only the reason
 * of the caller's signal.
 */
export const lookAt = async (part: Part, ctx: PartContext): Promise<Sight> => {
  // Every request has its own deadline. This one limits the whole part if a deadline is missing.
  let timer: NodeJS.Timeout | undefined
  const late = new Promise<never>((_, reject) => {
    const limitMs = longestLookMs(part, ctx.cluster)
    timer = setTimeout(() => reject(new Error(`not seen within ${limitMs / 1000} s`)), limitMs)
  })

  try {
    return await Promise.race([parts[part](ctx), late])
  } catch (error) {
    if (ctx.signal?.aborted) throw ctx.signal.reason
    return { unseen: { [part]: describeError(error) } }
  } finally {
    clearTimeout(timer)
  }
}
