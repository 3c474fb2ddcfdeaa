// Renders the output of `quorate doctor`: each finding (a misconfiguration, with its effect and
// fix), what goes down with a node or zone, the inputs that could not be inspected, and a summary.

import type { Diagnosis } from '../../doctor/diagnose.js'
import type { Patch } from '../../doctor/patch/patch.js'
import { plural } from '../../drill/report/format.js'
import { shellQuote } from '../../machine/process.js'
import { wrapLines } from '../help.js'
import type { Palette } from '../style.js'
import { formatLocation, renderFindings } from './findings.js'
import { formatImpactVerdict, renderImpact } from './impact.js'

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

const liveHint = 'The files leave questions open. For the whole cluster: quorate doctor --ssh HOST'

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
  const skippedCount = unexamined.length - partialCount
  const remarks = [
    ...(partialCount > 0 ? [`${partialCount} more examined only in part`] : []),
    ...(skippedCount > 0 ? [`${plural(skippedCount, 'place')} not examined`] : []),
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
    ...(unexamined.length > 0 && !isLive ? [liveHint] : []),
  ]
}

/** Renders the result of `quorate doctor`. With `showAll`, nothing is shortened. */
export const renderDiagnosis = (
  diagnosis: Diagnosis,
  palette: Palette,
  columns: number,
  showAll: boolean,
): string =>
  [
    ...renderUnexamined(diagnosis, true, palette, showAll),
    ...renderFindings(diagnosis, palette, columns, showAll),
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
