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
  }
}
