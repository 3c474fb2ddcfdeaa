// The banner at the top of the HTML report: the verdict, a score gauge and four key figures. The
// cap is the highest score that the drill's results allow (../score.ts). `open` means inconclusive.

import type { DrillReport, FaultReport } from '../drill-report.js'
import { formatInteger, formatMs, plural, toMidSentence } from '../format.js'
import { getOutageLimitMs } from '../prediction.js'
import type { Summary, Tone } from '../summary.js'
import { getPrimaryProbe } from '../verdict.js'
import { renderBadge } from './marks.js'
import { html, type Markup, px } from './markup.js'

const controlNotes: Record<Summary['controls'], string> = {
  passed: 'and both controls: no outage without a fault, and a real outage was detected',
  failed: 'but a control failed',
  'not run': 'but the controls were not run',
}

const getGaugeTone = (cap: number): Tone => {
  if (cap < 50) return 'bad'
  return cap < 100 ? 'open' : 'good'
}

/** The SVG coordinates of the point at `share` (0 to 1) of the way along the gauge. */
const formatPoint = (share: number, radius: number): string => {
  const angle = ((135 + 270 * share) * Math.PI) / 180
  return `${px(75 + radius * Math.cos(angle))} ${px(75 + radius * Math.sin(angle))}`
}

/** Draws the score as a three-quarter circle, with a tick at its cap. */
const drawGauge = (value: number, cap: number): Markup => {
  const tone = getGaugeTone(cap)
  const radius = 62

  const buildArcPath = (share: number): string => {
    const start = formatPoint(0, radius)
    const largeArcFlag = share * 270 > 180 ? 1 : 0
    return `M${start}A${radius} ${radius} 0 ${largeArcFlag} 1 ${formatPoint(share, radius)}`
  }
  const buildTickPath = (share: number): string =>
    `M${formatPoint(share, radius - 11)}L${formatPoint(share, radius + 11)}`

  return html`<svg viewBox="0 0 150 140" role="img" \
aria-label="Score ${value} of 100, at most ${cap} possible">
<path d="${buildArcPath(1)}" fill="none" stroke="var(--track)" stroke-width="11" \
stroke-linecap="round"/>
${
  value > 0 &&
  html`<path d="${buildArcPath(value / 100)}" fill="none" \
stroke="var(--${tone}-fill)" stroke-width="11" stroke-linecap="round"/>`
}
${cap < 100 && html`<path d="${buildTickPath(cap / 100)}" stroke="var(--ink)" stroke-width="2.5"/>`}
<text x="75" y="86" text-anchor="middle" font-size="42" font-weight="650" letter-spacing="-1.5">\
${value}</text>
<text x="75" y="107" text-anchor="middle" font-size="12.5" class="soft">of 100</text></svg>`
}

const renderTile = (figure: string, caption: string, detail: Markup | string): Markup =>
  html`<div class="card tile"><div class="figure">${figure}</div><div class="what">${caption}</div>\
<div class="small">${detail}</div></div>`

const isWithinPrediction = (fault: FaultReport): boolean => {
  const probe = getPrimaryProbe(fault)
  const worstMs = getOutageLimitMs(fault.predicted)
  if (fault.control !== undefined || probe === undefined || worstMs === null) return false

  return probe.spanMs <= worstMs + probe.uncertaintyMs
}

const renderFailoverTile = (report: DrillReport, { worst, faults }: Summary): Markup => {
  if (!worst) return renderTile('-', 'longest failover', 'nothing was measured')

  const onTimeCount = report.faults.filter(isWithinPrediction).length
  const source = `${worst.probe.probe}, ${toMidSentence(worst.fault.title)}`
  const bound = report.cluster.apiOnly ? 'the limit' : 'their prediction'
  const detail = `${source}; ${onTimeCount} of ${faults.total} within ${bound}`
  return renderTile(formatMs(worst.probe.spanMs), 'longest failover', detail)
}

const renderWritesTile = (
  { cluster }: DrillReport,
  { unsafe, acknowledgedWrites }: Summary,
): Markup => {
  const sources = cluster.apiOnly ? 'through the endpoint' : 'at every API server and etcd member'
  const detail = `of ${formatInteger(acknowledgedWrites)}, checked ${sources}`
  if (unsafe > 0) {
    return renderTile(plural(unsafe, 'fault'), 'with lost or corrupted writes', detail)
  }
  return renderTile('0 lost', 'acknowledged writes', detail)
}

const describeDomains = ({ disproved, open }: Summary['domains']): string => {
  if (disproved > 0) return `${disproved} disproved, ${open} not proven`
  return open > 0 ? `${open} not proven` : 'the cluster survived the loss of each'
}

/** Renders the top of the report: the verdict, the score and why it is capped, and four figures. */
export const renderHero = (report: DrillReport, summary: Summary): Markup => {
  const { faults, domains, untried } = summary
  const { score } = report

  return html`<section class="card hero ${summary.tone}" aria-labelledby="verdict">
<div>${renderBadge(summary.tone, summary.label)}
<h1 id="verdict">${summary.sentence}</h1>
<p>${summary.basis}</p>${report.ended && html`<p>The drill ended early: ${report.ended}.</p>`}\
${
  untried &&
  html`<p>Not tried: ${untried.what}. To try more, run <span class="mono">\
${untried.command}</span></p>`
}</div>
${
  !score.void &&
  html`<div class="gauge">${drawGauge(score.value, score.cap)}\
<div class="small">${score.cap < 100 ? `capped at ${score.cap}` : 'score'}</div></div>`
}
</section>
<div class="tiles">
${renderTile(`${faults.passed} of ${faults.total}`, 'faults passed', controlNotes[summary.controls])}
${renderFailoverTile(report, summary)}
${renderWritesTile(report, summary)}
${renderTile(`${domains.proven} of ${domains.total}`, 'failure domains proven', describeDomains(domains))}
</div>
${
  !score.void &&
  score.because.length > 0 &&
  html`<p class="small" \
style="margin-top:12px">Score: ${score.because.join('; ')}.</p>`
}`
}
