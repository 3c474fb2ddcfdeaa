import { getSystemErrorMap } from 'node:util'
import { ProblemError } from '../../model/problem.js'
import { problemCodes } from '../../model/problem-codes.js'

const problemNames = new Map<string, string>(
  Object.entries(problemCodes).map(([name, code]) => [code, name]),
)

const systemCodes = new Set([
  'ENOTFOUND',
  ...[...getSystemErrorMap().values()].map(([code]) => code),
])

/** Constants of Node and OpenSSL, such as CERT_HAS_EXPIRED. */
const constantName = /^[A-Z]+(_[A-Z]+)+$/
const maxCauses = 3

const classifyProblem = ({ problem }: ProblemError): string => {
  const name = `${problem.code} ${problemNames.get(problem.code)}`
  const { exit, status } = problem.data

  if (typeof exit === 'number') return `${name} exit ${exit}`
  if (typeof status === 'number') return `${name} status ${status}`

  return name
}

const classifyWithoutCause = (error: Error): string => {
  if (error instanceof ProblemError) return classifyProblem(error)
  if (error.name === 'AbortError' || error.name === 'TimeoutError') return error.name

  const code = String((error as NodeJS.ErrnoException).code)
  return systemCodes.has(code) || constantName.test(code) ? code : error.constructor.name
}

/**
 * Names an error and its causes by code or class. Messages are left out: they can quote secrets.
 */
export const classifyError = (error: unknown): string => {
  const kinds: string[] = []

  let current = error
  while (current instanceof Error && kinds.length <= maxCauses) {
    kinds.push(classifyWithoutCause(current))
    current = current instanceof AggregateError ? current.errors[0] : current.cause
  }

  return kinds.join(', caused by ') || typeof error
}
