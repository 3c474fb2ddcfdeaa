import type { CheckResult } from '../model/check.js'

/** A failure, and the other results that it explains. */
export interface Cause {
  result: CheckResult
  explains: CheckResult[]
}

const rankOf = ({ verdict, problem }: CheckResult): number =>
  verdict === 'Unknown' ? 2 : problem?.severity === 'warning' ? 1 : 0

/**
 * Checks are ordered from the machines to what users see. So the first failure on a machine
 * explains the later results there, and why checks without a machine could not run.
 */
export const causesOf = (checks: readonly CheckResult[]): Cause[] => {
  const causes: Cause[] = []
  for (const result of checks
    .filter((check) => check.verdict !== 'True')
    .sort((a, b) => rankOf(a) - rankOf(b))) {
    const { verdict, machines = [] } = result
    const [first, ...more] = machines.map((name) =>
      causes.find((candidate) => candidate.result.machines?.includes(name)),
    )
    const cause =
      machines.length > 0 ? more.every(Boolean) && first : verdict === 'Unknown' && causes[0]
    if (cause) cause.explains.push(result)
    else causes.push({ result, explains: [] })
  }

  return causes
}
