// Finds which machine currently has each role that a fault can target, such as the etcd leader or
// the virtual IP holder.

import { fallBackTo } from '../../../base/trace.js'
import { parseStat, readHaproxyStat } from '../../../client/haproxy.js'
import type { Pod } from '../../../client/kubernetes-pod.js'
import type { HostedPods } from '../../../features/hosted/probes.js'
import type { Fleet } from '../../../machine/fleet.js'
import { type Cluster, controlPlanes, workers } from '../../../model/cluster.js'
import { getProxyKind } from '../../../model/proxy.js'
import type { ApiServerPool } from '../../../observe/api-server-pool.js'
import { haproxyBackend, uncheckedServerSuffix } from '../../../render/haproxy.js'
import type { Roles } from '../roles.js'
import type { EtcdSampler } from './etcd-leader.js'
import type { LeaseSampler } from './leases.js'
import type { OwnerSampler } from './owners.js'

export interface RoleSources {
  cluster: Cluster
  fleet: Fleet
  anyServer: ApiServerPool
  owners: OwnerSampler | undefined
  leases: LeaseSampler
  etcd: EtcdSampler
  /** Pods of a hosted control plane. */
  pods?: HostedPods
}

/** The machine whose API server has the most sessions in the proxies now. */
export const findBusiestServer = (stats: readonly string[]): string | undefined => {
  const sessions = new Map<string, number>()
  for (const row of stats.flatMap(parseStat)) {
    if (row.pxname !== haproxyBackend || !row.svname) continue
    if (row.svname === 'BACKEND' || row.svname === 'FRONTEND') continue

    const machine = row.svname.endsWith(uncheckedServerSuffix)
      ? row.svname.slice(0, -uncheckedServerSuffix.length)
      : row.svname
    sessions.set(machine, (sessions.get(machine) ?? 0) + Number(row.scur || 0))
  }

  const [busiest] = [...sessions].sort(([, a], [, b]) => b - a)
  if (!busiest) return undefined

  const [machine, sessionCount] = busiest
  return sessionCount > 0 ? machine : undefined
}

/** Machines whose haproxy serves clients: the holder of the virtual IP, or every worker. */
const listActiveProxies = ({ cluster, owners }: RoleSources): string[] => {
  if (cluster.balancer === 'node-local') return workers(cluster).map((worker) => worker.name)
  const holder = owners?.holder()
  return holder !== undefined && getProxyKind(cluster) === 'haproxy' ? [holder] : []
}

const findServerBehindEndpoint = async (sources: RoleSources): Promise<string | undefined> => {
  // haproxy's counters are not read in a cluster that quorate did not build. Any server will do.
  if (sources.cluster.observed) return undefined

  const statRequests = listActiveProxies(sources).map((name) =>
    readHaproxyStat(sources.fleet.machine(name), 2000).catch(fallBackTo('')),
  )
  return findBusiestServer(await Promise.all(statRequests))
}

export const listDnsNodes = async (anyServer: ApiServerPool): Promise<string[]> => {
  const path = '/api/v1/namespaces/kube-system/pods'
  const listOptions = {
    labelSelector: 'k8s-app=kube-dns',
    fieldSelector: 'status.phase=Running',
    deadlineMs: 2000,
  }

  const { items } = await anyServer.request((client, signal) =>
    client.list<Pod>(path, { ...listOptions, signal }),
  )

  const nodeNames = new Set<string>()
  for (const { spec } of items) {
    if (spec?.nodeName) nodeNames.add(spec.nodeName)
  }

  return [...nodeNames].sort()
}

/** Returns the current holder of each role. Omits unknown ones. Never throws. */
export const observeRoles = async (sources: RoleSources): Promise<Roles> => {
  const { cluster, owners, leases, etcd, anyServer, pods } = sources
  const [apiServer, dns] = await Promise.all([
    findServerBehindEndpoint(sources).catch(fallBackTo(undefined)),
    listDnsNodes(anyServer).catch(fallBackTo([])),
  ])

  const holders = {
    etcdLeader: etcd.leader(),
    virtualIpHolder: owners?.holder(),
    controllerManager: leases.holder('kube-controller-manager'),
    scheduler: leases.holder('kube-scheduler'),
    apiServer,
  }

  const knownHolders = Object.fromEntries(
    Object.entries(holders).filter(([, name]) => name !== undefined),
  )
  return {
    ...knownHolders,
    apiServers: pods?.apiServers() ?? controlPlanes(cluster).map((machine) => machine.name),
    dns,
  }
}
