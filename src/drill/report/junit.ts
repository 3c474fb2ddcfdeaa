import type { ApplicationResult } from './application-report.js'
import type { DrillReport, FaultReport } from './drill-report.js'
import { milliseconds } from './format.js'
import { headlineOf } from './verdict.js'

/** Escapes text for XML 1.0 and replaces characters that XML forbids. */
const xml = (text: string): string =>
  text
    // XML does not allow lone surrogates and most control characters, even as references.
    .replace(/[^\t\n\r\u0020-\uD7FF\uE000-\uFFFD\u{10000}-\u{10FFFF}]/gu, '\uFFFD')
    .replace(/[&<>"']/g, (character) => `&#${character.charCodeAt(0)};`)
    .replace(/[\t\n\r]/g, (character) => `&#${character.charCodeAt(0)};`)

const seconds = (ms: number): string => (Math.max(0, ms) / 1000).toFixed(3)

const propertiesOf = (fault: FaultReport): [string, string][] => {
  const probe = headlineOf(fault)
  const { worstMs, formula } = fault.predicted
  const entries: [string, string | undefined][] = [
    ['probe', probe?.probe ?? fault.predicted.probe],
    ['predicted_ms', worstMs === null ? undefined : String(Math.round(worstMs))],
    ['predicted_by', formula],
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

const messageOf = (fault: FaultReport): string =>
  fault.reasons.map((reason) => reason.says).join('; ') || fault.verdict

const caseOf = (fault: FaultReport): string[] => {
  const machines = fault.victim.machines.join(', ')
  const name = `${fault.id} on ${fault.victim.role}${machines ? ` (${machines})` : ''}`
  const time = seconds(fault.timeline.toMs - fault.timeline.fromMs)
  const probe = headlineOf(fault)

  const detail = [
    ...fault.reasons.map((reason) => `${reason.kind}: ${reason.says}`),
    ...(probe
      ? [
          `measured: ${milliseconds(probe.spanMs)} from first to last failure, longest run ${milliseconds(probe.longestMs)}, on ${probe.probe}`,
        ]
      : []),
    ...fault.safety.properties.flatMap((property) =>
      property.witness ? [`witness: ${property.witness.says}`] : [],
    ),
  ].join('\n')

  const lines = [
    `    <testcase classname="quorate.drill.${xml(fault.category)}" name="${xml(name)}" time="${time}">`,
  ]
  lines.push('      <properties>')
  for (const [key, value] of propertiesOf(fault)) {
    lines.push(`        <property name="${xml(key)}" value="${xml(value)}"/>`)
  }
  lines.push('      </properties>')
  if (fault.verdict === 'fail') {
    lines.push(
      `      <failure type="${xml(fault.reasons[0]?.kind ?? 'fail')}" message="${xml(messageOf(fault))}">${xml(detail)}</failure>`,
    )
  }

  if (fault.verdict === 'not-evaluated') {
    lines.push(`      <skipped message="${xml(messageOf(fault))}"/>`)
  }
  lines.push('    </testcase>')
  return lines
}

const applicationCase = (
  fault: FaultReport,
  { url, verdict, says, causes }: ApplicationResult,
): string[] => [
  `    <testcase classname="quorate.drill.application" name="${xml(`${url} in ${fault.id} on ${fault.victim.role}`)}" time="0.000">`,
  ...(verdict === 'fail'
    ? [
        `      <failure type="application" message="${xml(says)}">${xml(causes.map((cause) => cause.says).join('\n'))}</failure>`,
      ]
    : []),
  ...(verdict === 'not-evaluated' ? [`      <skipped message="${xml(says)}"/>`] : []),
  '    </testcase>',
]

/**
 * JUnit XML: a suite for each category and one for the applications, a case for each fault and
 * machine, with prediction and result as properties. Not evaluated = skipped.
 */
export const reportJunit = (report: DrillReport): string => {
  const categories = [...new Set(report.faults.map((fault) => fault.category))]

  const counts = (
    faults: readonly FaultReport[],
    results: readonly ApplicationResult[] = [],
  ): string => {
    const having = (verdict: string): number =>
      [...faults, ...results].filter((one) => one.verdict === verdict).length

    const time = seconds(
      faults.reduce((sum, one) => sum + one.timeline.toMs - one.timeline.fromMs, 0),
    )
    return `tests="${faults.length + results.length}" failures="${having('fail')}" errors="0" skipped="${having('not-evaluated')}" time="${time}"`
  }

  const results = report.faults.flatMap((fault) => fault.applications ?? [])
  const name = `quorate drill ${report.cluster.name}`
  const lines = [
    '<?xml version="1.0" encoding="UTF-8"?>',
    `<testsuites name="${xml(name)}" ${counts(report.faults, results)}>`,
  ]

  for (const category of categories) {
    const own = report.faults.filter((fault) => fault.category === category)
    lines.push(
      `  <testsuite name="${xml(category)}" timestamp="${xml(report.startedAt.replace(/(\.\d+)?Z$/, ''))}" ${counts(own)}>`,
    )
    for (const one of own) lines.push(...caseOf(one))
    lines.push('  </testsuite>')
  }

  if (results.length > 0) {
    const cases = report.faults.flatMap((fault) =>
      (fault.applications ?? []).flatMap((result) => applicationCase(fault, result)),
    )

    lines.push(
      `  <testsuite name="application" ${counts([], results)}>`,
      ...cases,
      '  </testsuite>',
    )
  }

  lines.push('</testsuites>')
  return `${lines.join('\n')}\n`
}
