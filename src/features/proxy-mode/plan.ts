import { nodes } from '../../model/cluster.js'
import { all, phase, type Stage } from '../../plan/phases.js'

/** Cleans up after a change of the kube-proxy mode, with or without a takeover. */
export const proxyModeStage: Stage = {
  id: 'proxy-mode',
  title: 'Mode of kube-proxy',
  phases: [
    phase('takeover/proxy-rules', 'has no rules of the previous mode of kube-proxy', nodes, [
      all('cluster/objects'),
    ]),
  ],
  // The final health checks (`claims/hold`) wait for the cleanup.
  delays: { 'claims/hold': [all('takeover/proxy-rules')] },
}
