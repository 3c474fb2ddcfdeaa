import { type Cluster, nodes } from '../../model/cluster.js'
import { all, phase, type Stage, same } from '../../plan/phases.js'
import { enforcesBaseline } from './model.js'

/** Only for a cluster that has the hardened profile, or is switching it off. */
export const hardeningStage = (cluster: Cluster): Stage => ({
  id: 'hardening',
  title: 'Security profile',
  phases: [
    phase('hardening/exempt', 'Pod Security locks out no existing workload', 'cluster', [], {
      applies: enforcesBaseline,
    }),
    phase(
      'hardening/namespaces',
      enforcesBaseline(cluster)
        ? 'Pod Security applies to all new workloads'
        : 'namespaces have no exemptions of the profile',
      'cluster',
      [all('control-plane/answer')],
    ),
    phase('hardening/files', 'files have their modes, and unused keys are removed', nodes, [
      same('worker/start'),
      same('control-plane/start'),
    ]),
  ],
  // Phases of other stages that wait for these. `claims/hold` runs the final health checks.
  delays: {
    'control-plane/start': [all('hardening/exempt')],
    'claims/hold': [all('hardening/namespaces'), all('hardening/files')],
  },
})
