import { describeError } from '../base/describe-error.js'
import { getProblemTexts } from './codes.js'
import { ProblemError } from './problem.js'

/** Describes any thrown value. Unlike `describeError`, it returns the full message of a problem. */
export const describeErrorInFull = (error: unknown): string => {
  if (error instanceof AggregateError && error.errors.length > 0) {
    return describeErrorInFull(error.errors[0])
  }
  return error instanceof ProblemError
    ? `${getProblemTexts(error.problem).message} (${error.problem.code})`
    : describeError(error)
}
