// Renders the terminal summary of a drill, which injects faults into machines (the victims) while
// probes measure the outage for each class of clients.

import { joinNames } from '../../base/join-names.js'
import type { EvaluatedRun } from '../../drill/evaluate-run.js'
import type { DomainReport, DrillReport, FaultReport } from '../../drill/report/drill-report.js'
import { formatExplanations } from '../../drill/report/explanation.js'
import { formatInteger, formatMs, plural } from '../../drill/report/format.js'
import { describeDrillLoad } from '../../drill/report/load.js'
import { formatPredictedOutage } from '../../drill/report/prediction.js'
import { formatSkippedFaults } from '../../drill/report/skipped-faults.js'
import { summarizeReport } from '../../drill/report/summary.js'
import { getPrimaryProbe } from '../../drill/report/verdict.js'
import { formatHolderOverlaps } from '../../drill/report/virtual-ip.js'
import { formatTable } from '../output/table.js'
import { renderApplicationResults } from './applications.js'
import { renderVerdictLabel, renderVerdictSign } from './fault-verdict.js'
import type { Style } from './topology.js'

export interface DrillSummaryOptions {
  /** Lists all faults, not only those that exceeded a limit or were not evaluated. */
  wide?: boolean
  /** The caller prints why the drill ended early. */
  isProblemShown?: boolean
  /** Path of the HTML report. */
  html?: string
  /** The faults that the drill skipped, each with the reason. */
  leftOut?: readonly { id: string; because: string }[]
}

interface WorstOutage {
  probe: string
  /** From the first failed request to the last. */
  spanMs: number
  /** The longest uninterrupted run of failed requests. */
  longestMs: number
  fault: string
}

const buildFaultRows = (faults: readonly FaultReport[], style: Style): string[][] =>
  faults.map((fault) => {
    const probe = getPrimaryProbe(fault)
    return [
      fault.id,
      fault.victim.machines.length > 4
        ? plural(fault.victim.machines.length, 'machine')
        : fault.victim.machines.join(','),
      probe?.probe ?? fault.predicted.probe,
      formatPredictedOutage(fault.predicted),
      probe ? formatMs(probe.spanMs) : '-',
      probe ? formatMs(probe.longestMs) : '-',
      fault.redundancy.tookMs === undefined ? '-' : formatMs(fault.redundancy.tookMs),
      fault.safety.verdict === 'valid' ? 'safe' : fault.safety.verdict,
      renderVerdictLabel(fault.verdict, style.palette),
    ]
  })

/**
 * Finds the longest outage of each client class. Ignores control experiments, and faults that are
 * expected to make the API unreachable.
 */
export const findWorstOutages = (report: DrillReport): WorstOutage[] => {
  const worst = new Map<string, WorstOutage>()

  for (const fault of report.faults) {
    if (fault.control !== undefined || fault.apiExpected === 'unreachable') continue

    for (const { probe, spanMs, longestMs } of fault.measured) {
      // Skip failures that were caused by reverting the fault.
      if (probe.endsWith(' (undo)')) continue

      // Combines servers and machines of one class: `API server directly: cp-1`.
      const name = probe.split(': ')[0] ?? probe
      const previous = worst.get(name)
      if (!previous || spanMs > previous.spanMs) {
        worst.set(name, { probe: name, spanMs, longestMs, fault: fault.id })
      }
    }
  }

  return [...worst.values()]
}

/** Names the failure domains (machines, zones, components) that have this verdict. */
const describeDomains = (
  domains: readonly DomainReport[],
  verdict: DomainReport['verdict'],
): string | undefined => {
  const matches = domains.filter((domain) => domain.verdict === verdict)
  if (matches.length === 0) return undefined

  const listNames = (kind: DomainReport['kind']): string[] =>
    matches.filter((entry) => entry.kind === kind).map((entry) => entry.domain)

  const parts = [
    ['machines', listNames('machine')],
    ['zones', listNames('zone')],
    ['components', listNames('component')],
  ] as const

  return parts
    .filter(([, names]) => names.length > 0)
    .map(([label, names]) => `${label} ${joinNames(names)}`)
    .join('; ')
}

/** Renders the fault table, followed by the reasons for each fault that did not pass. */
const renderFaults = (
  report: DrillReport,
  style: Style,
  { wide }: DrillSummaryOptions,
): string[] => {
  // Faults that the drill never reached are left out, because the notes count them.
  const notPassed = report.faults.filter(
    ({ verdict, timeline }) => verdict !== 'pass' && timeline.toMs > 0,
  )
  const rows = buildFaultRows(wide ? report.faults : notPassed, style)
  const lines: string[] = []

  if (rows.length > 0) {
    const text = formatTable(
      [
        'FAULT',
        'VICTIM',
        'CLIENT',
        'PREDICTED',
        'MEASURED',
        'LONGEST',
        'REDUNDANT',
        'WRITES',
        'VERDICT',
      ],
      rows,
    )
    lines.push('', ...text.trimEnd().split('\n'))
  }

  for (const fault of notPassed) {
    const sign = renderVerdictSign(fault.verdict, style)
    lines.push('', `${sign} ${style.palette.bold(fault.id)}: ${fault.title}`)
    for (const reason of fault.reasons) lines.push(`    ${reason.says}`)
  }

  return lines
}

const renderExplanations = (report: DrillReport, { palette }: Style): string[] => {
  const explainedFaults = report.faults.filter(({ explainedBy }) => explainedBy)
  if (explainedFaults.length === 0) return []

  const lines = explainedFaults.flatMap((fault) => [
    `  ${palette.bold(fault.id)}, ${formatMs(getPrimaryProbe(fault)?.spanMs ?? 0)}`,
    ...formatExplanations(fault).map((text) => `    ${text}`),
  ])

  return ['', 'What quorate doctor says about the outages:', ...lines]
}

const renderNotApplicable = ({ notApplicable }: DrillReport): string[] =>
  notApplicable
    ? ['', 'Not applicable:', ...notApplicable.map(({ what, because }) => `  ${what}: ${because}`)]
    : []

const renderWorstOutages = (report: DrillReport): string[] => {
  const rows = findWorstOutages(report).map(({ probe, spanMs, longestMs, fault }) => [
    probe,
    formatMs(spanMs),
    formatMs(longestMs),
    spanMs < 0.5 ? '-' : fault,
  ])
  if (rows.length === 0) return []

  return [
    '',
    ...formatTable(['WORST OUTAGE OF', 'SPAN', 'LONGEST', 'FAULT'], rows).trimEnd().split('\n'),
  ]
}

/**
 * Renders the summary at the end of a drill: the verdict, the problems, the longest outage of each
 * client class, the failure domains, the score and the report's path.
 */
export const renderDrillSummary = (
  { report, notes }: Pick<EvaluatedRun, 'report' | 'notes'>,
  style: Style,
  options: DrillSummaryOptions = {},
): string[] => {
  const { palette, glyphs } = style
  const summary = summarizeReport(report)
  const lines: string[] = []

  const sign = {
    good: palette.green(glyphs.good),
    bad: palette.red(glyphs.bad),
    open: palette.yellow(glyphs.warn),
  }[summary.tone]

  lines.push(`${sign} ${palette.bold(summary.label)}: ${summary.sentence}`, `  ${summary.basis}`)
  if (summary.untried) {
    lines.push(
      `  Not tried: ${summary.untried.what}.`,
      `  To try more, run: ${summary.untried.command}`,
    )
  }

  if (report.ended && !options.isProblemShown) {
    lines.push(`  ${palette.yellow('!')} the run is incomplete: ${report.ended}`)
  }
  for (const note of notes) lines.push(`  ${palette.yellow('!')} ${note}`)
  if (report.applications) lines.push('', ...renderApplicationResults(report, style))

  lines.push(
    ...renderFaults(report, style, options),
    ...renderExplanations(report, style),
    ...renderWorstOutages(report),
    ...renderNotApplicable(report),
    '',
  )

  for (const verdict of ['proven', 'disproved', 'not proven'] as const) {
    const line = describeDomains(report.domains, verdict)
    if (line) lines.push(`${verdict.padEnd(11)} ${line}`)
  }

  for (const line of formatHolderOverlaps(report.faults)) lines.push(`virtual IP  ${line}`)

  const { score } = report
  lines.push(
    `score       ${palette.bold(score.void ? 'none' : `${score.value} of 100`)}`,
    ...score.because.map((reason) => `            ${palette.dim(reason)}`),
  )

  if (report.comparison) {
    const rows = report.comparison.rows
    const countRows = (change: string): number => rows.filter((row) => row.change === change).length
    lines.push(
      `compared    ${countRows('better')} better, ${countRows('worse')} worse, ${countRows('same')} the same against ${report.comparison.against}`,
    )
  }

  for (const line of formatSkippedFaults(options.leftOut ?? [])) lines.push(`left out    ${line}`)
  lines.push(`writes      ${formatInteger(summary.acknowledgedWrites)} acknowledged`)
  if (report.load) lines.push(`load        ${describeDrillLoad(report.load)}`)
  if (options.html) lines.push(`report      ${options.html}`)

  return lines
}
