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
  return tookMs === undefined ? 'back' : milliseconds(tookMs)
}

const renderFaultRow = (fault: FaultReport): string[] => {
  const probe = headlineOf(fault)
  const { worstMs } = fault.predicted
  return [
    escapeText(fault.title) + (fault.control ? ' (control)' : ''),
    escapeText(fault.victim.machines.join(', ') || fault.victim.role),
    worstMs === null ? 'no bound' : milliseconds(worstMs),
    probe ? milliseconds(probe.spanMs) : '-',
    probe ? milliseconds(probe.longestMs) : '-',
    probe ? `${count(probe.failed)} of ${count(probe.total)}` : '-',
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
  (report.applications ?? []).flatMap(({ url, says, weaknesses }) => {
    const rows = resultsOf(url, report.faults).map(({ fault, result }) => [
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
      ...renderTable(['Fault', 'Verdict', 'Observed', 'Cause'], rows),
      '',
    ]
  })

const renderSummary = (report: DrillReport): string[] => {
  const { sentence, basis, untried, controls } = summaryOf(report)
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
    moment(report.startedAt),
    `quorate ${escapeText(report.quorate)}`,
    `Kubernetes ${escapeText(cluster.kubernetesVersion)}`,
    escapeText(cluster.topology),
    escapeText(cluster.balancer),
    escapeText(timingInWords(report)),
    `took ${milliseconds(report.tookMs)}`,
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
    ...holderLines(report.faults).flatMap((line) => [
      `The virtual IP was ${escapeText(line)}.`,
      '',
    ]),
  )

  const unpassedFaults = report.faults.filter((fault) => fault.verdict !== 'pass')
  if (unpassedFaults.length > 0) {
    lines.push('## Faults that did not pass', '', ...unpassedFaults.flatMap(renderReasons))
  }

  const causeRows = report.faults.flatMap((fault) =>
    explanationsOf(fault).map((text) => [escapeText(fault.title), escapeText(text)]),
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
        row.nowMs === undefined ? '-' : milliseconds(row.nowMs),
        row.thenMs === undefined ? '-' : milliseconds(row.thenMs),
        row.ratio === undefined ? row.change : `${row.change} (${row.ratio.toFixed(1)} times)`,
        escapeText(row.because),
      ]),
    ),
    '',
  ]
}

const renderEnvironment = ({ computer, cluster, load }: DrillReport): string[] => {
  const provider = computer.lab ? 'Lab on one computer' : 'Hosts over SSH'
  const system = [
    `${computer.cpus} x ${escapeText(computer.cpuModel)}`,
    bytes(computer.memoryBytes),
    escapeText(computer.os),
    `Linux ${escapeText(computer.kernel)}`,
  ].join(', ')
  const machines = plural(cluster.machines.length, 'machine')
  const loadNote = load ? ` Load: ${loadInWords(load)}.` : ''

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
export const reportMarkdown = (report: DrillReport): string =>
  [
    ...renderSummary(report),
    ...renderApplications(report),
    ...renderFaults(report),
    ...renderDomains(report),
    ...renderComparison(report),
    ...renderEnvironment(report),
  ].join('\n')
