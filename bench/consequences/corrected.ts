import { type Step, stepsOf } from '../../src/doctor/correction.js'
import { applied, contradicts } from '../../src/doctor/patch/apply.js'

/**
 * Follows corrections of doctor as a user would who has passed their tests. Of two that change one
 * line, the first counts.
 */
export const corrected = (text: string, ...corrections: (readonly string[])[]): string => {
  const all: Step[] = []
  for (const correction of corrections) {
    const { steps } = stepsOf(correction, '')
    if (!steps.some((step) => all.some((other) => contradicts(step, other)))) all.push(...steps)
  }

  return applied(text, all)
}
