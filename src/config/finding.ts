import { buildUncheckedProblem, type Problem } from '../model/problem.js'
import type { ProblemName } from '../model/problem-codes.js'
import type { ProblemData, ProblemNameWith } from '../model/problem-data.js'

export type FieldPath = readonly (string | number)[]

/** A problem and its field. load.ts converts the field to a line and a column. */
export interface Finding {
  problem: Problem
  path: FieldPath
  /** Point to the name of the field, not to its value. */
  atKey?: boolean
  /** The correct name of a misspelt field. Neither it nor its fields are reported as missing. */
  intendedPath?: FieldPath
}

interface FindingFactory {
  (name: ProblemNameWith<never>, path: FieldPath): Finding
  <Name extends ProblemName>(name: Name, path: FieldPath, data: ProblemData<Name>): Finding
}

export const errorAt: FindingFactory = (
  name: ProblemName,
  path: FieldPath,
  data: Problem['data'] = {},
): Finding => ({
  problem: buildUncheckedProblem(name, data),
  path,
})

export const warningAt: FindingFactory = (
  name: ProblemName,
  path: FieldPath,
  data: Problem['data'] = {},
): Finding => ({
  problem: buildUncheckedProblem(name, data, { severity: 'warning' }),
  path,
})

/** `spec.machines[2].address`, as in messages. */
export const formatConfigPath = (path: FieldPath): string =>
  path
    .map((segment, i) => {
      if (typeof segment === 'number') return `[${segment}]`
      return i === 0 ? segment : `.${segment}`
    })
    .join('')
