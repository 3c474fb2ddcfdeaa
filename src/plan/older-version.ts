import type { Phase, Stage } from './phases.js'

/**
 * Changes the order of the phases for a downgrade. kube-proxy must not be newer than an API server, so it changes first instead of last. In
 * the batches, kubelets change first for the same reason (`nodesFirst` in rollout.ts). The pods of a hosted control plane change after them.
 */
export const servicesFirst = (stages: readonly Stage[]): Stage[] => {
  const reordered = (phase: Phase): Phase => {
    if (phase.id === 'cluster/objects') return { ...phase, needs: [{ phase: 'machines/upload', of: 'changing' }] }
    if (phase.id === 'nodes/drain') return { ...phase, needs: phase.needs.filter((need) => need.phase !== 'hosted/version') }
    if (phase.id === 'hosted/version') return { ...phase, needs: [...phase.needs, { phase: 'worker/start', of: 'changing' }] }
    if (phase.id === 'machines/install') return { ...phase, needs: [...phase.needs, { phase: 'cluster/objects', of: 'all' }] }
    return phase
  }
  return stages.map((stage) => ({ ...stage, phases: stage.phases.map(reordered) }))
}
