// The HTML report's section for one fault. Durations below 0.5 ms round to zero and count as none.
// A witness is a minimal example of a consistency violation.

import type { FaultReport, Percentiles, ProbeResult } from '../drill-report.js'
import { formatExplanations } from '../explanation.js'
import { formatInteger, formatMs, formatOutageMs, median, plural } from '../format.js'
import { getOutageLimitMs } from '../prediction.js'
import { getPrimaryProbe } from '../verdict.js'
import { describeHolderOverlap } from '../virtual-ip.js'
import { getFaultAnchor } from './fault-table.js'
import {
  faultVerdictLabels,
  getFaultMark,
  getSafetyMark,
  renderBadge,
  renderMarkIcon,
} from './marks.js'
import { html, type Markup } from './markup.js'
import { renderTimelines } from './timeline.js'

const renderFigure = (name: string, value: Markup | string, detail?: Markup | string): Markup =>
  html`<div><dt>${name}</dt><dd>${value}${detail && html`<small>${detail}</small>`}</dd></div>`

const controlNotes = {
  'must-fail': 'Control: this outage must be detected.',
  'must-hold': 'Control: nothing may fail here.',
} as const

const formatPrediction = (worstMs: number | null): string => {
  if (worstMs === null) return 'no limit'
  return worstMs < 0.5 ? 'nothing' : formatMs(worstMs)
}

const renderMeasurement = (fault: FaultReport): Markup => {
  const probe = getPrimaryProbe(fault)
  const title = `Measured, ${probe?.probe ?? fault.predicted.probe}`
  if (!probe) return renderFigure(title, 'not measured')

  const uncertainty = `± ${formatMs(probe.uncertaintyMs)}`
  if (probe.spanMs < 0.5) {
    return renderFigure(
      title,
      'nothing failed',
      `${formatInteger(probe.total)} requests; ${uncertainty}`,
    )
  }

  const failures = `${formatInteger(probe.failed)} of ${formatInteger(probe.total)} failed`
  const detail = `longest run ${formatMs(probe.longestMs)}; ${failures}; ${uncertainty}`
  return renderFigure(title, formatMs(probe.spanMs), detail)
}

const renderVirtualIp = ({ virtualIp }: FaultReport): Markup | undefined => {
  if (!virtualIp) return undefined

  const gap = virtualIp.gapMs < 0.5 ? 'no gap' : `${formatMs(virtualIp.gapMs)} gap`
  return renderFigure('Virtual IP', gap, describeHolderOverlap(virtualIp))
}

const renderWriteSafety = ({ safety }: FaultReport): Markup => {
  const countProperties = (verdict: FaultReport['safety']['verdict']): number =>
    safety.properties.filter((property) => property.verdict === verdict).length

  const textByVerdict = {
    valid: `all ${formatInteger(safety.acknowledgedWrites)} safe`,
    unknown: 'not certain',
    violated: plural(countProperties('violated'), 'rule broken', 'rules broken'),
  }
  const detail = `${countProperties('valid')} of ${safety.properties.length} rules hold`
  return renderFigure('Acknowledged writes', textByVerdict[safety.verdict], detail)
}

const renderRedundancy = ({ redundancy: { back, tookMs, limitMs } }: FaultReport): Markup => {
  const duration = tookMs === undefined ? 'yes' : formatMs(tookMs)
  const limit = limitMs === undefined ? '' : `; limit ${formatMs(limitMs)}`
  return renderFigure(
    'Redundancy restored',
    back ? duration : 'no',
    `after the fault was reverted${limit}`,
  )
}

const renderKeyFigures = (fault: FaultReport): Markup => {
  const { unknown, formula } = fault.predicted
  const limit = formatPrediction(getOutageLimitMs(fault.predicted))

  return html`<dl class="quick">
${renderFigure(unknown ? 'Limit' : 'Predicted at most', limit, formula)}
${renderMeasurement(fault)}
${renderVirtualIp(fault)}
${renderWriteSafety(fault)}
${renderRedundancy(fault)}
</dl>`
}

const formatLatency = ({ p50, p99 }: Percentiles): string => {
  const formatPercentile = (ms: number | null): string => (ms === null ? '-' : formatMs(ms))
  return p50 === null && p99 === null ? '-' : `${formatPercentile(p50)} / ${formatPercentile(p99)}`
}

const formatErrors = (probe: ProbeResult): string =>
  Object.entries(probe.errors)
    .sort((a, b) => b[1] - a[1])
    .map(([error, times]) => `${error} ${formatInteger(times)}`)
    .join(', ')

/** Empty in the rows of single machines and of the revert, and in reports of earlier releases. */
const renderLimit = ({ limits }: FaultReport, { probe }: ProbeResult): Markup => {
  const limit = limits?.[probe]
  if (!limit) return html`<td></td>`

  const text = limit.ms === null ? 'none' : formatMs(limit.ms)
  return html`<td class="n" title="${limit.because}">${text}</td>`
}

const renderProbeTable = (
  fault: FaultReport,
): Markup => html`<h4>Outage for each class of clients</h4>
<div class="scroll"><table><thead><tr><th scope="col">Client</th>\
<th scope="col" class="n">Limit</th>\
<th scope="col" class="n">Span</th><th scope="col" class="n">Longest run</th>\
<th scope="col" class="n">Windows</th><th scope="col" class="n">Failed</th>\
<th scope="col" class="n">Median / p99 before</th><th scope="col" class="n">during</th>\
<th scope="col" class="n">after</th><th scope="col">Errors</th></tr></thead>
<tbody>${fault.measured.map(
  (result) =>
    html`<tr><th scope="row">${result.probe}</th>${renderLimit(fault, result)}\
<td class="n">${formatOutageMs(result.spanMs)}</td>\
<td class="n">${formatOutageMs(result.longestMs)}</td><td class="n">${result.count}</td>\
<td class="n">${formatInteger(result.failed)} of ${formatInteger(result.total)}${
      result.voided > 0 &&
      html`<br>\
<span class="small">${formatInteger(result.voided)} void</span>`
    }</td>\
<td class="n">${formatLatency(result.latency.before)}</td>\
<td class="n">${formatLatency(result.latency.during)}</td>\
<td class="n">${formatLatency(result.latency.after)}</td>\
<td>${formatErrors(result) || html`<span class="small">none</span>`}</td></tr>`,
)}</tbody></table></div>`

const renderRepeats = (fault: FaultReport): Markup | undefined => {
  if (fault.repeats.length < 2) return undefined

  const spans = fault.repeats.map((repeat) => repeat.spanMs)
  const failures = fault.repeats.filter((repeat) => repeat.verdict !== 'pass').length

  // Rule of three: no failure in n runs leaves a failure rate of at most 3/n with 95 % confidence.
  const bound =
    failures === 0
      ? `; no failure in ${spans.length} runs bounds the failure rate at ${Math.min(100, Math.round(300 / spans.length))} % (95 % confidence)`
      : `; ${failures} did not pass`

  return html`<p class="small">${spans.length} runs: ${spans.map(formatMs).join(', ')}; \
median ${formatMs(median(spans))}, from ${formatMs(Math.min(...spans))} to ${formatMs(Math.max(...spans))}\
${bound}.</p>`
}

const renderWitnesses = (fault: FaultReport): Markup =>
  html`${fault.safety.properties
    .filter((property) => property.verdict !== 'valid')
    .map(
      (property) =>
        html`<div class="${property.verdict === 'violated' ? 'witness' : 'small'}">\
<b>${renderMarkIcon(getSafetyMark(property.verdict), property.verdict)} ${property.title}</b>\
<br>${property.because}.${property.witness && html`<br>${property.witness.says}`}</div>`,
    )}`

const renderCauses = (fault: FaultReport): Markup | undefined =>
  fault.explainedBy &&
  html`<h4>Findings of quorate doctor that explain it</h4>\
<ul>${formatExplanations(fault).map((text) => html`<li>${text}</li>`)}</ul>`

const renderProof = (name: string, { proven, says }: FaultReport['effectProof']): Markup =>
  html`<dt>${name}</dt><dd>${renderBadge(proven ? 'good' : 'open', proven ? 'seen' : 'not seen')} ${says}</dd>`

/**
 * Everything about one fault, on about one printed page: verdict, figures, timelines, clients,
 * proofs, missing data.
 */
export const renderFaultSection = (
  fault: FaultReport,
  index: number,
  leaderCandidates: readonly string[],
): Markup => {
  const mark = getFaultMark(fault.verdict)
  const machines = fault.victim.machines.join(', ')
  const unpassedChecks = fault.redundancy.claims.filter((check) => check.verdict !== 'True')

  const controlNote = fault.control && controlNotes[fault.control]

  return html`<section class="card fault ${mark}" id="${getFaultAnchor(index)}" \
aria-labelledby="${getFaultAnchor(index)}-title">
<header><h3 id="${getFaultAnchor(index)}-title">${fault.title}</h3>\
${renderBadge(mark, faultVerdictLabels[fault.verdict])}
<div class="small">${controlNote} Target: ${fault.victim.role}\
${machines && machines !== fault.victim.role && ` (${machines})`}. <span class="mono">\
${fault.id}</span></div></header>
${
  fault.reasons.length > 0 &&
  html`<ul class="reasons">${fault.reasons.map(
    (reason) => html`<li>\
${reason.says}</li>`,
  )}</ul>`
}
${renderCauses(fault)}${renderKeyFigures(fault)}${renderRepeats(fault)}${renderWitnesses(fault)}
${renderTimelines(fault, leaderCandidates)}
${renderProbeTable(fault)}
<h4>Proof</h4><dl class="kv">${renderProof('in force', fault.effectProof)}\
${renderProof('undone', fault.undoProof)}
${unpassedChecks.map(
  (check) => html`<dt>not back</dt>\
<dd>${renderBadge(check.verdict === 'False' ? 'bad' : 'open', check.verdict)} ${check.claim}: ${check.evidence}</dd>`,
)}</dl>
</section>`
}
