// Renders the output of `quorate doctor` for a live cluster: its name, and then the worst first.

import type { Diagnosis } from '../../doctor/diagnose.js'
import type { Finding } from '../../doctor/finding.js'
import type { ImpactAssessment } from '../../doctor/impact.js'
import { tooFewControlPlanes } from '../../doctor/live/placement.js'
import { plural } from '../../drill/report/format.js'
import { wrapLines } from '../help.js'
import { truncateTo } from '../style.js'
import { countFindings, groupFindings, renderFindings } from './findings.js'
import {
  formatImpactVerdict,
  type Layout,
  renderHanging,
  renderImpact,
  renderWholeImpact,
} from './impact.js'
import { mergeByReason } from './unexamined.js'

type LiveDiagnosis = Diagnosis & { impact: ImpactAssessment }

/** One screen. Only errors, which are never shortened, can make the output longer. */
const maxLines = 40
/** However many errors there are, the prediction gets this many lines. */
const minImpactLines = 14
const maxWarningLines = 4
const maxUnexamined = 4

const renderHeader = ({ cluster = {} }: Diagnosis, { palette, columns }: Layout): string[] => {
  const { name, server, version, nodeCount } = cluster
  const facts = [
    ...(server ? [server] : []),
    ...(version ? [version] : []),
    ...(nodeCount === undefined ? [] : [plural(nodeCount, 'node')]),
  ]

  const title = palette.bold(name ? `Cluster ${name}` : 'Cluster')
  return [...wrapLines(`${title}: ${facts.join(', ') || 'its API was not found'}`, columns), '']
}

/** One line for each of the worst warnings. */
const renderWarningLines = (warnings: readonly Finding[], layout: Layout): string[] => {
  const { palette, columns } = layout
  const entries = groupFindings(warnings).flatMap((group) => group.slice(0, 1))
  const shownCount = entries.length > maxWarningLines ? maxWarningLines - 1 : entries.length
  const omittedCount = entries.length - shownCount

  const label = palette.bold(palette.yellow('warning'))
  return [
    ...entries
      .slice(0, shownCount)
      .map(({ rule, message }) =>
        truncateTo(`${label} ${palette.bold(rule)}  ${message}`, columns),
      ),
    ...(omittedCount > 0 ? [`and ${plural(omittedCount, 'more warning')} (see --verbose)`] : []),
  ]
}

const renderGaps = (diagnosis: LiveDiagnosis, layout: Layout, showAll: boolean): string[] => {
  const all = [...diagnosis.impact.unexamined, ...diagnosis.unexamined]
  const gaps = showAll ? all : mergeByReason(all)
  const visible = showAll ? gaps : gaps.slice(0, maxUnexamined)

  const lines = visible.flatMap(({ what, reason, isPartial }) => {
    const label = layout.palette.bold(isPartial ? 'Examined only in part:' : 'Not examined:')
    return renderHanging(label, `${what}: ${reason}`, 2, layout.columns)
  })

  const omittedCount = gaps.length - visible.length
  return omittedCount > 0 ? [...lines, `  and ${omittedCount} more (see --verbose)`] : lines
}

/** "No findings" could be taken for a verdict on the cluster. */
const formatTotals = ({ findings, silenced }: Diagnosis): string[] => {
  const { errors, warnings } = countFindings(findings)
  const silencedCount = groupFindings(silenced).length
  if (findings.length + silencedCount === 0) return []

  const counts = [
    plural(errors, 'error'),
    plural(warnings, 'warning'),
    ...(silencedCount > 0 ? [`${silencedCount} silenced`] : []),
  ]
  return [`${counts.join(', ')}.`]
}

const renderClosing = (diagnosis: LiveDiagnosis, { palette, columns }: Layout): string[] => {
  const sentences = [...formatTotals(diagnosis), formatImpactVerdict(diagnosis.impact)]
  return wrapLines(sentences.join(' '), columns).map(palette.bold)
}

/** The error about too few control planes is printed with its fix. */
const withoutRepeatedFix = (
  impact: ImpactAssessment,
  errors: readonly Finding[],
): ImpactAssessment => {
  if (!impact.outages || !errors.some(({ rule }) => rule === tooFewControlPlanes.id)) return impact

  const outages = impact.outages.map((outage) =>
    outage.group === 'control-plane'
      ? { ...outage, cases: outage.cases.map((item) => ({ ...item, fixes: [] })) }
      : outage,
  )
  return { ...impact, outages }
}

/** With `showAll`, nothing is shortened. */
export const renderLiveDiagnosis = (
  diagnosis: LiveDiagnosis,
  layout: Layout,
  showAll: boolean,
): string[] => {
  const { palette, columns } = layout
  const { findings } = diagnosis
  const errors = findings.filter(({ severity }) => severity === 'error')
  const warnings = findings.filter(({ severity }) => severity !== 'error')
  const impact = withoutRepeatedFix(diagnosis.impact, errors)
  const renderInFull = (some: Finding[]): string[] =>
    renderFindings({ ...diagnosis, findings: some }, palette, columns, showAll)

  const start = [...renderHeader(diagnosis, layout), ...renderInFull(errors)]
  const renderEnd = (more: readonly string[]): string[] => [
    ...renderGaps(diagnosis, layout, showAll),
    ...(more.length > 0 ? [`${palette.dim('more:')} ${more.join('; ')}`] : []),
    ...renderClosing(diagnosis, layout),
  ]

  const explain = findings[0] ? [`quorate explain ${findings[0].rule}`] : []
  const whole = [
    ...start,
    ...(showAll ? renderWholeImpact(impact, layout) : renderImpact(impact, layout, maxLines)),
    ...renderInFull(warnings),
    ...renderEnd(explain),
  ]
  if (showAll || whole.length <= maxLines) return whole

  const end = [
    ...renderWarningLines(warnings, layout),
    ...renderEnd([
      ...(warnings.length > 0 ? ['--verbose has the warnings in full'] : []),
      ...explain,
    ]),
  ]
  const room = Math.max(minImpactLines, maxLines - start.length - end.length)

  return [...start, ...renderImpact(impact, layout, room), ...end]
}
