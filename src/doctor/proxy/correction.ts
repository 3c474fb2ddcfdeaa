import type { Position } from '../finding.js'

/** A line that a correction refers to. */
export interface Located {
  at: Position
}

/** Builds the lines of a correction. Lines of another file than that of the finding are named with their file. */
export const editsOf = ({ at: home }: Located) => {
  const name = ({ at }: Located): string => (at.file === home.file ? `line ${at.line}` : `line ${at.line} of ${at.file}`)
  return {
    addAfter: (where: Located, ...lines: string[]): string[] => [`# Add after ${name(where)}:`, ...lines],
    replace: (where: Located, ...lines: string[]): string[] => [`# Replace ${name(where)}:`, ...lines],
    remove: (where: Located): string[] => [`# Remove ${name(where)}.`],
    /** Unlike two replacements of a line, two of these do not undo each other. */
    removeWords: (where: Located, words: readonly string[]): string[] => [`# Remove from ${name(where)}: ${words.join(', ')}`],
  }
}

/** Lists all that is added after one line under one heading. */
export const joinAdditions = (correction: readonly string[]): string[] => {
  const steps: string[][] = []
  let step: string[] | undefined
  for (const line of correction) {
    const earlier = line.startsWith('# Add after ') ? steps.find(([heading]) => heading === line) : undefined
    if (earlier) step = earlier
    else if (step && !line.startsWith('#')) step.push(line)
    else {
      step = [line]
      steps.push(step)
    }
  }
  return steps.flat()
}
