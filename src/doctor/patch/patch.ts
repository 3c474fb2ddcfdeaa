import { realpathSync } from 'node:fs'
import { dirname, relative, resolve } from 'node:path'
import { structuredPatch } from 'diff'
import { type Step, stepsOf } from '../correction.js'
import type { Evaluated, Examination } from '../examine.js'
import type { Finding } from '../finding.js'
import { linesOf } from '../formats/setting.js'
import { isInsideAny } from '../hosts-of-paths.js'
import { printable } from '../printable.js'
import type { SourceFile } from '../program.js'
import type { Redaction } from '../secrets.js'
import { applied, contradicts } from './apply.js'

export interface Patch {
  /** A unified diff. Empty if no correction qualifies. */
  text: string
  /** Where `patch -p1` applies it. */
  folder: string
  /** The findings whose corrections it lacks. `reason` is a phrase. */
  left: (Pick<Finding, 'rule' | 'at'> & { reason: string })[]
}

/** A file on the disk with the steps for it. */
interface Target {
  text: string
  lines: readonly string[]
  steps: Step[]
}

const context = 2

/** Why lines cannot be printed as they are. */
const whyHidden = (lines: readonly string[], hide: Redaction): string | undefined => {
  if (lines.some((line) => hide.line(line) !== line)) return 'its hunk would show a password'
  return lines.some((line) => /[^\P{Cc}\t]|\uFFFD/u.test(line))
    ? 'its hunk has control characters, or text that is not UTF-8'
    : undefined
}

const whyLeft = (
  step: Step,
  file: SourceFile,
  target: Target,
  hide: Redaction,
): string | undefined => {
  const { line } = step.at
  const isAsWritten =
    !file.origin || linesOf(file)[line - 1]?.trim() === target.lines[line - 1]?.trim()
  if (file.origin?.conditional?.has(line) || (!isAsWritten && !step.verb.startsWith('Add'))) {
    return 'a template or a shell changes its line'
  }
  if (target.steps.some((other) => contradicts(step, other))) {
    return 'another correction changes the same line; run doctor again afterwards'
  }

  return whyHidden(
    [...target.lines.slice(Math.max(0, line - 1 - context), line + context), ...step.lines],
    hide,
  )
}

/** As git writes a name with special characters, which patch also reads. */
const quoted = (name: string): string =>
  /^[\w./+@,=-]+$/.test(name)
    ? name
    : `"${Buffer.from(name)
        .toString('latin1')
        .replace(
          /[^ -~]|["\\]/g,
          (byte) => `\\${byte.charCodeAt(0).toString(8).padStart(3, '0')}`,
        )}"`

const diffOf = (name: string, { text, steps }: Target): string[] => {
  const { hunks } = structuredPatch('', '', text, applied(text, steps), '', '', { context })
  const lines = hunks.flatMap((hunk) => [
    `@@ -${hunk.oldStart},${hunk.oldLines} +${hunk.newStart},${hunk.newLines} @@`,
    ...hunk.lines,
  ])

  return hunks.length === 0
    ? []
    : [`--- ${quoted(`a/${name}`)}`, `+++ ${quoted(`b/${name}`)}`, ...lines]
}

/**
 * One patch with the corrections that need no test and no decision. A correction is in it whole, or
 * not at all.
 */
export const patchOf = ({ judged, fileAt, hide }: Examination, cwd: string): Patch => {
  const targets = new Map<string, Target>()

  const targetOf = ({ origin, ...file }: SourceFile): Target | undefined => {
    const { path, text } = origin ?? file
    // patch does not follow a link. A pipe has no real path.
    const real = /^\/(dev|proc)\//.test(path) ? undefined : realpathSync(resolve(cwd, path))
    if (real && !targets.has(real)) {
      targets.set(real, { text, lines: linesOf({ path, text }), steps: [] })
    }

    return real ? targets.get(real) : undefined
  }

  /** Returns why it is left out. */
  const add = ({ mistake: { host, at, correction, doubt } }: Evaluated): string | undefined => {
    const { steps, isAll } = stepsOf(correction, at?.file ?? '')
    if (correction[0]?.startsWith('# First')) return 'it begins with a test'
    if (!isAll || doubt) return 'it needs your decision'

    const placed: [Step, Target][] = []
    for (const step of steps) {
      const file = fileAt(host, step.at.file)
      const target = file && targetOf(file)
      const reason =
        file && target ? whyLeft(step, file, target, hide) : 'its file is not on the disk'
      if (reason || !target) return reason

      placed.push([step, target])
    }

    for (const [step, target] of placed) target.steps.push(step)
    return undefined
  }

  const left = judged.flatMap((one) => {
    const reason = one.isSilenced ? undefined : add(one)
    return reason ? { rule: one.finding.rule, at: one.finding.at, reason } : []
  })
  const changed = [...targets].filter(([, { steps }]) => steps.length > 0)
  let directory = realpathSync(cwd)

  while (!changed.every(([path]) => isInsideAny(path, [directory]))) directory = dirname(directory)
  const lines = changed.flatMap(([path, target]) => diffOf(relative(directory, path), target))

  // The diff can align equal lines in another way than the steps do, and then shows other lines
  // around them.
  const text = lines
    .map((line) => `${/^(---|\+\+\+) /.test(line) ? line : hide.line(line)}\n`)
    .join('')
  return { text, folder: printable(directory), left }
}
