// The HTML report's overview table. Each fault has a row with a small SVG chart that compares its
// predicted and measured outage.

import type { DrillReport, FaultReport } from '../drill-report.js'
import { formatInteger, formatMs, formatOutageMs } from '../format.js'
import { formatPredictedOutage, getOutageLimitMs } from '../prediction.js'
import { getPrimaryProbe } from '../verdict.js'
import {
  faultVerdictLabels,
  getFaultMark,
  getSafetyMark,
  renderBadge,
  safetyVerdictLabels,
} from './marks.js'
import { html, type Markup, px } from './markup.js'

const plotLeft = 6
const width = 290
const plotRight = width - 8

/**
 * A logarithmic scale, so that 20 ms and 20 s are both readable. Values below `fromMs` are at the
 * left end.
 */
export interface OutageScale {
  fromMs: number
  toMs: number
}

export const buildOutageScale = (faults: readonly FaultReport[]): OutageScale => {
  const durations = faults.flatMap((fault) => [
    getPrimaryProbe(fault)?.spanMs ?? 0,
    getOutageLimitMs(fault.predicted) ?? 0,
    ...fault.repeats.map((repeat) => repeat.spanMs),
  ])

  const largest = Math.max(1000, ...durations)
  return { fromMs: 10, toMs: 10 ** Math.ceil(Math.log10(largest * 1.05)) }
}

const durationToX = (ms: number, { fromMs, toMs }: OutageScale): number =>
  ms <= fromMs
    ? plotLeft
    : plotLeft + ((plotRight - plotLeft) * Math.log10(ms / fromMs)) / Math.log10(toMs / fromMs)

const listDecades = ({ fromMs, toMs }: OutageScale): number[] => {
  const ticks: number[] = []
  for (let ms = fromMs; ms <= toMs * 1.001; ms *= 10) ticks.push(ms)
  return ticks
}

const formatTick = (ms: number): string => (ms < 1000 ? `${ms} ms` : `${ms / 1000} s`)

const drawAxis = (scale: OutageScale): Markup => {
  const ticks = listDecades(scale)

  // The outer labels are aligned with the edges of the chart.
  const getAlignment = (index: number): { anchor: string; offset: number } => {
    if (index === 0) return { anchor: 'start', offset: -plotLeft }
    if (index === ticks.length - 1) return { anchor: 'end', offset: 8 }
    return { anchor: 'middle', offset: 0 }
  }

  const labels = ticks.map((ms, i) => {
    const { anchor, offset } = getAlignment(i)
    return html`<text x="${px(durationToX(ms, scale) + offset)}" y="12" font-size="10.5" \
class="soft" text-anchor="${anchor}">${formatTick(ms)}</text>`
  })
  return html`<svg class="chart" viewBox="0 0 ${width} 16" aria-hidden="true">${labels}</svg>`
}

/**
 * A track up to the prediction, a bar up to the measured time with the longest outage darker, and a
 * ring for each repetition.
 */
export const drawBulletChart = (fault: FaultReport, scale: OutageScale): Markup => {
  const probe = getPrimaryProbe(fault)
  const worstMs = getOutageLimitMs(fault.predicted)
  const span = probe?.spanMs ?? 0

  const isOverLimit =
    worstMs !== null &&
    probe !== undefined &&
    span > worstMs + probe.uncertaintyMs &&
    fault.control === undefined

  const colour = isOverLimit ? 'var(--bad-fill)' : 'var(--accent-fill)'
  const longestMs = probe?.longestMs ?? 0
  const bound = fault.predicted.unknown ? 'limit' : 'predicted at most'
  const prediction = worstMs === null ? 'no limit predicted' : `${bound} ${formatMs(worstMs)}`
  const description = `${prediction}, measured ${formatMs(span)} from first to last failure, longest run ${formatMs(longestMs)}`
  const toX = (ms: number): number => durationToX(ms, scale)

  const grid = listDecades(scale).map(
    (ms) => html`<path d="M${px(toX(ms))} 0V24" stroke="var(--rule)"/>`,
  )
  const track =
    worstMs !== null &&
    worstMs > 0 &&
    html`<rect x="${plotLeft}" y="5" width="${px(Math.max(1, toX(worstMs) - plotLeft))}" \
height="14" rx="2" fill="var(--track)"/>\
<path d="M${px(toX(worstMs))} 2V22" stroke="var(--ink)" stroke-width="2"/>`

  const bars = html`<rect x="${plotLeft}" y="8" width="${px(Math.max(2, toX(span) - plotLeft))}" \
height="8" rx="1.5" fill="${colour}" opacity=".5"/>\
<rect x="${plotLeft}" y="8" width="${px(Math.max(2, toX(longestMs) - plotLeft))}" height="8" \
rx="1.5" fill="${colour}"/>`
  const noOutageDot = html`<circle cx="${plotLeft}" cy="12" r="4" fill="var(--good-fill)"/>`

  const cross = html`<path d="M${px(toX(span) + 4)} 8l6 8m0-8l-6 8" stroke="var(--bad-fill)" \
stroke-width="2" fill="none"/>`
  const rings = fault.repeats.map(
    (repeat) =>
      html`<circle cx="${px(toX(repeat.spanMs))}" cy="12" r="2.6" fill="var(--card)" \
stroke="var(--ink)" stroke-width="1.2"/>`,
  )

  return html`<svg class="chart" viewBox="0 0 ${width} 24" role="img" aria-label="${description}">\
<title>${description}</title>
${grid}
${track}
${span >= 0.5 ? bars : noOutageDot}
${isOverLimit && cross}
${rings}</svg>`
}

const categoryTitles: Record<FaultReport['category'], string> = {
  control: 'Controls: are the measurements reliable?',
  process: 'Processes',
  machine: 'Machines and zones',
  network: 'Network',
  storage: 'Storage',
  overload: 'Overload',
}

export const getFaultAnchor = (index: number): string => `fault-${index + 1}`

const renderRow = (fault: FaultReport, index: number, scale: OutageScale): Markup => {
  const probe = getPrimaryProbe(fault)
  const { redundancy, safety } = fault
  const recovery = redundancy.tookMs === undefined ? 'yes' : formatMs(redundancy.tookMs)

  return html`<tr><th scope="row"><a href="#${getFaultAnchor(index)}">${fault.title}</a>\
<span>${fault.victim.machines.join(', ') || fault.victim.role}</span></th>
<td>${drawBulletChart(fault, scale)}</td>
<td class="n">${formatPredictedOutage(fault.predicted, { unbounded: 'no limit', format: formatOutageMs })}</td>
<td class="n"><b>${probe ? formatOutageMs(probe.spanMs) : '-'}</b><br>\
<span class="soft small">${probe?.probe}</span></td>
<td class="n">${
    probe
      ? html`${formatInteger(probe.failed)}\
<span class="soft small"> of ${formatInteger(probe.total)}</span>`
      : '-'
  }</td>
<td class="w">${renderBadge(getSafetyMark(safety.verdict), safetyVerdictLabels[safety.verdict])}</td>
<td class="n">${redundancy.back ? recovery : renderBadge('bad', 'no')}</td>
<td class="n">${Math.max(1, fault.repeats.length)}</td>
<td class="w">${renderBadge(getFaultMark(fault.verdict), faultVerdictLabels[fault.verdict])}</td></tr>`
}

const categoryOrder: readonly FaultReport['category'][] = [
  'control',
  'process',
  'machine',
  'network',
  'storage',
  'overload',
]

const renderCategory = (
  category: FaultReport['category'],
  faults: readonly FaultReport[],
  scale: OutageScale,
): Markup | undefined => {
  const rows = [...faults.entries()]
    .filter(([, fault]) => fault.category === category)
    .map(([index, fault]) => renderRow(fault, index, scale))
  if (rows.length === 0) return undefined

  return html`<tr class="group">\
<th colspan="9" scope="rowgroup">${categoryTitles[category]}</th></tr>${rows}`
}

/**
 * All faults in one table: predicted and measured times on one scale, safety, redundancy, verdict.
 */
export const faultTable = (report: DrillReport): Markup => {
  const scale = buildOutageScale(report.faults)
  const groups = categoryOrder.map((category) => renderCategory(category, report.faults, scale))

  return html`<div class="card scroll"><table class="faults">\
<caption class="hidden">Predicted and measured outage of every fault</caption>
<thead><tr><th scope="col">Fault and target</th>\
<th scope="col">Predicted and measured${drawAxis(scale)}</th>\
<th scope="col" class="n">Predicted<br>at most</th><th scope="col" class="n">Measured</th>\
<th scope="col" class="n">Failed<br>requests</th><th scope="col">Writes</th>\
<th scope="col" class="n">Redundancy<br>restored after</th><th scope="col" class="n">Runs</th>\
<th scope="col">Verdict</th></tr></thead>
<tbody>${groups}</tbody></table></div>
<ul class="legend"><li><svg viewBox="0 0 22 12" aria-hidden="true">\
<rect y="1" width="18" height="10" fill="var(--track)"/>\
<path d="M18 0V12" stroke="var(--ink)" stroke-width="2"/></svg>predicted at most</li>
<li><svg viewBox="0 0 22 12" aria-hidden="true">\
<rect y="2" width="22" height="8" fill="var(--accent-fill)" opacity=".5"/>\
<rect y="2" width="12" height="8" fill="var(--accent-fill)"/></svg>measured: \
longest run of failures, and span from first to last failure</li>
<li><svg viewBox="0 0 22 12" aria-hidden="true">\
<circle cx="11" cy="6" r="3" fill="var(--card)" stroke="var(--ink)" \
stroke-width="1.2"/></svg>each repeat</li>
<li><svg viewBox="0 0 22 12" aria-hidden="true">\
<circle cx="11" cy="6" r="4" fill="var(--good-fill)"/></svg>nothing failed</li>\
<li>logarithmic scale</li></ul>`
}
