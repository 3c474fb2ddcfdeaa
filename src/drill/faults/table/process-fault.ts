import type { Cluster, MachineSpec } from '../../../model/cluster.js'
import type { FaultSpec, ScriptParameters } from '../fault.js'
import type { TargetProcess } from '../target-process.js'

/**
 * The scripts in guest/faults/ that target one component, and what their `effect` and `undone`
 * actions verify.
 */
const defaultsByScript = {
  'kill-process': {
    activeWhen: 'the original process has exited',
    revertedWhen: 'a new process of the component runs',
    holdMs: 8000,
  },
  'freeze-process': {
    activeWhen: 'every process of the component is in state T',
    revertedWhen: 'none of them is in state T',
    holdMs: 10_000,
  },
  'stop-unit': {
    activeWhen: 'the unit is not active and its process has exited',
    revertedWhen: 'the unit is active and a new process runs',
    holdMs: 8000,
  },
  'hand-over-etcd-leader': {
    activeWhen: 'another member leads, and the original process has exited',
    revertedWhen: 'a new process of the component runs',
    holdMs: 8000,
  },
} as const

type ProcessFaultDefinition = Omit<
  FaultSpec,
  'category' | 'mechanism' | 'activeWhen' | 'revertedWhen' | 'holdMs' | 'settleMs' | 'expects'
> & {
  /** The script in guest/faults/. */
  script: keyof typeof defaultsByScript
  program: TargetProcess | ((cluster: Cluster, machine: MachineSpec) => TargetProcess)
  /** The signal that kill-process sends. Default KILL. */
  signal?: 'KILL' | 'TERM'
  parameters?: (cluster: Cluster) => ScriptParameters
} & Partial<Pick<FaultSpec, 'holdMs' | 'settleMs' | 'expects'>>

/** Creates a fault that kills, freezes or stops the processes of one component. */
export const defineProcessFault = ({
  script,
  program: target,
  signal = 'KILL',
  parameters,
  ...rest
}: ProcessFaultDefinition): FaultSpec => ({
  category: 'process',
  mechanism: {
    kind: 'script',
    script,
    parameters: ({ cluster, machine }) => ({
      ...(typeof target === 'function' ? target(cluster, machine) : target),
      ...(script === 'kill-process' ? { signal } : {}),
      ...parameters?.(cluster),
    }),
  },
  ...defaultsByScript[script],
  expects: {},
  settleMs: 2000,
  ...rest,
})
