// Renders the output of `quorate doctor`: each finding (a misconfiguration, with its effect and
// fix), what goes down with a node or zone, the inputs that could not be inspected, and a summary.

import type { Diagnosis } from '../../doctor/diagnose.js'
import type { Finding } from '../../doctor/finding.js'
import type { Patch } from '../../doctor/patch/patch.js'
import { formatSourceName } from '../../doctor/site.js'
import { plural } from '../../drill/report/format.js'
import { shellQuote } from '../../machine/process.js'
import { wrapLines } from '../help.js'
import { type Palette, truncateTo } from '../style.js'
import { formatImpactVerdict, renderImpact } from './impact.js'

const formatLocation = ({ host, at }: Pick<Finding, 'host' | 'at'>): string =>
  at ? `${formatSourceName({ host, path: at.file })}:${at.line}` : (host ?? '')

/** Findings that differ only in their location, as on hosts with the same file, are shown once. */
const groupFindings = (findings: readonly Finding[]): Finding[][] => {
  const groups = new Map<string, Finding[]>()
  for (const finding of findings) {
    const key = JSON.stringify([
      finding.rule,
      finding.severity,
      finding.source,
      finding.message,
      finding.consequence,
      finding.doubt,
      finding.correction,
    ])

    const group = groups.get(key) ?? []
    groups.set(key, group)
    group.push(finding)
  }

  return [...groups.values()]
}

/**
 * Replaces the spaces in quoted commands with NUL, so that wrapping keeps each command on one line
 * for copying.
 */
const protectCommands = (text: string): string =>
  text.replace(/`[^`]*`/g, (command) => command.replaceAll(' ', '\0'))

const renderFinding = (group: readonly Finding[], palette: Palette, columns: number): string[] => {
  const [first] = group
  if (!first) return []

  const { severity, rule, at, source, message, consequence, doubt, correction } = first
  const withLabel = (label: string, lines: readonly string[]): string[] =>
    lines.map((line, i) => `  ${palette.dim((i === 0 ? label : '').padEnd(9))}${line}`)

  // The indent and the label take 11 columns.
  const wrapText = (text: string): string[] => wrapLines(text, Math.max(30, columns - 11))
  const commonIndent = correction.reduce(
    (minimum, line) => Math.min(minimum, Math.max(0, line.search(/\S/))),
    80,
  )

  // Wrap the comments in a fix. Configuration lines only lose their common indent.
  const correctionLines = correction.flatMap((line) =>
    /^\s*# /.test(line)
      ? wrapLines(protectCommands(line.trim().slice(2)), Math.max(30, columns - 13)).map(
          (part) => `# ${part.replaceAll('\0', ' ')}`,
        )
      : palette.green(line.slice(commonIndent)),
  )

  return [
    `${palette.bold(severity === 'error' ? palette.red(severity) : palette.yellow(severity))} ${palette.bold(rule)}`,
    ...withLabel('where', group.map(formatLocation).filter(Boolean).map(palette.cyan)),
    ...withLabel('', source ? [`${palette.dim(`${at?.line} |`)} ${truncateTo(source, 240)}`] : []),
    ...withLabel('mistake', wrapText(message)),
    ...withLabel('effect', wrapText(consequence).map(palette.bold)),
    ...withLabel('doubt', doubt ? wrapText(doubt) : []),
    ...withLabel('fix', correctionLines),
    '',
  ]
}

const maxUnexamined = 20

/** Lists the inputs that were inspected only in part (`isPartial`), or else not at all. */
const renderUnexamined = (
  diagnosis: Diagnosis,
  isPartial: boolean,
  palette: Palette,
  showAll: boolean,
): string[] => {
  const unexamined = diagnosis.unexamined.filter((item) => (item.isPartial === true) === isPartial)
  if (unexamined.length === 0) return []

  const visibleItems = showAll ? unexamined : unexamined.slice(0, maxUnexamined)
  const hiddenCount = unexamined.length - visibleItems.length
  return [
    palette.bold(isPartial ? 'Examined only in part' : 'Not examined'),
    ...visibleItems.map(({ what, reason }) => `  ${what}: ${palette.dim(reason)}`),
    ...(hiddenCount > 0 ? [`  and ${hiddenCount} more, which --verbose lists`] : []),
    '',
  ]
}

const renderSummary = (
  { findings, silenced, examined, unexamined, unrelated, isLive, impact }: Diagnosis,
  palette: Palette,
  columns: number,
): string[] => {
  if (!isLive && examined.length + findings.length + silenced.length === 0) return []

  const errorCount = findings.filter(({ severity }) => severity === 'error').length
  const hostCount = new Set(examined.flatMap(({ host }) => host ?? [])).size
  const components = [...new Set(examined.flatMap((item) => item.programs))].join(', ')
  const verdict =
    findings.length === 0
      ? 'No findings'
      : `${plural(errorCount, 'error')}, ${plural(findings.length - errorCount, 'warning')}`
  const scope =
    examined.length > 0
      ? ` in ${plural(examined.length, 'file')}${hostCount > 1 ? ` of ${hostCount} hosts` : ''} (${components})`
      : ''

  const partialCount = unexamined.filter(({ isPartial }) => isPartial).length
  const remarks = [
    ...(partialCount > 0 ? [`${partialCount} more examined only in part`] : []),
    ...(silenced.length > 0 ? [`${silenced.length} silenced`] : []),
    ...(unrelated ? [plural(unrelated, 'unrelated file')] : []),
  ]

  const sentences = [
    `${[verdict + scope, ...remarks].join('; ')}.`,
    ...(impact ? [formatImpactVerdict(impact)] : []),
  ]

  return [
    ...sentences.flatMap((sentence) => wrapLines(sentence, columns)).map(palette.bold),
    ...(findings[0] ? [`${palette.dim('more:')} quorate explain ${findings[0].rule}`] : []),
  ]
}

/** Renders the result of `quorate doctor`. With `showAll`, no list is truncated. */
export const renderDiagnosis = (
  diagnosis: Diagnosis,
  palette: Palette,
  columns: number,
  showAll: boolean,
): string =>
  [
    ...renderUnexamined(diagnosis, true, palette, showAll),
    ...groupFindings(diagnosis.findings).flatMap((group) => renderFinding(group, palette, columns)),
    ...(diagnosis.impact ? renderImpact(diagnosis.impact, palette, columns, showAll) : []),
    ...renderUnexamined(diagnosis, false, palette, showAll),
    ...renderSummary(diagnosis, palette, columns),
  ]
    .map((line) => `${line}\n`)
    .join('')

/** Renders the notes that `quorate doctor --diff` prints to stderr beside its patch. */
export const renderPatchNotes = (
  { unexamined }: Diagnosis,
  { text, folder: directory, left: omitted }: Patch,
): string =>
  [
    ...(omitted.length > 0
      ? ['Not in the patch; quorate doctor shows these corrections without --diff:']
      : []),
    ...omitted.map(
      ({ rule, reason, ...location }) =>
        `  ${[formatLocation(location), rule].filter(Boolean).join(' ')}: ${reason}`,
    ),
    ...(unexamined.length > 0
      ? [
          `quorate doctor also names ${plural(unexamined.length, 'place')} that it has not examined.`,
        ]
      : []),
    text
      ? `Save the patch and read it, then: patch -p1 -d ${shellQuote(directory)} < FILE`
      : 'The patch is empty.',
  ]
    .map((line) => `${line}\n`)
    .join('')
