import type { Position } from './finding.js'

/** A line that a correction refers to. */
export interface Located {
  at: Position
}

/**
 * Builds the lines of a correction. Lines of another file than that of the finding are named with
 * their file.
 */
export const editsOf = ({ at: home }: Located) => {
  const name = ({ at }: Located): string =>
    at.file === home.file ? `line ${at.line}` : `line ${at.line} of ${at.file}`

  return {
    addAfter: (where: Located, ...lines: string[]): string[] => [
      `# Add after ${name(where)}:`,
      ...lines,
    ],
    addBefore: (where: Located, ...lines: string[]): string[] => [
      `# Add before ${name(where)}:`,
      ...lines,
    ],
    replace: (where: Located, ...lines: string[]): string[] => [
      `# Replace ${name(where)}:`,
      ...lines,
    ],
    remove: (where: Located): string[] => [`# Remove ${name(where)}.`],
    /** Unlike two replacements of a line, two of these do not undo each other. */
    removeWords: (where: Located, words: readonly string[]): string[] => [
      `# Remove from ${name(where)}: ${words.join(', ')}`,
    ],
  }
}

/** Lists all that is added after one line under one heading. */
export const joinAdditions = (correction: readonly string[]): string[] => {
  const steps: string[][] = []
  let step: string[] | undefined
  for (const line of correction) {
    const earlier = line.startsWith('# Add after ')
      ? steps.find(([heading]) => heading === line)
      : undefined
    if (earlier) {
      step = earlier
    } else if (step && !line.startsWith('#')) {
      step.push(line)
    } else {
      step = [line]
      steps.push(step)
    }
  }

  return steps.flat()
}

/** Begins a correction that is safe only if something holds that the files do not show. */
export const firstConfirm = (command: string, outcome: string, otherwise: string): string =>
  `# First confirm that \`${command}\` ${outcome}. Otherwise ${otherwise}.`

/** Begins a correction that would override a value from a file that doctor was not given. */
export const confirmNotInherited = (command: string): string =>
  firstConfirm(command, 'shows no better value that applies here', 'keep that value')

/** One edit of a correction. With `Remove from`, `lines` has the words. */
export interface Step extends Located {
  verb: 'Add after' | 'Add before' | 'Replace' | 'Remove' | 'Remove from'
  lines: string[]
}

const heading =
  /^# (Add after|Add before|Replace|Remove|Remove from) line (\d+)(?: of (.+?))?(?:[:.]|: (.+))$/

const gap = /\b(ADDRESS|ENDPOINT|FOLDER|NAME|NUMBER|PATH|PORT)\d?\b/

/**
 * Reads the edits of `editsOf` from a correction for a file, so that a patch has exactly what the
 * user reads. `isAll` is false if it also has a test, advice, a command, or a word for the user to
 * replace.
 */
export const stepsOf = (
  correction: readonly string[],
  file: string,
): { steps: Step[]; isAll: boolean } => {
  const steps: Step[] = []
  let [open, isAll] = [undefined as Step | undefined, true]
  for (const text of correction) {
    const [, verb, line, other = file, words] = heading.exec(text) ?? []
    if (verb) {
      open = {
        verb: verb as Step['verb'],
        at: { file: other, line: Number(line) },
        lines: words?.split(', ') ?? [],
      }

      steps.push(open)
    } else if (open && !open.verb.startsWith('Remove') && !text.startsWith('#')) {
      open.lines.push(text)
      isAll &&= !gap.test(text)
    } else {
      ;[open, isAll] = [undefined, false]
    }
  }

  return { steps, isAll: isAll && steps.length > 0 }
}
