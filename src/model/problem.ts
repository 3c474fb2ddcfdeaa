import { type ProblemName, problemCodes } from './problem-codes.js'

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

/**
 * Texts of a problem. `explain` is the page that `quorate explain CODE` prints: cause, diagnosis,
 * solution.
 */
export interface CodeEntry {
  title: string
  /** Sentence with {placeholders}. */
  message: string
  /** The hint: what to do or type next, with {placeholders}. */
  remedy: string
  explain: string
  /** Exit status of the command if this problem ends it. */
  exit: 1 | 2 | 4 | 5
}

/**
 * The problems of one area, by code and name: 'Q4002 cluster-locked'. Source code uses the name;
 * the terminal, JSON and reports show the code. Codes never change and are never reused.
 */
export type CodeEntries = Record<`Q${number} ${string}`, CodeEntry>

/**
 * Thrown if work cannot continue. Contains the problem, and the cause if there was another error.
 */
export class ProblemError extends Error {
  override readonly name = 'ProblemError'
  constructor(
    readonly problem: Problem,
    options?: { cause?: unknown },
  ) {
    super(`${problem.code} ${JSON.stringify(problem.data)}`, options)
  }

  /** Short text of the cause, for the `reason` of another problem. */
  get summary(): string {
    const { code, data } = this.problem
    if (data.timeoutMs !== undefined) return `no answer within ${data.timeoutMs} ms`

    const detail = data.reason ?? data.message ?? data.said ?? data.stderr
    if (detail !== undefined && detail !== '') return String(detail).trim().slice(-300)

    return data.exit === undefined
      ? code
      : `${data.command ?? 'a command'} exited with status ${data.exit}`
  }
}

export const problem = (
  name: ProblemName,
  data: Problem['data'] = {},
  context: { at?: Position; machine?: string; severity?: Problem['severity'] } = {},
): Problem => ({
  code: problemCodes[name],
  severity: context.severity ?? 'error',
  data,
  ...(context.at ? { at: context.at } : {}),
  ...(context.machine ? { machine: context.machine } : {}),
})

export const problemError = (
  name: ProblemName,
  data: Problem['data'] = {},
  context: { at?: Position; machine?: string; cause?: unknown } = {},
): ProblemError => new ProblemError(problem(name, data, context), { cause: context.cause })

/** Throws one problem as a ProblemError, and several as an AggregateError of them. */
export const throwIfProblems = (problems: readonly Problem[]): void => {
  const [first, ...others] = problems.map((problem) => new ProblemError(problem))
  if (!first) return

  throw others.length === 0 ? first : new AggregateError([first, ...others])
}
