import { listApplicationResults } from './application-verdict.js'
import type { DrillReport, FaultReport } from './drill-report.js'
import { formatExplanations } from './explanation.js'
import { formatInteger, formatMemorySize, formatMs, formatUtcMinute, plural } from './format.js'
import { describeDrillLoad } from './load.js'
import { formatPredictedOutage } from './prediction.js'
import { summarizeReport } from './summary.js'
import { describeTimingSource, listLayoutFacts } from './timing-source.js'
import { getPrimaryProbe } from './verdict.js'
import { formatHolderOverlaps } from './virtual-ip.js'

/** Escapes text for Markdown, including table cells. */
const escapeText = (text: string): string =>
  text
    .replace(/\s+/g, ' ')
    .replace(/[\\`*_{}[\]<>#|~]/g, (character) => `\\${character}`)
    .replace(/^([-+]\s)/, '\\$1')
    .replace(/^(\d+)([.)]\s)/, '$1\\$2')

const verdictLabels: Record<FaultReport['verdict'], string> = {
  pass: 'pass',
  fail: '**FAIL**',
  'not-evaluated': 'not evaluated',
}

const renderTable = (head: readonly string[], rows: readonly (readonly string[])[]): string[] => [
  `| ${head.join(' | ')} |`,
  `| ${head.map(() => '---').join(' | ')} |`,
  ...rows.map((row) => `| ${row.join(' | ')} |`),
]

const formatRedundancy = ({ back, tookMs }: FaultReport['redundancy']): string => {
  if (!back) return '**not restored**'
  return tookMs === undefined ? 'back' : formatMs(tookMs)
}

const renderFaultRow = (fault: FaultReport): string[] => {
  const probe = getPrimaryProbe(fault)
  return [
    escapeText(fault.title) + (fault.control ? ' (control)' : ''),
    escapeText(fault.victim.machines.join(', ') || fault.victim.role),
    escapeText(probe?.probe ?? fault.predicted.probe),
    formatPredictedOutage(fault.predicted),
    probe ? formatMs(probe.spanMs) : '-',
    probe ? formatMs(probe.longestMs) : '-',
    probe ? `${formatInteger(probe.failed)} of ${formatInteger(probe.total)}` : '-',
    fault.safety.verdict,
    formatRedundancy(fault.redundancy),
    String(Math.max(1, fault.repeats.length)),
    verdictLabels[fault.verdict],
  ]
}

const renderReasons = (fault: FaultReport): string[] => [
  `### ${escapeText(fault.title)}: ${fault.verdict === 'fail' ? 'failed' : 'not evaluated'}`,
  '',
  ...fault.reasons.map((reason) => `- ${escapeText(reason.says)}`),
  ...fault.safety.properties.flatMap((property) =>
    property.witness ? [`- Witness: ${escapeText(property.witness.says)}`] : [],
  ),
  '',
]

const renderApplications = (report: DrillReport): string[] =>
  (report.applications ?? []).flatMap(({ url, says, notHit, weaknesses }) => {
    const rows = listApplicationResults(url, report.faults).map(({ fault, result }) => [
      escapeText(fault.title),
      verdictLabels[result.verdict],
      escapeText(result.says),
      escapeText(result.causes.map((cause) => cause.says).join('; ')),
    ])

    const risks = weaknesses.map((weakness) => ` Risk: ${escapeText(weakness.says)}.`).join('')
    return [
      `## Application ${escapeText(url)}`,
      '',
      `It ${escapeText(says)}.${risks}`,
      '',
      ...(notHit ? [`To test it, run: ${escapeText(notHit.command)}`, ''] : []),
      ...renderTable(['Fault', 'Verdict', 'Observed', 'Cause'], rows),
      '',
    ]
  })

const renderSummary = (report: DrillReport): string[] => {
  const { sentence, basis, untried, controls } = summarizeReport(report)
  const { cluster, score } = report

  const paragraphs = [
    `# Failover drill: ${escapeText(cluster.name)}`,
    `**${escapeText(sentence)}**`,
    escapeText(basis),
  ]
  if (report.ended) paragraphs.push(`The drill ended early: ${escapeText(report.ended)}.`)
  if (untried) {
    paragraphs.push(
      `Not tried: ${escapeText(untried.what)}. To try more, run: ${escapeText(untried.command)}`,
    )
  }

  const scoreText = score.void ? 'No score' : `Score **${score.value}** of 100`
  const deductions =
    score.because.length > 0 ? ` (${score.because.map(escapeText).join('; ')})` : ''
  paragraphs.push(`${scoreText}${deductions}. Controls: ${controls}.`)

  const facts = [
    formatUtcMinute(report.startedAt),
    `quorate ${escapeText(report.quorate)}`,
    `Kubernetes ${escapeText(cluster.kubernetesVersion)}`,
    ...listLayoutFacts(cluster).map(escapeText),
    escapeText(describeTimingSource(report)),
    `took ${formatMs(report.tookMs)}`,
  ]
  paragraphs.push(`${facts.join(', ')}.`)

  return paragraphs.flatMap((paragraph) => [paragraph, ''])
}

const renderFaults = (report: DrillReport): string[] => {
  const lines = [
    '## Faults',
    '',
    ...renderTable(
      [
        'Fault',
        'Target',
        'Client',
        'Predicted at most',
        'Measured span',
        'Longest run',
        'Failed requests',
        'Write safety',
        'Redundancy restored',
        'Runs',
        'Verdict',
      ],
      report.faults.map(renderFaultRow),
    ),
    '',
    'Span: from the first failed request to the last. Longest run: failures without a success between.',
    '',
  ]

  lines.push(
    ...formatHolderOverlaps(report.faults).flatMap((line) => [
      `The virtual IP was ${escapeText(line)}.`,
      '',
    ]),
  )

  const unpassedFaults = report.faults.filter((fault) => fault.verdict !== 'pass')
  if (unpassedFaults.length > 0) {
    lines.push('## Faults that did not pass', '', ...unpassedFaults.flatMap(renderReasons))
  }

  const causeRows = report.faults.flatMap((fault) =>
    formatExplanations(fault).map((text) => [escapeText(fault.title), escapeText(text)]),
  )
  if (causeRows.length > 0) {
    lines.push(
      '## Causes of the outages',
      '',
      ...renderTable(['Fault', 'Finding of quorate doctor'], causeRows),
      '',
    )
  }

  return lines
}

const renderDomains = (report: DrillReport): string[] => [
  '## Failure domains',
  '',
  ...renderTable(
    ['Domain', 'Loss survived', 'Because'],
    report.domains.map((domain) => [
      `${domain.kind} ${escapeText(domain.domain)}`,
      domain.verdict === 'disproved' ? '**disproved**' : domain.verdict,
      escapeText(domain.because.join('; ')),
    ]),
  ),
  '',
]

const renderComparison = ({ comparison }: DrillReport): string[] => {
  if (!comparison) return []

  return [
    `## Compared with ${escapeText(comparison.against)}`,
    '',
    ...(comparison.differences.length > 0
      ? [`Not the same conditions: ${comparison.differences.map(escapeText).join('; ')}.`, '']
      : []),
    ...renderTable(
      ['Fault', 'Now', 'Then', 'Change', 'Because'],
      comparison.rows.map((row) => [
        escapeText(row.title),
        row.nowMs === undefined ? '-' : formatMs(row.nowMs),
        row.thenMs === undefined ? '-' : formatMs(row.thenMs),
        row.ratio === undefined ? row.change : `${row.change} (${row.ratio.toFixed(1)} times)`,
        escapeText(row.because),
      ]),
    ),
    '',
  ]
}

const renderNotApplicable = ({ notApplicable }: DrillReport): string[] => {
  if (!notApplicable) return []

  const rows = notApplicable.map(({ what, because }) => [what, because].map(escapeText))
  return ['## Not applicable', '', ...renderTable(['What', 'Because'], rows), '']
}

const renderEnvironment = ({ computer, cluster, load }: DrillReport): string[] => {
  const hostAccess = cluster.apiOnly ? 'Nodes through the API' : 'Hosts over SSH'
  const provider = computer.lab ? 'Lab on one computer' : hostAccess
  const system = [
    `${computer.cpus} x ${escapeText(computer.cpuModel)}`,
    formatMemorySize(computer.memoryBytes),
    escapeText(computer.os),
    `Linux ${escapeText(computer.kernel)}`,
  ].join(', ')
  const machines = plural(cluster.machines.length, 'machine')
  const loadNote = load ? ` Load: ${describeDrillLoad(load)}.` : ''

  return [
    '## Where it was measured',
    '',
    `${provider}; drill started from: ${system}. ${machines}.${loadNote}`,
    '',
  ]
}

/**
 * Renders the report as GitHub-flavoured Markdown, for pull requests and tickets. Only the HTML
 * report has timelines.
 */
export const renderMarkdownReport = (report: DrillReport): string =>
  [
    ...renderSummary(report),
    ...renderApplications(report),
    ...renderFaults(report),
    ...renderDomains(report),
    ...renderNotApplicable(report),
    ...renderComparison(report),
    ...renderEnvironment(report),
  ].join('\n')
