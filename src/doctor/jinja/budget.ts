import { InputLimitError, limits } from '../limits.js'

/** Limits the steps of an evaluation, and with them the number of values that it can create. */
export class Budget {
  private remainingSteps: number = limits.templateSteps

  /** Throws InputLimitError. */
  spend(steps = 1): void {
    this.remainingSteps -= steps
    if (this.remainingSteps < 0) {
      throw new InputLimitError(`its templates need more than ${limits.templateSteps} steps`)
    }
  }
}

/** Throws InputLimitError if a string or a list of this length is too large. */
export const checkLength = (length: number): void => {
  if (length > limits.fileBytes) {
    throw new InputLimitError(`a template creates more than ${limits.fileBytes / 2 ** 20} MiB`)
  }
}
