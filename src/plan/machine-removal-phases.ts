import { type Cluster, type MachineSpec, nodes } from '../model/cluster.js'
import { all, phase, previous, type Stage, same } from './phases.js'

/**
 * Checks for the remaining machines before each machine that leaves. Does not include
 * `etcd/members`, because the members that leave are still on the list.
 */
export const stayingChecks: readonly string[] = [
  'etcd/one-leader',
  'etcd/voting',
  'control-plane/ready',
  'balancer/running',
  'virtual-ip/standby',
  'nodes/ready',
  'endpoint/answers',
]

/**
 * Phases that remove machines from the cluster. They run before the phases of the remaining
 * machines, because these delete the routes, API servers and votes of removed machines. If the pods
 * of one node cannot move, nothing changes. All removed nodes are cordoned first, so that no pod
 * moves to a node that leaves next. Then one machine after another leaves completely, and before
 * each of them the remaining machines must serve.
 */
export const leaveStage = (cluster: Cluster, machines: readonly MachineSpec[]): Stage => {
  const leavingNodes = nodes({ ...cluster, machines: [...machines] })
  const members = machines.filter((machine) => machine.roles.includes('etcd'))
  const lane = 'etcd-membership'

  return {
    id: 'leave',
    title: 'Removed machines',
    phases: [
      phase('leave/gate', 'the other machines serve', 'cluster', [], { awaits: true }),
      phase('leave/obstacles', 'its pods can move', () => leavingNodes, [all('leave/gate')], {
        awaits: true,
      }),
      phase('leave/cordon', 'accepts no new pods', () => leavingNodes, [all('leave/obstacles')]),
      phase(
        'leave/drain',
        'its pods are moved to other machines',
        () => leavingNodes,
        [all('leave/cordon')],
        { lane },
      ),
      phase(
        'leave/turn',
        'the other machines still serve',
        () => [...machines],
        [all('leave/drain'), all('leave/gate'), previous('leave/stop')],
        {
          awaits: true,
        },
      ),
      phase('leave/end', 'serves no clients', () => [...machines], [same('leave/turn')], {
        lane,
        risk: 'failover',
      }),
      phase('leave/retire', 'its etcd member is removed', () => members, [same('leave/end')], {
        lane,
        risk: 'destructive',
      }),
      phase(
        'leave/stop',
        'is not part of the cluster',
        () => [...machines],
        [same('leave/end'), same('leave/retire')],
        {
          lane,
          risk: 'destructive',
        },
      ),
    ],
  }
}
