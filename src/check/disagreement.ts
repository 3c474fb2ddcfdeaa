import { groupBy } from '../base/group-by.js'
import type { ProblemNameWith } from '../model/problem-data.js'
import { type CheckPlaceholder, checkFailed, checkUnknown, type Evaluation } from './check.js'

/** Machines that report the same value, such as a hash or an etcd leader. */
export interface ValueGroup {
  value: string
  machines: string[]
}

/** Groups machines by a value on which they should all agree. The smallest group comes first. */
export const groupMachinesByValue = <Facts extends { machine: string }>(
  facts: readonly Facts[],
  getValue: (facts: Facts) => string,
): ValueGroup[] =>
  [...groupBy(facts, getValue)]
    .map(([value, members]) => ({ value, machines: members.map(({ machine }) => machine) }))
    .sort((a, b) => a.machines.length - b.machines.length)

/** Fails a check whose machines disagree, and attributes the failure to the smallest group. */
export const reportDisagreement = (
  problemName: ProblemNameWith<CheckPlaceholder | 'machine'>,
  groups: readonly ValueGroup[],
  evidence: string,
): Evaluation => {
  const outlier = groups[0]?.machines[0]
  return outlier ? checkFailed(problemName, evidence, { machine: outlier }) : checkUnknown(evidence)
}
