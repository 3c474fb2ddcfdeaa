import { type Cluster, nodes } from '../model/cluster.js'
import { enforcesBaseline } from '../model/hardened.js'
import type { PhaseId } from './phase-ids.js'
import { all, phase, type Stage, same } from './phases.js'

/** Only for a cluster that has the hardened profile, or loses it. */
export const hardeningStage = (cluster: Cluster): Stage => ({
  id: 'hardening',
  title: 'Security profile',
  phases: [
    phase('hardening/exempt', 'Pod Security locks out no existing workload', 'cluster', [], { applies: enforcesBaseline }),
    phase(
      'hardening/namespaces',
      enforcesBaseline(cluster) ? 'Pod Security applies to all new workloads' : 'namespaces have no exemptions of the profile',
      'cluster',
      [all('control-plane/answer')],
    ),
    phase('hardening/files', 'files have their modes, and unused keys are removed', nodes, [
      same('worker/start'),
      same('control-plane/start'),
    ]),
  ],
})

const waitsFor: Partial<Record<PhaseId, PhaseId[]>> = {
  'control-plane/start': ['hardening/exempt'],
  'claims/hold': ['hardening/namespaces', 'hardening/files'],
}

/** The stages of building a cluster, with those of the profile before the health checks. */
export const withHardening = (stages: readonly Stage[], cluster: Cluster): Stage[] =>
  stages.flatMap((stage) => [
    ...(stage.id === 'claims' ? [hardeningStage(cluster)] : []),
    { ...stage, phases: stage.phases.map((one) => ({ ...one, needs: [...one.needs, ...(waitsFor[one.id] ?? []).map(all)] })) },
  ])
