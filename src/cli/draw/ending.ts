// Renders the ending that all changes share: the outcome, what changed, what clients noticed, the
// health checks, and the commands to run next.

import { formatShellCommand } from '../../machine/process.js'
import type { CheckResult } from '../../model/check.js'
import type { ClientStats } from '../../model/event.js'
import type { ApplyResult } from '../operations.js'
import { padTo } from '../style.js'
import { renderChecksCount, renderFailedChecks } from './checks.js'
import { renderClientMeasurements } from './client-figures.js'
import type { Style } from './topology.js'

/** The lines within which a successful change ends, without its diagram. */
export const maxEndingLines = 25

export interface NextCommand {
  command: string
  purpose: string
}

export interface Ending {
  /** What the command has done, such as `w-1 rebooted`. */
  outcome: string
  /** Shown beside the outcome, such as the duration. */
  details: readonly string[]
  /** Paragraphs about what changed. Empty ones are left out. */
  paragraphs?: readonly (readonly string[])[]
  clients?: readonly ClientStats[] | undefined
  checks: readonly CheckResult[]
  next: readonly NextCommand[]
}

/** Formats a command for the user's cluster file, which it names only if that is not the default. */
export const formatCommand = (words: string, file: string | undefined): string =>
  file === undefined || file === 'cluster.yaml'
    ? `quorate ${words}`
    : `quorate ${words} ${formatShellCommand([file])}`

/** Like `formatCommand`, for `quorate kubectl`, which takes the file as a flag. */
export const formatKubectlCommand = (words: string, file: string | undefined): string => {
  const isDefault = file === undefined || file === 'cluster.yaml'
  return `${formatCommand(isDefault ? 'kubectl' : 'kubectl --file', file)} ${words}`
}

export const suggestStatus = (file: string | undefined): NextCommand => ({
  command: formatCommand('status', file),
  purpose: 'show the state of all machines',
})

/** The command that changes the machines which a run has skipped, if it has skipped any. */
export const suggestApplyAgain = (
  { place, leftOut }: Pick<ApplyResult, 'place' | 'leftOut'>,
  file: string | undefined,
): NextCommand[] => {
  const command = formatCommand(place === 'lab' ? 'up' : 'apply', file)
  return leftOut ? [{ command, purpose: 'when the skipped machines respond' }] : []
}

/** A longer command, such as one with a path, does not push the purposes of the others aside. */
const maxAlignedLength = 48

const renderNextCommands = (next: readonly NextCommand[], { palette }: Style): string[] => {
  if (next.length === 0) return []

  const lengths = next.map(({ command }) => command.length)
  const width = Math.max(0, ...lengths.filter((length) => length <= maxAlignedLength))

  // The purpose is a shell comment, so that the whole line can be pasted.
  const lines = next.map(
    ({ command, purpose }) => `  ${padTo(command, width)}   ${palette.dim(`# ${purpose}`)}`,
  )

  return [palette.bold('Next'), ...lines]
}

/** If a check fails, the ending closes with its cause and its hint instead of `next`. */
export const renderEnding = (ending: Ending, style: Style): string[] => {
  const { palette, glyphs } = style
  const { outcome, details, paragraphs = [], clients = [], checks } = ending
  const isHealthy = checks.every(({ verdict }) => verdict === 'True')

  const sign = isHealthy ? palette.green(glyphs.good) : palette.red(glyphs.bad)
  const headline = isHealthy ? outcome : `${outcome}, but some checks fail`
  const checkLines = [
    renderChecksCount(checks, style, 'necessary checks'),
    ...renderFailedChecks(checks, style).map((line) => `  ${line}`),
  ]

  const body = [
    ...paragraphs,
    renderClientMeasurements(clients, style),
    checks.length > 0 ? checkLines : [],
    isHealthy ? renderNextCommands(ending.next, style) : [],
  ]

  return [
    `${sign} ${palette.bold(headline)}  ${palette.dim(details.join(', '))}`,
    ...body.flatMap((lines) => (lines.length > 0 ? ['', ...lines] : [])),
  ]
}
