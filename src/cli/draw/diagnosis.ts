import type { Diagnosis } from '../../doctor/examine.js'
import type { Finding } from '../../doctor/finding.js'
import type { Patch } from '../../doctor/patch/patch.js'
import { nameOf } from '../../doctor/site.js'
import { plural } from '../../drill/report/format.js'
import { shellQuote } from '../../machine/process.js'
import { wrap } from '../help.js'
import { cutTo, type Palette } from '../style.js'

const placeText = ({ host, at }: Pick<Finding, 'host' | 'at'>): string =>
  at ? `${nameOf({ host, path: at.file })}:${at.line}` : (host ?? '')

/** Findings that differ only in their place, as on hosts with the same file, are shown once. */
const grouped = (findings: readonly Finding[]): Finding[][] => {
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

/** A command stays on one line, so that it can be copied. */
const unbroken = (text: string): string =>
  text.replace(/`[^`]*`/g, (command) => command.replaceAll(' ', '\0'))

const findingLines = (group: readonly Finding[], palette: Palette, columns: number): string[] => {
  const [first] = group
  if (!first) return []

  const { severity, rule, at, source, message, consequence, doubt, correction } = first
  const labelled = (label: string, lines: readonly string[]): string[] =>
    lines.map((line, i) => `  ${palette.dim((i === 0 ? label : '').padEnd(9))}${line}`)

  const fitted = (text: string): string[] => wrap(text, Math.max(30, columns - 11))
  const indent = correction.reduce(
    (least, line) => Math.min(least, Math.max(0, line.search(/\S/))),
    80,
  )

  const corrected = correction.flatMap((line) =>
    /^\s*# /.test(line)
      ? wrap(unbroken(line.trim().slice(2)), Math.max(30, columns - 13)).map(
          (part) => `# ${part.replaceAll('\0', ' ')}`,
        )
      : palette.green(line.slice(indent)),
  )

  return [
    `${palette.bold(severity === 'error' ? palette.red(severity) : palette.yellow(severity))} ${palette.bold(rule)}`,
    ...labelled('where', group.map(placeText).filter(Boolean).map(palette.cyan)),
    ...labelled('', source ? [`${palette.dim(`${at?.line} |`)} ${cutTo(source, 240)}`] : []),
    ...labelled('mistake', fitted(message)),
    ...labelled('effect', fitted(consequence).map(palette.bold)),
    ...labelled('doubt', doubt ? fitted(doubt) : []),
    ...labelled('fix', corrected),
    '',
  ]
}

const mostUnexamined = 20

const unexaminedLines = (
  diagnosis: Diagnosis,
  isPartial: boolean,
  palette: Palette,
  all: boolean,
): string[] => {
  const unexamined = diagnosis.unexamined.filter((one) => (one.isPartial === true) === isPartial)
  if (unexamined.length === 0) return []

  const shown = all ? unexamined : unexamined.slice(0, mostUnexamined)
  const more = unexamined.length - shown.length
  return [
    palette.bold(isPartial ? 'Examined only in part' : 'Not examined'),
    ...shown.map(({ what, reason }) => `  ${what}: ${palette.dim(reason)}`),
    ...(more > 0 ? [`  and ${more} more, which --verbose lists`] : []),
    '',
  ]
}

const summaryLines = (
  { findings, silenced, examined, unexamined, unrelated, isLive }: Diagnosis,
  palette: Palette,
  columns: number,
): string[] => {
  if (!isLive && examined.length + findings.length + silenced.length === 0) return []

  const errors = findings.filter(({ severity }) => severity === 'error').length
  const hosts = new Set(examined.flatMap(({ host }) => host ?? [])).size
  const programs = [...new Set(examined.flatMap((one) => one.programs))].join(', ')
  const verdict =
    findings.length === 0
      ? 'No findings'
      : `${plural(errors, 'error')}, ${plural(findings.length - errors, 'warning')}`
  const where =
    examined.length > 0
      ? ` in ${plural(examined.length, 'file')}${hosts > 1 ? ` of ${hosts} hosts` : ''} (${programs})`
      : ''

  const partial = unexamined.filter(({ isPartial }) => isPartial).length
  const besides = [
    ...(partial > 0 ? [`${partial} more examined only in part`] : []),
    ...(silenced.length > 0 ? [`${silenced.length} silenced`] : []),
    ...(unrelated ? [plural(unrelated, 'unrelated file')] : []),
  ]

  return [
    ...wrap(`${[verdict + where, ...besides].join('; ')}.`, columns).map(palette.bold),
    ...(findings[0] ? [`${palette.dim('more:')} quorate explain ${findings[0].rule}`] : []),
  ]
}

/** The result of `quorate doctor`. `all` lists everything that was not examined. */
export const diagnosisText = (
  diagnosis: Diagnosis,
  palette: Palette,
  columns: number,
  all: boolean,
): string =>
  [
    ...unexaminedLines(diagnosis, true, palette, all),
    ...grouped(diagnosis.findings).flatMap((group) => findingLines(group, palette, columns)),
    ...unexaminedLines(diagnosis, false, palette, all),
    ...summaryLines(diagnosis, palette, columns),
  ]
    .map((line) => `${line}\n`)
    .join('')

/** What `quorate doctor --diff` says besides its patch. */
export const besidePatch = ({ unexamined }: Diagnosis, { text, folder, left }: Patch): string =>
  [
    ...(left.length > 0
      ? ['Not in the patch; quorate doctor shows these corrections without --diff:']
      : []),
    ...left.map(
      ({ rule, reason, ...place }) =>
        `  ${[placeText(place), rule].filter(Boolean).join(' ')}: ${reason}`,
    ),
    ...(unexamined.length > 0
      ? [
          `quorate doctor also names ${plural(unexamined.length, 'place')} that it has not examined.`,
        ]
      : []),
    text
      ? `Save the patch and read it, then: patch -p1 -d ${shellQuote(folder)} < FILE`
      : 'The patch is empty.',
  ]
    .map((line) => `${line}\n`)
    .join('')
