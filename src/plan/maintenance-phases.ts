import {
  all,
  dnsPlacementPhase,
  type On,
  oneByOne,
  phase,
  type Rollout,
  type Stage,
} from './phases.js'

/**
 * Maintenance repairs nothing, so pods, Services and DNS must work as before when the next machine
 * changes.
 */
const rollout: Rollout = {
  ...oneByOne,
  gate: [...oneByOne.gate, 'hosted/reached', ...oneByOne.podGate, 'nodes/services'],
  podGate: [],
}

/**
 * Phases that do one thing on machines of a running cluster: `ID/machine`. A machine is back in
 * service before the next one starts. Up to a third of the workers change together.
 */
export const maintenanceStages = (id: string, title: string, does: string, on: On): Stage[] => [
  { id, title, phases: [phase(`${id}/machine`, does, on, [], { risk: 'restart', rollout })] },
  {
    id: 'claims',
    title: 'Health checks',
    phases: [
      phase('claims/hold', 'all checks pass', 'cluster', [all(`${id}/machine`)], { awaits: true }),
      dnsPlacementPhase,
    ],
  },
]
