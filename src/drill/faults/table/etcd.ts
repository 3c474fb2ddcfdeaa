import { getTiming } from '../../../config/timing.js'
import type { Cluster } from '../../../model/cluster.js'
import { withAutomaticRestart, withEtcdMajority, withEtcdTools } from '../conditions.js'
import { losesComponent } from '../failure-domains.js'
import type { FaultSpec } from '../fault.js'
import { getEtcdProcess } from '../target-process.js'
import { defineProcessFault } from './process-fault.js'

const etcdDefaults = {
  program: getEtcdProcess,
  lost: losesComponent('etcd member'),
  requires: withEtcdMajority,
  alsoRequires: [withAutomaticRestart('etcd')],
}

/** Maximum time until a balancer detects that an API server shuts down. */
const getBalancerDetectionSeconds = (cluster: Cluster): number => {
  const { backendCheck: check } = getTiming(cluster)
  return (check.intervalMs + (check.fall - 1) * check.fastIntervalMs + check.timeoutMs) / 1000
}

/** Faults that kill, freeze or stop the etcd process of one member. */
export const etcdFaults: readonly FaultSpec[] = [
  defineProcessFault({
    id: 'etcd-leader-kill',
    title: 'etcd leader killed',
    description:
      'The process exits immediately. Followers miss its heartbeats and elect another leader.',
    victim: 'etcd leader',
    script: 'kill-process',
    predicted: 'etcd-leader-lost',
    ...etcdDefaults,
  }),
  defineProcessFault({
    id: 'etcd-leader-freeze',
    title: 'etcd leader frozen',
    description: 'Its connections stay open. When it continues, it still acts as the leader.',
    victim: 'etcd leader',
    script: 'freeze-process',
    predicted: 'etcd-leader-lost',
    ...etcdDefaults,
  }),
  defineProcessFault({
    id: 'etcd-leader-stop',
    title: 'etcd leader stopped cleanly',
    description: 'SIGTERM: it transfers the leadership before it exits.',
    victim: 'etcd leader',
    script: 'kill-process',
    signal: 'TERM',
    predicted: 'etcd-leader-stopped',
    ...etcdDefaults,
  }),
  defineProcessFault({
    id: 'etcd-leader-handover',
    title: 'etcd leader moved, then stopped',
    description:
      'Like a planned restart: the balancers stop using the API server on the same machine, the leadership is moved, then the member stops.',
    victim: 'etcd leader',
    script: 'hand-over-etcd-leader',
    parameters: (cluster) => ({ balancers_see_seconds: getBalancerDetectionSeconds(cluster) }),
    predicted: 'etcd-leader-moved',
    ...etcdDefaults,
    alsoRequires: [withEtcdTools],
  }),
  defineProcessFault({
    id: 'etcd-follower-kill',
    title: 'etcd follower killed',
    description: 'A minority is lost; clients of that member reconnect.',
    victim: 'etcd follower',
    script: 'kill-process',
    predicted: 'etcd-follower-lost',
    ...etcdDefaults,
  }),
  defineProcessFault({
    id: 'etcd-follower-freeze',
    title: 'etcd follower frozen',
    description:
      'Its connections stay open, including those of the API server on the same machine.',
    victim: 'etcd follower',
    script: 'freeze-process',
    predicted: 'etcd-follower-lost',
    ...etcdDefaults,
  }),
  defineProcessFault({
    id: 'etcd-follower-stop',
    title: 'etcd follower stopped cleanly',
    description: 'SIGTERM to a member that does not lead.',
    victim: 'etcd follower',
    script: 'kill-process',
    signal: 'TERM',
    predicted: 'etcd-follower-lost',
    ...etcdDefaults,
  }),
]
