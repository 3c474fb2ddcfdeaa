import {
  balancers,
  type Cluster,
  controlPlanes,
  etcdMachines,
  hasVirtualIp,
  type MachineSpec,
  quorumSize,
  workers,
} from '../../model/cluster.js'
import { decidesByMajority, neededBalancers } from '../../virtual-ip/managers.js'
import { type Baseline, impairedOf } from './baseline.js'

/** Something that several machines provide together. */
export interface ClusterFunction {
  /** What one of these machines is, for messages. */
  name: string
  providers: (cluster: Cluster) => MachineSpec[]
  /** How many of them must serve. */
  least: (providers: number, cluster: Cluster) => number
  /** The checks that blame a provider which does not serve. */
  claims: readonly string[]
  /**
   * Those of them whose blame means that the others do not need the provider either. Default: all.
   */
  idleBy?: (cluster: Cluster) => readonly string[] | undefined
}

export const functions: readonly ClusterFunction[] = [
  { name: 'API server', providers: controlPlanes, least: () => 1, claims: ['control-plane/ready'] },
  {
    name: 'etcd member',
    providers: etcdMachines,
    least: quorumSize,
    claims: ['etcd/members', 'etcd/one-leader', 'etcd/voting'],
  },
  {
    name: 'balancer',
    providers: (cluster) => (hasVirtualIp(cluster) ? balancers(cluster) : []),
    least: (providers, cluster) => neededBalancers(cluster, providers),
    claims: ['balancer/running', 'virtual-ip/standby', 'virtual-ip/quorum', 'virtual-ip/members'],
    // A balancer that cannot take over still votes.
    idleBy: (cluster) => (decidesByMajority(cluster) ? ['virtual-ip/quorum'] : undefined),
  },
  { name: 'worker', providers: workers, least: () => 1, claims: ['nodes/ready'] },
]

export interface Lost extends ClusterFunction {
  /** Other providers that do not serve. Empty if the cluster has too few anyway. */
  down: string[]
}

/** What the cluster loses while a machine is stopped. `back`: machines that serve again by then. */
export const lostWithout = (
  baseline: Baseline,
  machine: string,
  back: readonly string[] = [],
): Lost[] =>
  functions.flatMap((provided) => {
    const providers = provided.providers(baseline.cluster).map(({ name }) => name)
    if (!providers.includes(machine)) return []

    const impaired = impairedOf(baseline, provided.claims)
    const others = providers.filter((name) => name !== machine)
    const least = provided.least(providers.length, baseline.cluster)
    if (others.length < least) return [{ ...provided, down: [] }]
    // A machine that does not serve has nothing to lose.
    if (
      impairedOf(baseline, provided.idleBy?.(baseline.cluster) ?? provided.claims).includes(machine)
    ) {
      return []
    }

    // An impaired machine may be stopped before any other is back.
    const down = others.filter(
      (name) => impaired.includes(name) && (impaired.includes(machine) || !back.includes(name)),
    )
    return others.length - down.length < least ? [{ ...provided, down }] : []
  })
