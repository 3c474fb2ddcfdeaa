// The three-way comparison (last written, live, desired) that protects manual edits of files and
// objects. A `Difference` is what quorate will change, an `Edit` what somebody changed by hand.

import { structuredPatch } from 'diff'
import type { Difference, Edit, Effects } from '../../model/plan.js'
import { hideSecrets, secretPlaceholder } from './hide-secrets.js'

/** No diff is shown above this many changed lines, because diffing takes quadratic time. */
const maxEditLength = 2000

/** Replaces control characters, which a terminal would interpret. */
const toPrintable = (line: string): string => line.replace(/[^\P{Cc}\t]/gu, '?')

/**
 * Returns a unified diff without a header and without secrets. A secret that changes appears as a
 * removed and an added line.
 */
export const diffLines = (from: string, to: string): string[] => {
  const patch = structuredPatch('', '', from, to, undefined, undefined, {
    context: 2,
    maxEditLength,
  })
  if (!patch) return [`@@ more than ${maxEditLength} lines differ @@`]

  const oldRedacted = hideSecrets(from)
  const newRedacted = hideSecrets(to)

  const lines = patch.hunks.flatMap((hunk) => {
    let oldIndex = hunk.oldStart - 1
    let newIndex = hunk.newStart - 1

    const body = hunk.lines.map((line) => {
      if (line.startsWith('-')) return `-${oldRedacted[oldIndex++]}`
      if (line.startsWith('+')) return `+${newRedacted[newIndex++]}`
      if (!line.startsWith(' ')) return line

      // An unchanged line can be secret in only one version, because that depends on the lines
      // above it.
      const oldLine = oldRedacted[oldIndex++] ?? ''
      const newLine = newRedacted[newIndex++] ?? ''
      return ` ${oldLine.includes(secretPlaceholder) ? oldLine : newLine}`
    })

    return [`@@ -${hunk.oldStart},${hunk.oldLines} +${hunk.newStart},${hunk.newLines} @@`, ...body]
  })

  const repeatsHiddenLine = (line: string, i: number): boolean =>
    line.endsWith(secretPlaceholder) && line === lines[i - 1]

  return lines.filter((line, i) => !repeatsHiddenLine(line, i)).map(toPrintable)
}

/** The versions of a managed file or object as text. */
export interface ContentVersions {
  /** As quorate last wrote it. Undefined if there is no record. */
  written?: string | undefined
  /** As it is now. Undefined if the file or object does not exist. */
  live?: string | undefined
  desired: string
}

export interface Comparison {
  /**
   * With `keep`, a manual edit stays because the desired version has not changed since the last
   * write.
   */
  action: 'none' | 'keep' | 'write'
  /**
   * Whether to save a copy of the live version before replacing it, since it may contain manual
   * edits.
   */
  setAside: boolean
  difference?: Difference
  edit?: Edit
}

/**
 * Decides what happens to one file or object, by a three-way comparison of its last written, live
 * and desired versions.
 *
 * A missing or empty live version counts as damage and is written again. Without a record, a manual
 * edit cannot be told from the output of an older quorate, so the live version is set aside and
 * replaced. `field` is the cluster file field with which the user could make the same edit.
 */
export const compareThreeWay = (
  subject: string,
  { written, live, desired }: ContentVersions,
  { overwrite, field }: { overwrite?: boolean | undefined; field?: string | undefined } = {},
): Comparison => {
  if (live === desired) return { action: 'none', setAside: false }

  const isDamaged = live === undefined || live.replaceAll('\0', '').trim() === ''
  const planWrite = ({ setAside }: { setAside: boolean }): Comparison => ({
    action: 'write',
    setAside,
    difference: {
      of: subject,
      action: live === undefined ? 'create' : 'update',
      lines: live === undefined ? [] : diffLines(live, desired),
      ...(isDamaged && written?.trim() ? { isRepair: true } : {}),
    },
  })

  if (isDamaged || live === written) return planWrite({ setAside: false })
  if (written === undefined) return planWrite({ setAside: true })

  const kept = written === desired && !overwrite
  const edit = { of: subject, lines: diffLines(written, live), ...(field ? { field } : {}), kept }
  if (kept) return { action: 'keep', setAside: false, edit }

  return { ...planWrite({ setAside: true }), edit }
}

/** Collects the differences and edits that a step reports for its files or objects. */
export const collectEffects = (
  comparisons: readonly Pick<Comparison, 'difference' | 'edit'>[],
): Effects => {
  const differences = comparisons.flatMap(({ difference }) => difference ?? [])
  const edits = comparisons.flatMap(({ edit }) => edit ?? [])

  return {
    ...(differences.length > 0 ? { differences } : {}),
    ...(edits.length > 0 ? { edits } : {}),
  }
}
