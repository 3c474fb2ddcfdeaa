import { nodes } from '../../model/cluster.js'
import { all, phase, type Stage } from '../../plan/phases.js'

/**
 * The id of the phase is part of the output of earlier releases, in which only adopted clusters had
 * another mode.
 */
export const proxyModeStage: Stage = {
  id: 'proxy-mode',
  title: 'Mode of kube-proxy',
  phases: [
    phase('takeover/proxy-rules', 'has no rules of the previous mode of kube-proxy', nodes, [
      all('cluster/objects'),
    ]),
  ],
  delays: { 'claims/hold': [all('takeover/proxy-rules')] },
}
