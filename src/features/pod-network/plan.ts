import { type MachineSpec, nodes } from '../../model/cluster.js'
import { all, phase, running, type Stage, same } from '../../plan/phases.js'

const afterChange = [all('pod-network/end')]

/**
 * Changes the mode of the pod network. All nodes are marked before the first one gets new files,
 * and until the last pod is replaced. So any node tells the next command whether to start again.
 * The user's new plugin comes afterwards, because the cleanup would damage it.
 */
export const podNetworkStage: Stage = {
  id: 'pod-network',
  title: 'Pod network',
  interruptsAllPods: true,
  phases: [
    phase('pod-network/begin', 'is marked for the change of the pod network', nodes, [
      all('machines/upload'),
    ]),
    phase(
      'pod-network/agents',
      'no agent of a previous network plugin runs',
      'cluster',
      [all('cluster/nodes'), all('cluster/nodes-first'), all('worker/start')],
      { risk: 'restart' },
    ),
    phase(
      'pod-network/clean',
      'previous pod network is removed',
      nodes,
      [all('pod-network/agents')],
      { risk: 'restart' },
    ),
    phase('pod-network/pods', 'system pods are recreated', 'cluster', [all('pod-network/clean')], {
      risk: 'restart',
    }),
    phase('pod-network/end', 'is no longer marked', nodes, [all('pod-network/pods')]),
  ],
  delays: {
    'machines/configure': [all('pod-network/begin')],
    'cluster/plugin': afterChange,
    'addons/built-in': afterChange,
    'addons/manifests': afterChange,
    'addons/charts': afterChange,
    'claims/hold': afterChange,
  },
}

/**
 * For a change in which nodes join. It interrupts nothing, so it is not part of the rollout. A node
 * that is down delays no other.
 */
export const buildRoutesStage = (existingNodes: readonly MachineSpec[]): Stage => ({
  id: 'routes',
  title: 'Routes to new nodes',
  phases: [
    phase('pod-network/routes', 'has routes to the new nodes', () => [...existingNodes], [
      same('machines/reach'),
    ]),
  ],
  delays: {
    'machines/configure': [same('pod-network/routes')],
    'control-plane/start': [running('pod-network/routes')],
    'worker/start': [running('pod-network/routes')],
  },
})
