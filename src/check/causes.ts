import type { CheckResult } from '../model/check.js'

/** A failure, and the other results that it explains. */
export interface Cause {
  result: CheckResult
  explains: CheckResult[]
}

/** Errors sort first, then warnings, then unknown results. */
const getRank = ({ verdict, problem }: CheckResult): number => {
  if (verdict === 'Unknown') return 2
  return problem?.severity === 'warning' ? 1 : 0
}

const findCause = (causes: readonly Cause[], result: CheckResult): Cause | undefined => {
  const { verdict, machines = [] } = result
  if (machines.length === 0) return verdict === 'Unknown' ? causes[0] : undefined

  // The result is explained only if each of its machines already has a cause.
  const machineCauses = machines.map((name) =>
    causes.find((cause) => cause.result.machines?.includes(name)),
  )
  return machineCauses.every(Boolean) ? machineCauses[0] : undefined
}

/**
 * Groups the results that did not pass by their likely root cause. Checks are ordered from the
 * machines up to what users see, so the first failure on a machine explains the later results
 * there. The first failure overall explains the Unknown results that name no machine.
 */
export const groupByRootCause = (results: readonly CheckResult[]): Cause[] => {
  const failures = results
    .filter(({ verdict }) => verdict !== 'True')
    .sort((a, b) => getRank(a) - getRank(b))

  const causes: Cause[] = []
  for (const result of failures) {
    const cause = findCause(causes, result)
    if (cause) cause.explains.push(result)
    else causes.push({ result, explains: [] })
  }

  return causes
}
