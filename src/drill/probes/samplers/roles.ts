import { fallBackTo } from '../../../base/trace.js'
import { haproxyStat, parseStat } from '../../../client/haproxy.js'
import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import type { HostedPods } from '../../../features/hosted/probes.js'
import type { Fleet } from '../../../machine/fleet.js'
import { type Cluster, controlPlanes, workers } from '../../../model/cluster.js'
import { proxyIn } from '../../../model/proxy.js'
import type { FirstResponse } from '../../../observe/first-answer.js'
import { haproxyBackend, twinSuffix } from '../../../render/haproxy.js'
import type { Roles } from '../roles.js'
import type { EtcdSampler } from './etcd-leader.js'
import type { LeaseSampler } from './leases.js'
import type { OwnerSampler } from './owners.js'

export interface RoleSources {
  cluster: Cluster
  fleet: Fleet
  anyServer: FirstResponse
  owners: OwnerSampler | undefined
  leases: LeaseSampler
  etcd: EtcdSampler
  /** Pods of a hosted control plane. */
  pods?: HostedPods
}

/** The machine whose API server has the most sessions in the proxies now. */
export const busiestServer = (stats: readonly string[]): string | undefined => {
  const sessions = new Map<string, number>()
  for (const row of stats.flatMap(parseStat)) {
    if (
      row.pxname !== haproxyBackend ||
      row.svname === 'BACKEND' ||
      row.svname === 'FRONTEND' ||
      !row.svname
    ) {
      continue
    }

    const machine = row.svname.endsWith(twinSuffix)
      ? row.svname.slice(0, -twinSuffix.length)
      : row.svname
    sessions.set(machine, (sessions.get(machine) ?? 0) + Number(row.scur || 0))
  }

  const [first] = [...sessions].sort(([, a], [, b]) => b - a)
  return first && first[1] > 0 ? first[0] : undefined
}

/** Machines whose haproxy serves clients: the holder of the virtual IP, or every worker. */
const proxiesOf = ({ cluster, owners }: RoleSources): string[] => {
  if (cluster.balancer === 'node-local') return workers(cluster).map((worker) => worker.name)
  const holder = owners?.holder()
  return holder !== undefined && proxyIn(cluster) === 'haproxy' ? [holder] : []
}

const behindEndpoint = async (sources: RoleSources): Promise<string | undefined> => {
  // Without the counters, any API server is as good as another.
  if (sources.cluster.observed) return undefined

  const asked = proxiesOf(sources).map((name) =>
    haproxyStat(sources.fleet.machine(name), 2000).catch(fallBackTo('')),
  )
  return busiestServer(await Promise.all(asked))
}

type Pod = KubernetesObject & { spec?: { nodeName?: string } }

export const dnsNodes = async (anyServer: FirstResponse): Promise<string[]> => {
  const path = '/api/v1/namespaces/kube-system/pods'
  const call = {
    labelSelector: 'k8s-app=kube-dns',
    fieldSelector: 'status.phase=Running',
    deadlineMs: 2000,
  }

  const { items } = await anyServer.ask((client, signal) =>
    client.list<Pod>(path, { ...call, signal }),
  )
  return [
    ...new Set(items.flatMap((pod) => (pod.spec?.nodeName ? [pod.spec.nodeName] : []))),
  ].sort()
}

/** Returns the current holder of each role. Omits unknown ones. Never throws. */
export const rolesNow = async (sources: RoleSources): Promise<Roles> => {
  const { cluster, owners, leases, etcd, anyServer, pods } = sources
  const [apiServer, dns] = await Promise.all([
    behindEndpoint(sources).catch(fallBackTo(undefined)),
    dnsNodes(anyServer).catch(fallBackTo([])),
  ])

  const seen = {
    etcdLeader: etcd.leader(),
    virtualIpHolder: owners?.holder(),
    controllerManager: leases.holder('kube-controller-manager'),
    scheduler: leases.holder('kube-scheduler'),
    apiServer,
  }

  const named = Object.fromEntries(Object.entries(seen).filter(([, name]) => name !== undefined))
  return {
    ...named,
    apiServers: pods?.apiServers() ?? controlPlanes(cluster).map((machine) => machine.name),
    dns,
  }
}
