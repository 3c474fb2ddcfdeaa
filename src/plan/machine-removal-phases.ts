import { type Cluster, type MachineSpec, nodes } from '../model/cluster.js'
import { all, phase, previous, type Stage, same } from './phases.js'

/**
 * Checks that the remaining machines must pass before each removal. Does not include
 * `etcd/members`, because the leaving members are still on the member list.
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
 * The checks before a removal while the endpoint is down. A load balancer that leaves may be the
 * cause, so it is enough that the others can take over. Nodes become Ready only after that.
 */
export const listChecksWithoutEndpoint = (leaving: readonly MachineSpec[]): readonly string[] => {
  const areBalancers = leaving.every(({ roles }) => roles.every((role) => role === 'balancer'))
  if (!areBalancers) return stayingChecks

  return stayingChecks.filter((id) => id !== 'endpoint/answers' && id !== 'nodes/ready')
}

/**
 * Phases that remove machines from the cluster. They run before the phases of the remaining
 * machines, which delete the routes, API servers and etcd votes of removed machines.
 *
 * If the pods of any node cannot move, nothing changes. All leaving nodes are cordoned first, so
 * that no pod moves to a node that leaves next. The machines are then removed one at a time, each
 * after a health check of the remaining ones.
 */
export const buildMachineRemovalStage = (
  cluster: Cluster,
  machines: readonly MachineSpec[],
): Stage => {
  const leavingNodes = nodes({ ...cluster, machines: [...machines] })
  const leavingMembers = machines.filter((machine) => machine.roles.includes('etcd'))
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
        [all('leave/cordon'), previous('leave/drain')],
        { lane },
      ),
      phase(
        'leave/turn',
        'the other machines still serve',
        () => [...machines],
        [all('leave/drain'), all('leave/gate'), previous('leave/stop')],
        { awaits: true },
      ),
      phase('leave/end', 'serves no clients', () => [...machines], [same('leave/turn')], {
        lane,
        risk: 'failover',
      }),
      phase(
        'leave/retire',
        'its etcd member is removed',
        () => leavingMembers,
        [same('leave/end')],
        { lane, risk: 'destructive' },
      ),
      phase(
        'leave/stop',
        'is not part of the cluster',
        () => [...machines],
        [same('leave/end'), same('leave/retire')],
        { lane, risk: 'destructive' },
      ),
    ],
  }
}
