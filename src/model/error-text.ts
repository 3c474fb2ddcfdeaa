import { describeError } from '../base/reason.js'
import { describe } from './codes.js'
import { ProblemError } from './problem.js'

/**
 * Any thrown value in one phrase. Unlike `describeError`, it has the whole message of a problem.
 */
export const errorText = (error: unknown): string => {
  if (error instanceof AggregateError && error.errors.length > 0) return errorText(error.errors[0])
  return error instanceof ProblemError
    ? `${describe(error.problem).message} (${error.problem.code})`
    : describeError(error)
}
