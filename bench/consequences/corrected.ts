import { type CorrectionStep, parseCorrection } from '../../src/doctor/correction.js'
import { applyCorrectionSteps, contradicts } from '../../src/doctor/patch/apply.js'

/**
 * Follows corrections of doctor as a user would who has passed their tests. Of two that change one
 * line, the first counts.
 */
export const corrected = (text: string, ...corrections: (readonly string[])[]): string => {
  const all: CorrectionStep[] = []
  for (const correction of corrections) {
    const { steps } = parseCorrection(correction, '')
    if (!steps.some((step) => all.some((other) => contradicts(step, other)))) all.push(...steps)
  }

  return applyCorrectionSteps(text, all)
}
