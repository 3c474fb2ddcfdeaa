// A correction is the fix shown with a finding: configuration lines under headings such as "#
// Replace line 12:". This file builds corrections, and parses them back into edits for a patch.

import type { Position } from './finding.js'

/** A line that a correction refers to. */
export interface Located {
  at: Position
}

export const toLocated = ({ file, line }: { file: { path: string }; line: number }): Located => ({
  at: { file: file.path, line },
})

/**
 * Returns builders for the lines of a correction. A line outside the finding's own file is named
 * together with its file.
 */
export const createEdits = ({ at: findingPosition }: Located) => {
  const describeLine = ({ at }: Located): string =>
    at.file === findingPosition.file ? `line ${at.line}` : `line ${at.line} of ${at.file}`

  return {
    addAfter: (target: Located, ...lines: string[]): string[] => [
      `# Add after ${describeLine(target)}:`,
      ...lines,
    ],
    addBefore: (target: Located, ...lines: string[]): string[] => [
      `# Add before ${describeLine(target)}:`,
      ...lines,
    ],
    replace: (target: Located, ...lines: string[]): string[] => [
      `# Replace ${describeLine(target)}:`,
      ...lines,
    ],
    remove: (target: Located): string[] => [`# Remove ${describeLine(target)}.`],
    /** Two word removals on the same line can be combined, whereas two replacements conflict. */
    removeWords: (target: Located, words: readonly string[]): string[] => [
      `# Remove from ${describeLine(target)}: ${words.join(', ')}`,
    ],
  }
}

/** Splits a correction into parts, each with a comment and the lines that follow it. */
export const splitAtComments = (correction: readonly string[]): string[][] => {
  const parts: string[][] = []
  for (const line of correction) {
    if (line.startsWith('#') || parts.length === 0) parts.push([])
    parts.at(-1)?.push(line)
  }

  return parts
}

/** Merges all additions after the same line under a single heading. */
export const joinAdditions = (correction: readonly string[]): string[] => {
  const steps: string[][] = []
  let step: string[] | undefined
  for (const line of correction) {
    const existingStep = line.startsWith('# Add after ')
      ? steps.find(([heading]) => heading === line)
      : undefined
    if (existingStep) {
      step = existingStep
    } else if (step && !line.startsWith('#')) {
      step.push(line)
    } else {
      step = [line]
      steps.push(step)
    }
  }

  return steps.flat()
}

/** Opens a correction whose safety depends on a condition that the files do not show. */
export const confirmFirst = (command: string, outcome: string, otherwise: string): string =>
  `# First confirm that \`${command}\` ${outcome}. Otherwise ${otherwise}.`

/** Begins a correction that would override a value from a file that doctor was not given. */
export const confirmNotInherited = (command: string): string =>
  confirmFirst(command, 'shows no better value that applies here', 'keep that value')

/** One edit of a correction. With `Remove from`, `lines` has the words. */
export interface CorrectionStep extends Located {
  verb: 'Add after' | 'Add before' | 'Replace' | 'Remove' | 'Remove from'
  lines: string[]
}

const headingPattern =
  /^# (Add after|Add before|Replace|Remove|Remove from) line (\d+)(?: of (.+?))?(?:[:.]|: (.+))$/

const placeholderPattern = /\b(ADDRESS|ENDPOINT|FOLDER|NAME|NUMBER|PATH|PORT)\d?\b/

/**
 * Parses a correction built with `createEdits` back into edits, so that a patch contains exactly
 * what the user reads. `isAutomatic` is false if the correction also contains a test, advice, a
 * command, or a placeholder for the user to fill in.
 */
export const parseCorrection = (
  correction: readonly string[],
  file: string,
): { steps: CorrectionStep[]; isAutomatic: boolean } => {
  const steps: CorrectionStep[] = []
  let currentStep: CorrectionStep | undefined
  let isAutomatic = true

  for (const text of correction) {
    const [, verb, line, stepFile = file, words] = headingPattern.exec(text) ?? []
    if (verb) {
      currentStep = {
        verb: verb as CorrectionStep['verb'],
        at: { file: stepFile, line: Number(line) },
        lines: words?.split(', ') ?? [],
      }

      steps.push(currentStep)
    } else if (currentStep && !currentStep.verb.startsWith('Remove') && !text.startsWith('#')) {
      currentStep.lines.push(text)
      isAutomatic &&= !placeholderPattern.test(text)
    } else {
      currentStep = undefined
      isAutomatic = false
    }
  }

  return { steps, isAutomatic: isAutomatic && steps.length > 0 }
}
