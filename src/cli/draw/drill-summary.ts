import type { EvaluatedRun } from '../../drill/judge-run.js'
import type { DomainReport, DrillReport, FaultReport } from '../../drill/report/drill-report.js'
import { explanationsOf } from '../../drill/report/explanation.js'
import { count, listed, milliseconds, plural } from '../../drill/report/format.js'
import { leftOutLines } from '../../drill/report/left-out.js'
import { loadInWords } from '../../drill/report/load.js'
import { summaryOf } from '../../drill/report/summary.js'
import { headlineOf } from '../../drill/report/verdict.js'
import { holderLines } from '../../drill/report/virtual-ip.js'
import { table } from '../output/table.js'
import { applicationLines } from './applications.js'
import type { Style } from './topology.js'

/**
 * Faults that exceeded a limit or were not evaluated are always listed. `wide` lists all faults.
 */
export interface DrillSummaryOptions {
  wide?: boolean
  /** The caller prints why the drill ended early. */
  isProblemShown?: boolean
  /** Path of the HTML report. */
  html?: string
  leftOut?: readonly { id: string; because: string }[]
}

const word: Record<FaultReport['verdict'], string> = {
  pass: 'pass',
  fail: 'FAIL',
  'not-evaluated': 'not evaluated',
}

const verdictCell = (verdict: FaultReport['verdict'], { palette }: Style): string =>
  verdict === 'pass'
    ? palette.green(word.pass)
    : verdict === 'fail'
      ? palette.red(word.fail)
      : palette.yellow(word['not-evaluated'])

const limit = (ms: number | null): string => (ms === null ? 'no bound' : milliseconds(ms))

const faultRows = (report: DrillReport, style: Style): string[][] =>
  report.faults.map((fault) => {
    const probe = headlineOf(fault)
    return [
      fault.id,
      fault.victim.machines.length > 4
        ? plural(fault.victim.machines.length, 'machine')
        : fault.victim.machines.join(','),
      limit(fault.predicted.worstMs),
      probe ? milliseconds(probe.spanMs) : '-',
      probe ? milliseconds(probe.longestMs) : '-',
      fault.redundancy.tookMs === undefined ? '-' : milliseconds(fault.redundancy.tookMs),
      fault.safety.verdict === 'valid' ? 'safe' : fault.safety.verdict,
      verdictCell(fault.verdict, style),
    ]
  })

/**
 * The longest outage of each class of clients in any fault except the controls and those that take
 * the endpoint away.
 */
export const worstByClass = (
  report: DrillReport,
): { probe: string; spanMs: number; longestMs: number; fault: string }[] => {
  const worst = new Map<
    string,
    { probe: string; spanMs: number; longestMs: number; fault: string }
  >()

  for (const fault of report.faults.filter(
    (candidate) => candidate.control === undefined && candidate.apiExpected !== 'unreachable',
  )) {
    for (const { probe, spanMs, longestMs } of fault.measured) {
      if (probe.endsWith(' (undo)')) continue

      // Combines servers and machines of one class: `API server directly: cp-1`.
      const name = probe.split(': ')[0] ?? probe
      const before = worst.get(name)
      if (!before || spanMs > before.spanMs) {
        worst.set(name, { probe: name, spanMs, longestMs, fault: fault.id })
      }
    }
  }

  return [...worst.values()]
}

const domainLine = (
  domains: readonly DomainReport[],
  verdict: DomainReport['verdict'],
): string | undefined => {
  const own = domains.filter((domain) => domain.verdict === verdict)
  if (own.length === 0) return undefined

  const by = (kind: DomainReport['kind']): string[] =>
    own.filter((one) => one.kind === kind).map((one) => one.domain)

  const parts = [
    ['machines', by('machine')],
    ['zones', by('zone')],
    ['components', by('component')],
  ] as const

  return parts
    .flatMap(([name, list]) => (list.length > 0 ? [`${name} ${listed(list)}`] : []))
    .join('; ')
}

/**
 * The summary at the end of a drill: verdict in one sentence, problems, longest outage of each
 * class, failure domains, score, path of the report.
 */
export const drillSummary = (
  { report, notes }: Pick<EvaluatedRun, 'report' | 'notes'>,
  style: Style,
  options: DrillSummaryOptions = {},
): string[] => {
  const { palette, glyphs } = style
  const summary = summaryOf(report)
  const lines: string[] = []

  const tone = {
    good: palette.green(glyphs.good),
    bad: palette.red(glyphs.bad),
    open: palette.yellow(glyphs.warn),
  }[summary.tone]

  lines.push(`${tone} ${palette.bold(summary.label)}: ${summary.sentence}`, `  ${summary.basis}`)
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
  if (report.applications) lines.push('', ...applicationLines(report, style))

  // The notes count the faults that the drill did not reach.
  const open = report.faults.filter(
    ({ verdict, timeline }) => verdict !== 'pass' && timeline.toMs > 0,
  )
  const shown = options.wide ? report : { ...report, faults: open }
  if (shown.faults.length > 0) {
    lines.push(
      '',
      ...table(
        ['FAULT', 'VICTIM', 'PREDICTED', 'MEASURED', 'LONGEST', 'REDUNDANT', 'WRITES', 'VERDICT'],
        faultRows(shown, style),
      )
        .trimEnd()
        .split('\n'),
    )
  }

  for (const fault of open) {
    lines.push(
      '',
      `${fault.verdict === 'fail' ? palette.red(glyphs.bad) : palette.yellow(glyphs.unknown)} ${palette.bold(fault.id)}: ${fault.title}`,
    )
    for (const { says } of fault.reasons) lines.push(`    ${says}`)
  }

  const explained = report.faults.filter(({ explainedBy }) => explainedBy)
  if (explained.length > 0) lines.push('', 'What quorate doctor says about the outages:')
  for (const fault of explained) {
    lines.push(
      `  ${palette.bold(fault.id)}, ${milliseconds(headlineOf(fault)?.spanMs ?? 0)}`,
      ...explanationsOf(fault).map((text) => `    ${text}`),
    )
  }

  const worst = worstByClass(report)
  if (worst.length > 0) {
    const rows = worst.map((one) => [
      one.probe,
      milliseconds(one.spanMs),
      milliseconds(one.longestMs),
      one.spanMs < 0.5 ? '-' : one.fault,
    ])

    lines.push(
      '',
      ...table(['WORST OUTAGE OF', 'SPAN', 'LONGEST', 'FAULT'], rows).trimEnd().split('\n'),
    )
  }

  lines.push('')
  for (const verdict of ['proven', 'disproved', 'not proven'] as const) {
    const line = domainLine(report.domains, verdict)
    if (line) lines.push(`${verdict.padEnd(11)} ${line}`)
  }

  for (const line of holderLines(report.faults)) lines.push(`virtual IP  ${line}`)
  const { score } = report
  lines.push(
    `score       ${palette.bold(score.void ? 'none' : `${score.value} of 100`)}`,
    ...score.because.map((why) => `            ${palette.dim(why)}`),
  )

  if (report.comparison) {
    const rows = report.comparison.rows
    const having = (change: string): number => rows.filter((row) => row.change === change).length
    lines.push(
      `compared    ${having('better')} better, ${having('worse')} worse, ${having('same')} the same against ${report.comparison.against}`,
    )
  }

  for (const line of leftOutLines(options.leftOut ?? [])) lines.push(`left out    ${line}`)
  lines.push(`writes      ${count(summary.acknowledgedWrites)} acknowledged`)
  if (report.load) lines.push(`load        ${loadInWords(report.load)}`)
  if (options.html) lines.push(`report      ${options.html}`)

  return lines
}
