import { describeTimeout } from '../base/describe-error.js'
import { type ProblemName, problemCodes } from './problem-codes.js'
import type { ProblemData, ProblemNameWith } from './problem-data.js'

/** Position of a problem in the user's file. Line and column count from 1. */
export interface Position {
  file: string
  line: number
  column: number
  /** Field path, for example `spec.machines[2].address`. */
  path?: string
}

/** Why a problem occurs, as found on the machines. */
export interface Diagnosis {
  /** `log` is the component's own line, filtered as in a report. */
  causes: { machine?: string; text: string; log?: string }[]
  /** Replaces the usual hint of the problem. */
  hint?: string
}

/** An error or warning that the user can act on, as data. model/codes.ts renders its text. */
export interface Problem {
  code: string
  severity: 'error' | 'warning'
  /** Values for the {placeholders} in `message` and `remedy`. */
  data: Record<string, string | number>
  at?: Position
  machine?: string
  diagnosis?: Diagnosis
}

/** Any string. Because it includes a literal, `satisfies` keeps the literal type of a text. */
type Template = '' | (string & {})

/**
 * Texts of a problem. `explain` is the page that `quorate explain CODE` prints: cause, diagnosis,
 * solution.
 */
export interface CodeEntry {
  title: string
  /** Sentence with {placeholders}. */
  message: Template
  /** The hint: what to do or type next, with {placeholders}. */
  remedy: Template
  explain: string
  /** Exit status of the command if this problem ends it. */
  exit: 1 | 2 | 4 | 5
}

/**
 * The problems of one area, by code and name: 'Q4002 cluster-locked'. Source code uses the name;
 * the terminal, JSON and reports show the code. Codes never change and are never reused.
 */
export type CodeEntries = Record<`Q${number} ${string}`, CodeEntry>

/** For example `cluster locked (owner: ann)`. */
const describeWithoutTexts = ({ code, data }: Problem): string => {
  const [name = ''] = Object.entries(problemCodes).find(([, known]) => known === code) ?? []
  const details = Object.entries(data).map(([key, value]) => `${key}: ${value}`)

  return name.replaceAll('-', ' ') + (details.length > 0 ? ` (${details.join(', ')})` : '')
}

let formatMessage = describeWithoutTexts

/**
 * Gives later errors the sentences of the reference as their messages. The library does that. A
 * command loads these texts only when it shows a problem, because they would delay its start.
 */
export const useProblemMessages = (format: (problem: Problem) => string): void => {
  formatMessage = format
}

/**
 * Thrown if work cannot continue. Contains the problem, and the cause if there was another error.
 */
export class ProblemError extends Error {
  override readonly name = 'ProblemError'
  constructor(
    readonly problem: Problem,
    options?: { cause?: unknown },
  ) {
    super(`${problem.code}: ${formatMessage(problem)}`, options)
  }

  /** Short text of the cause, for the `reason` of another problem. */
  get summary(): string {
    const { code, data } = this.problem
    if (data.timeoutMs !== undefined) return describeTimeout(Number(data.timeoutMs))

    const detail = data.reason ?? data.message ?? data.said ?? data.stderr
    if (detail !== undefined && detail !== '') return String(detail).trim().slice(-300)

    return data.exit === undefined
      ? code
      : `${data.command ?? 'a command'} exited with status ${data.exit}`
  }
}

/**
 * Creates something from the name of a problem and a value for each of its placeholders. The
 * context can supply {machine}.
 */
interface ProblemFactory<Context, Result> {
  (name: ProblemNameWith<never>): Result
  <Name extends ProblemName>(
    name: Name,
    data: ProblemData<Name, 'machine'>,
    context: Context & { machine: string },
  ): Result
  <Name extends ProblemName>(name: Name, data: ProblemData<Name>, context?: Context): Result
}

interface Location {
  at?: Position
  machine?: string
}

type ProblemContext = Location & { severity?: Problem['severity'] }
type ErrorContext = Location & { cause?: unknown }

/** Only for a function whose own signature requires the placeholders. Otherwise use `problem`. */
export const buildUncheckedProblem = (
  name: ProblemName,
  data: Problem['data'] = {},
  context: ProblemContext = {},
): Problem => ({
  code: problemCodes[name],
  severity: context.severity ?? 'error',
  data,
  ...(context.at ? { at: context.at } : {}),
  ...(context.machine ? { machine: context.machine } : {}),
})

export const problem: ProblemFactory<ProblemContext, Problem> = buildUncheckedProblem

export const problemError: ProblemFactory<ErrorContext, ProblemError> = (
  name: ProblemName,
  data: Problem['data'] = {},
  context: ErrorContext = {},
) => new ProblemError(buildUncheckedProblem(name, data, context), { cause: context.cause })

/** Several errors as one, whose message has a line for each. */
export const combineErrors = (errors: readonly unknown[]): AggregateError => {
  const lines = errors.map((error) => (error instanceof Error ? error.message : String(error)))
  return new AggregateError(errors, lines.join('\n'))
}

export const combineProblems = (problems: readonly Problem[]): AggregateError =>
  combineErrors(problems.map((problem) => new ProblemError(problem)))

/** Throws one problem as a ProblemError, and several as an AggregateError of them. */
export const throwIfProblems = (problems: readonly Problem[]): void => {
  const [first, ...others] = problems
  if (first) throw others.length === 0 ? new ProblemError(first) : combineProblems(problems)
}
