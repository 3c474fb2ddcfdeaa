import { describeError } from '../base/reason.js'
import { describe } from './codes.js'
import { ProblemError } from './problem.js'

/** Describes any thrown value. Unlike `describeError`, it returns the full message of a problem. */
export const errorText = (error: unknown): string => {
  if (error instanceof AggregateError && error.errors.length > 0) return errorText(error.errors[0])
  return error instanceof ProblemError
    ? `${describe(error.problem).message} (${error.problem.code})`
    : describeError(error)
}
