import type { CheckResult } from '../model/check.js'

/** A symbol, so that the mark stays out of JSON output and journals. */
const ownRepair = Symbol('own repair')

/** Marks a failure whose cause the check has found itself. No diagnosis replaces its hint. */
export const withOwnRepair = (result: CheckResult): CheckResult =>
  Object.assign({ [ownRepair]: true }, result)

export const hasOwnRepair = (result: CheckResult): boolean => ownRepair in result
