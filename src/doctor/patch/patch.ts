// Turns the corrections of doctor's findings into a unified diff. It changes no files.

import { realpathSync } from 'node:fs'
import { dirname, relative, resolve } from 'node:path'
import { structuredPatch } from 'diff'
import { escapeUnprintable } from '../../base/printable.js'
import type { SourceFile } from '../analyzer.js'
import { byteOrderMark } from '../byte-order-marks.js'
import { type CorrectionStep, parseCorrection } from '../correction.js'
import type { Analysis, EvaluatedMistake } from '../diagnose.js'
import type { Finding } from '../finding.js'
import { getSourceLines } from '../formats/setting.js'
import { isInsideAny } from '../infer-hosts.js'
import type { Redaction } from '../secrets.js'
import { applyCorrectionSteps, contradicts } from './apply.js'

type OmittedCorrection = Pick<Finding, 'rule' | 'at'> & { reason: string }

export interface Patch {
  /** A unified diff. Empty if no correction qualifies. */
  text: string
  /** The directory in which to run `patch -p1`. */
  folder: string
  /** The findings whose corrections were left out. `reason` is a phrase. */
  left: OmittedCorrection[]
}

/** A file on the disk with the steps for it. */
interface PatchTarget {
  /** The byte order mark, if the file has one. */
  mark: string
  text: string
  lines: readonly string[]
  steps: CorrectionStep[]
}

const contextLines = 2

/** Why lines cannot be printed as they are. */
const findReasonToHide = (lines: readonly string[], redaction: Redaction): string | undefined => {
  if (lines.some((line) => redaction.line(line) !== line)) return 'its hunk would show a password'
  return lines.some((line) => /[^\P{Cc}\t]|\uFFFD/u.test(line))
    ? 'its hunk has control characters, or text that is not UTF-8'
    : undefined
}

const findReasonToOmit = (
  step: CorrectionStep,
  file: SourceFile,
  target: PatchTarget,
  redaction: Redaction,
): string | undefined => {
  const { line } = step.at
  const isAsWritten =
    !file.origin || getSourceLines(file)[line - 1]?.trim() === target.lines[line - 1]?.trim()
  const isChanged =
    file.origin?.conditional?.has(line) || (!isAsWritten && !step.verb.startsWith('Add'))

  // The corrections of a file with `sourceLines` are already restated for its template.
  if (isChanged && !file.origin?.sourceLines) {
    return 'a template or a shell changes its line'
  }
  if (target.steps.some((other) => contradicts(step, other))) {
    return 'another correction changes the same line; run doctor again afterwards'
  }

  return findReasonToHide(
    [
      ...target.lines.slice(Math.max(0, line - 1 - contextLines), line + contextLines),
      ...step.lines,
    ],
    redaction,
  )
}

/** Quotes a name with special characters the way git does, which `patch` also understands. */
const quoteFileName = (name: string): string => {
  if (/^[\w./+@,=-]+$/.test(name)) return name

  const toOctal = (byte: string): string => `\\${byte.charCodeAt(0).toString(8).padStart(3, '0')}`
  const bytes = Buffer.from(name).toString('latin1')
  return `"${bytes.replace(/[^ -~]|["\\]/g, toOctal)}"`
}

const renderDiff = (name: string, { mark, text, steps }: PatchTarget): string[] => {
  const corrected = applyCorrectionSteps(text, steps)
  const { hunks } = structuredPatch('', '', mark + text, mark + corrected, '', '', {
    context: contextLines,
  })
  const lines = hunks.flatMap((hunk) => [
    `@@ -${hunk.oldStart},${hunk.oldLines} +${hunk.newStart},${hunk.newLines} @@`,
    ...hunk.lines,
  ])

  return hunks.length === 0
    ? []
    : [`--- ${quoteFileName(`a/${name}`)}`, `+++ ${quoteFileName(`b/${name}`)}`, ...lines]
}

/**
 * Builds one patch from the corrections that need no test or decision by the user. Each correction
 * is included completely or not at all.
 */
export const buildCorrectionPatch = (
  { mistakes, hide: redaction, markedPaths }: Analysis,
  cwd: string,
): Patch => {
  const targets = new Map<string, PatchTarget>()

  const getTarget = ({ origin, ...file }: SourceFile): PatchTarget | undefined => {
    const { path, text } = origin ?? file
    // Use the real path, because `patch` does not follow links. A pipe has none, so it is skipped.
    const realPath = /^\/(dev|proc)\//.test(path) ? undefined : realpathSync(resolve(cwd, path))
    if (realPath && !targets.has(realPath)) {
      const mark = markedPaths.includes(path) ? byteOrderMark : ''
      targets.set(realPath, { mark, text, lines: getSourceLines({ path, text }), steps: [] })
    }

    return realPath ? targets.get(realPath) : undefined
  }

  /** Adds a correction to the patch, or returns the reason for leaving it out. */
  const addCorrection = ({
    mistake: { at, correction, doubt },
    findFile,
  }: EvaluatedMistake): string | undefined => {
    const { steps, isAutomatic } = parseCorrection(correction, at?.file ?? '')
    if (correction[0]?.startsWith('# First')) return 'it begins with a test'
    if (!isAutomatic || doubt) return 'it needs your decision'

    const pendingSteps: [CorrectionStep, PatchTarget][] = []
    for (const {
      at: { file: path, line },
      ...edit
    } of steps) {
      const file = findFile(path)
      const step = { ...edit, at: { file: file?.origin?.path ?? path, line } }
      const target = file && getTarget(file)
      const reason =
        file && target
          ? findReasonToOmit(step, file, target, redaction)
          : 'its file is not on the disk'
      if (reason || !target) return reason

      pendingSteps.push([step, target])
    }

    for (const [step, target] of pendingSteps) target.steps.push(step)
    return undefined
  }

  const omitted = new Map<string, OmittedCorrection>()
  for (const entry of mistakes) {
    if (entry.isSilenced) continue

    const reason = addCorrection(entry)
    const { rule, at } = entry.finding
    if (reason) omitted.set(JSON.stringify([rule, at]), { rule, at, reason })
  }

  const changedTargets = [...targets].filter(([, { steps }]) => steps.length > 0)
  let directory = realpathSync(cwd)

  while (!changedTargets.every(([path]) => isInsideAny(path, [directory]))) {
    directory = dirname(directory)
  }
  const lines = changedTargets.flatMap(([path, target]) =>
    renderDiff(relative(directory, path), target),
  )

  // Redact again: the diff may align identical lines differently from the steps, and then show
  // context lines that were not checked.
  const text = lines
    .map((line) => `${/^(---|\+\+\+) /.test(line) ? line : redaction.line(line)}\n`)
    .join('')
  return { text, folder: escapeUnprintable(directory), left: [...omitted.values()] }
}
