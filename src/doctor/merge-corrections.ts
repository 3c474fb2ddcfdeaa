// Merges the corrections of one file into one block, in the order of its lines.

import { type CorrectionStep, parseCorrection } from './correction.js'
import type { Finding } from './finding.js'
import { contradicts } from './patch/apply.js'

/** A test that comes before the edits of a correction. */
const isConfirmation = (line: string): boolean => line.startsWith('# First confirm')

const isSameStep = (a: CorrectionStep, b: CorrectionStep): boolean =>
  JSON.stringify(a) === JSON.stringify(b)

const renderSteps = (steps: readonly CorrectionStep[]): string[] => {
  const merged = new Map<string, CorrectionStep>()
  for (const step of steps.toSorted((a, b) => a.at.line - b.at.line)) {
    const key = `${step.verb} ${step.at.line}`
    merged.set(key, { ...step, lines: [...(merged.get(key)?.lines ?? []), ...step.lines] })
  }

  return [...merged.values()].flatMap(({ verb, at, lines }) => {
    const heading = `# ${verb} line ${at.line}`
    if (verb === 'Remove') return `${heading}.`

    return verb === 'Remove from' ? `${heading}: ${lines.join(', ')}` : [`${heading}:`, ...lines]
  })
}

/**
 * Returns paragraphs. The first has the tests and then the edits of all plain corrections. One with
 * advice, a placeholder, a doubt or a conflicting edit keeps a paragraph of its own.
 */
export const mergeCorrections = (findings: readonly Finding[]): string[][] => {
  const confirmations = new Set<string>()
  const mergedSteps: CorrectionStep[] = []
  const separate = new Map<string, string[]>()

  for (const { rule, host, correction, doubt } of findings) {
    const edits = correction.filter((line) => !isConfirmation(line))
    const { steps, isAutomatic } = parseCorrection(edits, '')
    const fits = steps.every(
      (step) => step.at.file === '' && !mergedSteps.some((other) => contradicts(step, other)),
    )

    if (isAutomatic && fits && !doubt) {
      for (const line of correction.filter(isConfirmation)) confirmations.add(line)
      mergedSteps.push(
        ...steps.filter((step) => !mergedSteps.some((other) => isSameStep(step, other))),
      )
    } else if (correction.length > 0) {
      const others = findings.filter((other) => other.correction.join() !== correction.join())
      const differsByHost = others.some((other) => other.rule === rule && other.host !== host)
      const title =
        others.length > 0 ? [`# For ${rule}${differsByHost && host ? ` on ${host}` : ''}:`] : []
      separate.set(correction.join('\n'), [...title, ...correction])
    }
  }

  const merged = [...confirmations, ...renderSteps(mergedSteps)]
  return [merged, ...separate.values()].filter((paragraph) => paragraph.length > 0)
}
