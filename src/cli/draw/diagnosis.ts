// Renders the output of `quorate doctor`: each finding (a misconfiguration, with its effect and
// fix), what goes down with a node or zone, the inputs that could not be inspected, and a summary.

import type { Diagnosis } from '../../doctor/diagnose.js'
import type { Patch } from '../../doctor/patch/patch.js'
import { plural } from '../../drill/report/format.js'
import { shellQuote } from '../../machine/process.js'
import { wrapLines } from '../help.js'
import type { Palette } from '../style.js'
import {
  countFindings,
  formatLocation,
  groupFindings,
  hasSharedFiles,
  renderFindings,
} from './findings.js'
import { renderLiveDiagnosis } from './live-diagnosis.js'
import { renderUnexamined } from './unexamined.js'

const liveHint = 'The files leave questions open. For the whole cluster: quorate doctor --ssh HOST'

const formatTotals = (diagnosis: Diagnosis): string => {
  const { findings, examined } = diagnosis
  const { errors, warnings } = countFindings(findings)
  const verdict =
    findings.length === 0
      ? 'No findings'
      : `${plural(errors, 'error')}, ${plural(warnings, 'warning')}`
  if (examined.length === 0) return `${verdict}.`

  const fileCount = hasSharedFiles(diagnosis)
    ? new Set(examined.map(({ file }) => file)).size
    : examined.length
  const hostCount = new Set(examined.flatMap(({ host }) => host ?? [])).size
  const hosts = hostCount > 1 ? ` of ${hostCount} hosts` : ''
  const components = [...new Set(examined.flatMap((item) => item.programs))].join(', ')

  return `${verdict} in ${plural(fileCount, 'file')}${hosts} (${components}).`
}

const describeOmissions = ({ silenced, unexamined, unrelated }: Diagnosis): string[] => {
  const silencedCount = groupFindings(silenced).length

  return [
    ...(silencedCount > 0
      ? [`${plural(silencedCount, 'finding is', 'findings are')} silenced.`]
      : []),
    ...(unrelated ? [`${plural(unrelated, 'other file is', 'other files are')} unrelated.`] : []),
    ...(unexamined.length > 0 ? ['doctor could not examine everything: see above.'] : []),
  ]
}

const renderSummary = (diagnosis: Diagnosis, palette: Palette, columns: number): string[] => {
  const { findings, silenced, examined, unexamined, isLive } = diagnosis
  if (!isLive && examined.length + findings.length + silenced.length === 0) return []

  const summary = [formatTotals(diagnosis), ...describeOmissions(diagnosis)].join(' ')

  return [
    ...wrapLines(summary, columns).map(palette.bold),
    ...(findings[0] ? [`${palette.dim('more:')} quorate explain ${findings[0].rule}`] : []),
    ...(unexamined.length > 0 && !isLive ? [liveHint] : []),
  ]
}

/** Renders the result of `quorate doctor`. With `showAll`, nothing is shortened. */
export const renderDiagnosis = (
  diagnosis: Diagnosis,
  palette: Palette,
  columns: number,
  showAll: boolean,
): string => {
  const { impact } = diagnosis
  const lines = impact
    ? renderLiveDiagnosis({ ...diagnosis, impact }, { palette, columns }, showAll)
    : [
        ...renderUnexamined(diagnosis, true, palette, showAll),
        ...renderFindings(diagnosis, palette, columns, showAll),
        ...renderUnexamined(diagnosis, false, palette, showAll),
        ...renderSummary(diagnosis, palette, columns),
      ]

  return lines.map((line) => `${line}\n`).join('')
}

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
      ? ['Without --diff, quorate doctor also lists what it could not examine.']
      : []),
    text
      ? `Save the patch and read it, then: patch -p1 -d ${shellQuote(directory)} < FILE`
      : 'The patch is empty.',
  ]
    .map((line) => `${line}\n`)
    .join('')
