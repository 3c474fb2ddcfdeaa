import { resultsOf } from './application-verdict.js'
import type { DrillReport, FaultReport } from './drill-report.js'
import { explanationsOf } from './explanation.js'
import { bytes, count, milliseconds, moment, plural } from './format.js'
import { loadInWords } from './load.js'
import { summaryOf } from './summary.js'
import { timingInWords } from './timing-words.js'
import { headlineOf } from './verdict.js'
import { holderLines } from './virtual-ip.js'

/** Escapes text for Markdown, including table cells. */
const md = (text: string): string =>
  text
    .replace(/\s+/g, ' ')
    .replace(/[\\`*_{}[\]<>#|~]/g, (character) => `\\${character}`)
    .replace(/^([-+]\s)/, '\\$1')
    .replace(/^(\d+)([.)]\s)/, '$1\\$2')

const word: Record<FaultReport['verdict'], string> = {
  pass: 'pass',
  fail: '**FAIL**',
  'not-evaluated': 'not evaluated',
}

const table = (head: readonly string[], rows: readonly (readonly string[])[]): string[] => [
  `| ${head.join(' | ')} |`,
  `| ${head.map(() => '---').join(' | ')} |`,
  ...rows.map((row) => `| ${row.join(' | ')} |`),
]

const faultRow = (fault: FaultReport): string[] => {
  const probe = headlineOf(fault)
  const { worstMs } = fault.predicted
  return [
    md(fault.title) + (fault.control ? ' (control)' : ''),
    md(fault.victim.machines.join(', ') || fault.victim.role),
    worstMs === null ? 'no bound' : milliseconds(worstMs),
    probe ? milliseconds(probe.spanMs) : '-',
    probe ? milliseconds(probe.longestMs) : '-',
    probe ? `${count(probe.failed)} of ${count(probe.total)}` : '-',
    fault.safety.verdict,
    fault.redundancy.back
      ? fault.redundancy.tookMs === undefined
        ? 'back'
        : milliseconds(fault.redundancy.tookMs)
      : '**not restored**',
    String(Math.max(1, fault.repeats.length)),
    word[fault.verdict],
  ]
}

const why = (fault: FaultReport): string[] => [
  `### ${md(fault.title)}: ${fault.verdict === 'fail' ? 'failed' : 'not evaluated'}`,
  '',
  ...fault.reasons.map((reason) => `- ${md(reason.says)}`),
  ...fault.safety.properties.flatMap((property) =>
    property.witness ? [`- Witness: ${md(property.witness.says)}`] : [],
  ),
  '',
]

const applications = (report: DrillReport): string[] =>
  (report.applications ?? []).flatMap(({ url, says, weaknesses }) => {
    const rows = resultsOf(url, report.faults).map(({ fault, result }) => [
      md(fault.title),
      word[result.verdict],
      md(result.says),
      md(result.causes.map((cause) => cause.says).join('; ')),
    ])

    const risks = weaknesses.map((weakness) => ` Risk: ${md(weakness.says)}.`).join('')
    return [
      `## Application ${md(url)}`,
      '',
      `It ${md(says)}.${risks}`,
      '',
      ...table(['Fault', 'Verdict', 'Observed', 'Cause'], rows),
      '',
    ]
  })

/**
 * The report as Markdown with GitHub's tables, for pull requests and tickets. It has no timelines;
 * html.ts has them.
 */
export const reportMarkdown = (report: DrillReport): string => {
  const summary = summaryOf(report)
  const { cluster, computer, score } = report
  const lines = [
    `# Failover drill: ${md(cluster.name)}`,
    '',
    `**${md(summary.sentence)}**`,
    '',
    md(summary.basis),
    '',
    ...(report.ended ? [`The drill ended early: ${md(report.ended)}.`, ''] : []),
    ...(summary.untried
      ? [
          `Not tried: ${md(summary.untried.what)}. To try more, run: ${md(summary.untried.command)}`,
          '',
        ]
      : []),
    `${score.void ? 'No score' : `Score **${score.value}** of 100`}${score.because.length > 0 ? ` (${score.because.map(md).join('; ')})` : ''}. Controls: ${summary.controls}.`,
    '',
    `${moment(report.startedAt)}, quorate ${md(report.quorate)}, Kubernetes ${md(cluster.kubernetesVersion)}, ${md(cluster.topology)}, ${md(cluster.balancer)}, ${md(timingInWords(report))}, took ${milliseconds(report.tookMs)}.`,
    '',
    ...applications(report),
    '## Faults',
    '',
    ...table(
      [
        'Fault',
        'Target',
        'Predicted at most',
        'Measured span',
        'Longest run',
        'Failed requests',
        'Write safety',
        'Redundancy restored',
        'Runs',
        'Verdict',
      ],
      report.faults.map(faultRow),
    ),
    '',
    'Span: from the first failed request to the last. Longest run: failures without a success between.',
    '',
  ]

  lines.push(
    ...holderLines(report.faults).flatMap((line) => [`The virtual IP was ${md(line)}.`, '']),
  )

  const open = report.faults.filter((fault) => fault.verdict !== 'pass')
  if (open.length > 0) lines.push('## Faults that did not pass', '', ...open.flatMap(why))

  const explained = report.faults.flatMap((fault) =>
    explanationsOf(fault).map((text) => [md(fault.title), md(text)]),
  )
  if (explained.length > 0) {
    lines.push(
      '## Causes of the outages',
      '',
      ...table(['Fault', 'Finding of quorate doctor'], explained),
      '',
    )
  }

  lines.push(
    '## Failure domains',
    '',
    ...table(
      ['Domain', 'Loss survived', 'Because'],
      report.domains.map((domain) => [
        `${domain.kind} ${md(domain.domain)}`,
        domain.verdict === 'disproved' ? '**disproved**' : domain.verdict,
        md(domain.because.join('; ')),
      ]),
    ),
    '',
  )

  const { comparison } = report
  if (comparison) {
    lines.push(
      `## Compared with ${md(comparison.against)}`,
      '',
      ...(comparison.differences.length > 0
        ? [`Not the same conditions: ${comparison.differences.map(md).join('; ')}.`, '']
        : []),
      ...table(
        ['Fault', 'Now', 'Then', 'Change', 'Because'],
        comparison.rows.map((row) => [
          md(row.title),
          row.nowMs === undefined ? '-' : milliseconds(row.nowMs),
          row.thenMs === undefined ? '-' : milliseconds(row.thenMs),
          row.ratio === undefined ? row.change : `${row.change} (${row.ratio.toFixed(1)} times)`,
          md(row.because),
        ]),
      ),
      '',
    )
  }

  lines.push(
    '## Where it was measured',
    '',
    `${computer.lab ? 'Lab on one computer' : 'Hosts over SSH'}; drill started from: ${computer.cpus} x ${md(computer.cpuModel)}, ${bytes(computer.memoryBytes)}, ${md(computer.os)}, Linux ${md(computer.kernel)}. ${plural(cluster.machines.length, 'machine')}.${report.load ? ` Load: ${loadInWords(report.load)}.` : ''}`,
    '',
  )

  return lines.join('\n')
}
