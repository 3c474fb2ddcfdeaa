import { type CorrectionStep, parseCorrection } from '../../src/doctor/correction.js'
import { applyCorrectionSteps, contradicts } from '../../src/doctor/patch/apply.js'

/**
 * Applies doctor's corrections as a user would after passing their tests. If two change the same
 * line, the first wins.
 */
export const withCorrections = (text: string, ...corrections: (readonly string[])[]): string => {
  const acceptedSteps: CorrectionStep[] = []
  for (const correction of corrections) {
    const { steps } = parseCorrection(correction, '')
    if (!steps.some((step) => acceptedSteps.some((other) => contradicts(step, other)))) {
      acceptedSteps.push(...steps)
    }
  }

  return applyCorrectionSteps(text, acceptedSteps)
}
