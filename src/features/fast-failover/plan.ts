import type { Cluster, MachineSpec } from '../../model/cluster.js'
import { all, phase, type Stage, same } from '../../plan/phases.js'
import { hasFastFailover } from './model.js'

/** `machines` are those that need the service, or may still have it. */
export const fastFailoverStage = (cluster: Cluster, machines: MachineSpec[]): Stage => ({
  id: 'fast-failover',
  title: 'Fast failover',
  phases: [
    phase(
      'fast-failover/service',
      hasFastFailover(cluster) ? 'control plane probes the nodes' : 'no longer probes the nodes',
      () => machines,
      [same('machines/configure'), same('control-plane/start'), all('cluster/objects')],
    ),
  ],
  // The final health checks (`claims/hold`) include this service.
  delays: { 'claims/hold': [all('fast-failover/service')] },
})
