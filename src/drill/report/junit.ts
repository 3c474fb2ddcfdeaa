import type { ApplicationReport, ApplicationResult } from './application-report.js'
import type { DrillReport, FaultReport } from './drill-report.js'
import { formatMs } from './format.js'
import { getPrimaryProbe } from './verdict.js'

/** Escapes text for XML 1.0 and replaces characters that XML forbids. */
const escapeXml = (text: string): string =>
  text
    // XML does not allow lone surrogates and most control characters, even as references.
    .replace(/[^\t\n\r\u0020-\uD7FF\uE000-\uFFFD\u{10000}-\u{10FFFF}]/gu, '\uFFFD')
    .replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`)
    .replace(/[\t\n\r]/g, (character) => `&#${character.charCodeAt(0)};`)

const formatSeconds = (ms: number): string => (Math.max(0, ms) / 1000).toFixed(3)

const listProperties = (fault: FaultReport): [string, string][] => {
  const probe = getPrimaryProbe(fault)
  const { worstMs, formula, seriousMs } = fault.predicted
  const entries: [string, string | undefined][] = [
    ['probe', probe?.probe ?? fault.predicted.probe],
    ['predicted_ms', worstMs === null ? undefined : String(Math.round(worstMs))],
    ['predicted_by', formula],
    ['limit_ms', seriousMs?.toString()],
    ['measured_span_ms', probe && String(Math.round(probe.spanMs))],
    ['measured_longest_ms', probe && String(Math.round(probe.longestMs))],
    ['failed_requests', probe && String(probe.failed)],
    ['requests', probe && String(probe.total)],
    ['safety', fault.safety.verdict],
    ['acknowledged_writes', String(fault.safety.acknowledgedWrites)],
    [
      'redundancy_back_ms',
      fault.redundancy.tookMs === undefined
        ? undefined
        : String(Math.round(fault.redundancy.tookMs)),
    ],
    ['runs', String(Math.max(1, fault.repeats.length))],
  ]

  return entries.filter((entry): entry is [string, string] => entry[1] !== undefined)
}

const formatReasons = (fault: FaultReport): string =>
  fault.reasons.map((reason) => reason.says).join('; ') || fault.verdict

const describeFailure = (fault: FaultReport): string => {
  const lines = fault.reasons.map((reason) => `${reason.kind}: ${reason.says}`)

  const probe = getPrimaryProbe(fault)
  if (probe) {
    lines.push(
      `measured: ${formatMs(probe.spanMs)} from first to last failure, longest run ${formatMs(probe.longestMs)}, on ${probe.probe}`,
    )
  }
  for (const { witness } of fault.safety.properties) {
    if (witness) lines.push(`witness: ${witness.says}`)
  }

  return lines.join('\n')
}

const renderFaultCase = (fault: FaultReport): string[] => {
  const machines = fault.victim.machines.join(', ')
  const name = `${fault.id} on ${fault.victim.role}${machines ? ` (${machines})` : ''}`
  const time = formatSeconds(fault.timeline.toMs - fault.timeline.fromMs)
  const detail = describeFailure(fault)

  const lines = [
    `    <testcase classname="quorate.drill.${escapeXml(fault.category)}" name="${escapeXml(name)}" time="${time}">`,
  ]
  lines.push('      <properties>')
  for (const [key, value] of listProperties(fault)) {
    lines.push(`        <property name="${escapeXml(key)}" value="${escapeXml(value)}"/>`)
  }
  lines.push('      </properties>')

  if (fault.verdict === 'fail') {
    lines.push(
      `      <failure type="${escapeXml(fault.reasons[0]?.kind ?? 'fail')}" message="${escapeXml(formatReasons(fault))}">${escapeXml(detail)}</failure>`,
    )
  }

  if (fault.verdict === 'not-evaluated') {
    lines.push(`      <skipped message="${escapeXml(formatReasons(fault))}"/>`)
  }

  lines.push('    </testcase>')
  return lines
}

const renderApplicationCase = (
  fault: FaultReport,
  { url, verdict, says, causes }: ApplicationResult,
): string[] => {
  const name = escapeXml(`${url} in ${fault.id} on ${fault.victim.role}`)
  const lines = [`    <testcase classname="quorate.drill.application" name="${name}" time="0.000">`]

  if (verdict === 'fail') {
    const detail = escapeXml(causes.map((cause) => cause.says).join('\n'))
    lines.push(`      <failure type="application" message="${escapeXml(says)}">${detail}</failure>`)
  }
  if (verdict === 'not-evaluated') lines.push(`      <skipped message="${escapeXml(says)}"/>`)

  return [...lines, '    </testcase>']
}

/** Without this case, an application that no fault hit would have only cases that pass. */
const renderMissingHitCase = ({ url, says, notHit }: ApplicationReport): string[] => [
  `    <testcase classname="quorate.drill.application" name="${escapeXml(url)}" time="0.000">`,
  `      <skipped message="${escapeXml(`${says}. To test it, run: ${notHit?.command}`)}"/>`,
  '    </testcase>',
]

/** Renders the count and time attributes of a test suite. */
const renderTotals = (
  faults: readonly FaultReport[],
  results: readonly Pick<ApplicationResult, 'verdict'>[] = [],
): string => {
  const cases = [...faults, ...results]
  const failures = cases.filter(({ verdict }) => verdict === 'fail').length
  const skipped = cases.filter(({ verdict }) => verdict === 'not-evaluated').length
  const totalMs = faults.reduce((sum, { timeline }) => sum + timeline.toMs - timeline.fromMs, 0)

  return `tests="${cases.length}" failures="${failures}" errors="0" skipped="${skipped}" time="${formatSeconds(totalMs)}"`
}

/**
 * Renders the report as JUnit XML, with a suite per fault category and one for the applications.
 * Each fault and victim is a test case, with the prediction and result as properties. Cases that
 * were not evaluated are marked as skipped.
 */
export const renderJunitReport = (report: DrillReport): string => {
  const categories = [...new Set(report.faults.map((fault) => fault.category))]

  const missedApplications = report.applications?.filter(({ notHit }) => notHit) ?? []
  const results = [
    ...missedApplications,
    ...report.faults.flatMap((fault) => fault.applications ?? []),
  ]
  const name = `quorate drill ${report.cluster.name}`
  const lines = [
    '<?xml version="1.0" encoding="UTF-8"?>',
    `<testsuites name="${escapeXml(name)}" ${renderTotals(report.faults, results)}>`,
  ]

  for (const category of categories) {
    const faults = report.faults.filter((fault) => fault.category === category)
    const timestamp = escapeXml(report.startedAt.replace(/(\.\d+)?Z$/, ''))
    lines.push(
      `  <testsuite name="${escapeXml(category)}" timestamp="${timestamp}" ${renderTotals(faults)}>`,
      ...faults.flatMap(renderFaultCase),
      '  </testsuite>',
    )
  }

  if (results.length > 0) {
    const cases = report.faults.flatMap((fault) =>
      (fault.applications ?? []).flatMap((result) => renderApplicationCase(fault, result)),
    )

    lines.push(
      `  <testsuite name="application" ${renderTotals([], results)}>`,
      ...missedApplications.flatMap(renderMissingHitCase),
      ...cases,
      '  </testsuite>',
    )
  }

  lines.push('</testsuites>')
  return `${lines.join('\n')}\n`
}
