import type { Cluster, MachineSpec } from '../../../model/cluster.js'
import type { FaultSpec, ScriptParameters } from '../fault.js'
import type { Program } from '../program.js'

/**
 * Scripts in guest/faults/ that affect one program, with the proofs of their `effect` and `undone`.
 */
const scripts = {
  'kill-process': {
    inForceWhen: 'the process with its start time has ended',
    goneWhen: 'a new process of the program runs',
    holdMs: 8000,
  },
  'freeze-process': {
    inForceWhen: 'every process of the program is in state T',
    goneWhen: 'none of them is in state T',
    holdMs: 10_000,
  },
  'stop-unit': {
    inForceWhen: 'the unit is not active and its process has ended',
    goneWhen: 'the unit is active and a new process runs',
    holdMs: 8000,
  },
  'hand-over-etcd-leader': {
    inForceWhen: 'another member leads, and the process with its start time has ended',
    goneWhen: 'a new process of the program runs',
    holdMs: 8000,
  },
} as const

type Entry = Omit<
  FaultSpec,
  'category' | 'mechanism' | 'inForceWhen' | 'goneWhen' | 'holdMs' | 'settleMs' | 'expects'
> & {
  /** The script in guest/faults/. */
  script: keyof typeof scripts
  program: Program | ((cluster: Cluster, machine: MachineSpec) => Program)
  /** The signal of kill-process. Default KILL. */
  signal?: 'KILL' | 'TERM'
  parameters?: (cluster: Cluster) => ScriptParameters
} & Partial<Pick<FaultSpec, 'holdMs' | 'settleMs' | 'expects'>>

/** Creates a fault that affects one program. */
export const programFault = ({
  script,
  program,
  signal = 'KILL',
  parameters,
  ...rest
}: Entry): FaultSpec => ({
  category: 'process',
  mechanism: {
    kind: 'script',
    script,
    parameters: ({ cluster, machine }) => ({
      ...(typeof program === 'function' ? program(cluster, machine) : program),
      ...(script === 'kill-process' ? { signal } : {}),
      ...parameters?.(cluster),
    }),
  },
  ...scripts[script],
  expects: {},
  settleMs: 2000,
  ...rest,
})
