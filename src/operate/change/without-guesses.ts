import { fallBackTo } from '../../base/trace.js'
import { isSameMachine } from '../../model/cluster.js'
import type { PlannedStep } from '../../model/plan.js'
import type { Session } from '../access/session.js'
import { readRunningSpec } from '../state/applied.js'

const reason = 'not known until the machine responds'

/**
 * Marks planned steps as "not known" on machines of the running cluster that do not respond. Their
 * files, binaries and data are probably still there, so a plan must not report them as missing.
 */
export const withoutGuesses = async (
  { cluster, state, ctx }: Session,
  steps: readonly PlannedStep[],
): Promise<PlannedStep[]> => {
  const runningMachines = (await readRunningSpec(state))?.machines ?? []
  const members = cluster.machines.filter((machine) =>
    runningMachines.some((other) => isSameMachine(machine, other)),
  )

  const isReachable = await Promise.all(
    members.map(({ name }) => ctx.facts(name).then((facts) => facts.reachable, fallBackTo(false))),
  )
  const unreachableNames = new Set(
    members.filter((_, i) => !isReachable[i]).map(({ name }) => name),
  )

  // Steps that start or reach a machine do not depend on what it contains, so their status is real.
  const isGuess = ({ id, stage, machine, state }: PlannedStep): boolean =>
    unreachableNames.has(machine ?? '') &&
    state !== 'done' &&
    stage !== 'lab' &&
    !id.startsWith('machines/reach/')

  return steps.map((step) => {
    if (!isGuess(step)) return step

    const { problem: _, ...rest } = step
    return { ...rest, state: 'todo', reason }
  })
}
