import { structuredPatch } from 'diff'
import type { Difference, Edit, Effects } from '../../model/plan.js'
import { hidden, hideSecrets } from './hide-secrets.js'

/**
 * Two texts that differ in more lines have little in common, and the search for it takes quadratic
 * time.
 */
const maxEditLength = 2000

/** A terminal would obey control characters in a file. */
const printable = (line: string): string => line.replace(/[^\P{Cc}\t]/gu, '?')

/**
 * A unified diff without a header and without secrets. A secret that changes appears as a removed
 * and an added line.
 */
export const diffLines = (from: string, to: string): string[] => {
  const patch = structuredPatch('', '', from, to, undefined, undefined, {
    context: 2,
    maxEditLength,
  })
  if (!patch) return [`@@ more than ${maxEditLength} lines differ @@`]

  const [before, after] = [hideSecrets(from), hideSecrets(to)]
  const lines = patch.hunks.flatMap(({ oldStart, oldLines, newStart, newLines, lines }) => {
    let [left, right] = [oldStart - 1, newStart - 1]
    const shown = lines.map((line) => {
      if (line.startsWith('-')) return `-${before[left++]}`
      if (line.startsWith('+')) return `+${after[right++]}`
      if (!line.startsWith(' ')) return line

      // The lines above decide whether a line is secret, and they can differ between the versions.
      const [one = '', other = ''] = [before[left++], after[right++]]
      return ` ${one.includes(hidden) ? one : other}`
    })

    return [`@@ -${oldStart},${oldLines} +${newStart},${newLines} @@`, ...shown]
  })

  return lines.filter((line, i) => !line.endsWith(hidden) || line !== lines[i - 1]).map(printable)
}

/** The versions of a managed file or object as text. */
export interface Versions {
  /** As quorate last wrote it. Undefined if there is no record. */
  written?: string | undefined
  /** Undefined if it does not exist. */
  live?: string | undefined
  desired: string
}

export interface Comparison {
  /**
   * `keep`: the live version stays, because a person changed it and quorate has nothing new for it.
   */
  action: 'none' | 'keep' | 'write'
  /** The live version may be a person's, so it is set aside before it is replaced. */
  setAside: boolean
  difference?: Difference
  edit?: Edit
}

/**
 * Decides what happens to one file or object. A missing or empty one is damage, and is written
 * again. Without a record, an older version of quorate and a person cannot be distinguished: the
 * live version is replaced, but set aside. `field` expresses the edit in the cluster file.
 */
export const compare = (
  of: string,
  { written, live, desired }: Versions,
  { overwrite, field }: { overwrite?: boolean | undefined; field?: string | undefined } = {},
): Comparison => {
  if (live === desired) return { action: 'none', setAside: false }

  const write = (setAside: boolean): Comparison => ({
    action: 'write',
    setAside,
    difference: {
      of,
      action: live === undefined ? 'create' : 'update',
      lines: live === undefined ? [] : diffLines(live, desired),
    },
  })

  if (live === undefined || live.replaceAll('\0', '').trim() === '' || live === written) {
    return write(false)
  }
  if (written === undefined) return write(true)

  const kept = written === desired && !overwrite
  const edit = { of, lines: diffLines(written, live), ...(field ? { field } : {}), kept }
  return kept ? { action: 'keep', setAside: false, edit } : { ...write(true), edit }
}

/** What a step reports about its files or objects. */
export const effectsOf = (
  comparisons: readonly Pick<Comparison, 'difference' | 'edit'>[],
): Effects => {
  const differences = comparisons.flatMap(({ difference }) => difference ?? [])
  const edits = comparisons.flatMap(({ edit }) => edit ?? [])
  return {
    ...(differences.length > 0 ? { differences } : {}),
    ...(edits.length > 0 ? { edits } : {}),
  }
}
