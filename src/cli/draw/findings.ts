// Renders the findings of `quorate doctor`: a short entry for each, the worst first, and then one
// block of corrections for each file.

import { groupBy } from '../../base/group-by.js'
import type { Diagnosis } from '../../doctor/diagnose.js'
import type { Finding } from '../../doctor/finding.js'
import { mergeCorrections } from '../../doctor/merge-corrections.js'
import { formatSourceName } from '../../doctor/site.js'
import { wrapLines } from '../help.js'
import { type Palette, truncateTo } from '../style.js'

type Location = Pick<Finding, 'host' | 'at'>

const formatFile = ({ host, at }: Location): string =>
  at ? formatSourceName({ host, path: at.file }) : (host ?? '')

export const formatLocation = (location: Location): string =>
  formatFile(location) + (location.at ? `:${location.at.line}` : '')

const maxNamedHosts = 5

/** Names a file that several hosts have once: `haproxy.cfg.j2:11 (cp-1, cp-2)`. */
const formatLocations = (findings: readonly Finding[], format = formatLocation): string[] =>
  [...groupBy(findings, ({ at }) => format({ at }))].flatMap(([location, group]) => {
    const hosts = [...new Set(group.flatMap(({ host }) => host ?? []))]
    if (hosts.length < 2 || !location) return [...new Set(group.map(format))]

    const others = hosts.length > maxNamedHosts ? ` and ${hosts.length - maxNamedHosts} more` : ''
    return `${location} (${hosts.slice(0, maxNamedHosts).join(', ')}${others})`
  })

/** Findings that differ only in their host or file are shown once. */
export const groupFindings = <T extends Omit<Finding, 'correction'>>(
  findings: readonly T[],
): T[][] => {
  const getKey = ({ rule, severity, host, source, message, consequence, doubt }: T): string => {
    const text = `${message} ${consequence} ${doubt}`
    return JSON.stringify([rule, severity, source, host ? text.replaceAll(host, '') : text])
  }

  return [...groupBy(findings, getKey).values()]
}

/** Counts the entries that are printed, so a finding that several hosts share counts once. */
export const countFindings = (
  findings: readonly Omit<Finding, 'correction'>[],
): { errors: number; warnings: number } => {
  const entries = groupFindings(findings)
  const errors = entries.filter(([first]) => first?.severity === 'error').length

  return { errors, warnings: entries.length - errors }
}

const indent = (line: string): string => `  ${line}`

const renderEntry = (
  group: readonly Finding[],
  palette: Palette,
  columns: number,
  showsSource: boolean,
): string[] => {
  const [first] = group
  if (!first) return []

  const { severity, rule, at, source, message, consequence, doubt } = first
  const label = severity === 'error' ? palette.red(severity) : palette.yellow(severity)
  const [location = '', ...otherLocations] = formatLocations(group)
    .filter(Boolean)
    .map(palette.cyan)
  const text = [message, consequence, ...(doubt ? [`Doubt: ${doubt}`] : [])].join(' ')

  const details = [
    ...otherLocations.map((other) => `${palette.dim('also')} ${other}`),
    ...(showsSource && source
      ? [`${palette.dim(`${at?.line} |`)} ${truncateTo(source, 240)}`]
      : []),
    ...wrapLines(text, Math.max(30, columns - 2)),
  ]

  return [
    `${palette.bold(label)} ${palette.bold(rule)}  ${location}`.trimEnd(),
    ...details.map(indent),
  ]
}

/**
 * Replaces the spaces in quoted commands with NUL, so that wrapping keeps each command on one line
 * for copying.
 */
const protectCommands = (text: string): string =>
  text.replace(/`[^`]*`/g, (command) => command.replaceAll(' ', '\0'))

/** Wraps the comments. Configuration lines only lose their common indent. */
const renderCorrection = (
  lines: readonly string[],
  palette: Palette,
  columns: number,
): string[] => {
  const commonIndent = lines.reduce(
    (minimum, line) => Math.min(minimum, Math.max(0, line.search(/\S/))),
    80,
  )
  const wrapComment = (line: string): string[] =>
    wrapLines(protectCommands(line.trim().slice(2)), Math.max(30, columns - 4)).map(
      (part) => `# ${part.replaceAll('\0', ' ')}`,
    )

  return lines
    .flatMap((line) =>
      /^\s*# /.test(line) ? wrapComment(line) : palette.green(line.slice(commonIndent)),
    )
    .map(indent)
}

/** Files with the same corrections, as on two balancers, share a block. */
const renderBlocks = (
  findings: readonly Finding[],
  sharesFiles: boolean,
  palette: Palette,
  columns: number,
): string[] => {
  const byFile = groupBy(findings, ({ host, at }) =>
    JSON.stringify([sharesFiles ? '' : host, at?.file]),
  )
  const blocks = [...byFile.values()].map((group) => ({
    group,
    paragraphs: mergeCorrections(group),
  }))
  const equalBlocks = groupBy(blocks, ({ paragraphs }) => JSON.stringify(paragraphs))

  return [...equalBlocks.values()].flatMap((equal) => {
    const files = formatLocations(
      equal.flatMap(({ group }) => group),
      formatFile,
    )
    const lines = (equal[0]?.paragraphs ?? []).flatMap((paragraph) =>
      renderCorrection(paragraph, palette, columns),
    )

    return [
      `${palette.bold('fix')} ${palette.cyan(files.join(', ') || 'the cluster')}`,
      ...lines,
      '',
    ]
  })
}

/** The hosts of an inventory share a template. Live hosts each have their own file at a path. */
export const hasSharedFiles = ({ examined }: Diagnosis): boolean =>
  examined.some(({ programs }) => programs.includes('ansible'))

/** With `isVerbose`, each finding has its source line and its own correction. */
export const renderFindings = (
  diagnosis: Diagnosis,
  palette: Palette,
  columns: number,
  isVerbose: boolean,
): string[] => {
  const { findings } = diagnosis
  const sharesFiles = hasSharedFiles(diagnosis)
  const groups = groupFindings(findings)

  if (isVerbose || groups.length === 0) {
    return groups.flatMap((group) => [
      ...renderEntry(group, palette, columns, true),
      ...renderBlocks(group, sharesFiles, palette, columns),
    ])
  }

  return [
    ...groups.flatMap((group) => renderEntry(group, palette, columns, false)),
    '',
    ...renderBlocks(findings, sharesFiles, palette, columns),
  ]
}
