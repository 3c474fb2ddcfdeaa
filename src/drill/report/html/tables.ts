import { getVipManager } from '../../../virtual-ip/managers.js'
import { propertyIds } from '../../history/types.js'
import type { Comparison, ComparisonRow } from '../comparison.js'
import type { DrillReport, FaultReport } from '../drill-report.js'
import { formatMemorySize, formatMs, formatOutageMs, formatUtcMinute } from '../format.js'
import { describeDrillLoad } from '../load.js'
import { listLayoutFacts } from '../timing-source.js'
import { getFaultAnchor } from './fault-table.js'
import { getDomainMark, getSafetyMark, type Mark, renderBadge, renderMarkIcon } from './marks.js'
import { html, type Markup } from './markup.js'

/** Each failure domain with its verdict and the faults that prove it. */
export const renderDomainTable = (
  report: DrillReport,
): Markup => html`<div class="card scroll"><table><thead><tr><th scope="col">Failure domain</th>\
<th scope="col">Loss survived</th><th scope="col">Because</th></tr></thead>
<tbody>${report.domains.map(
  (domain) =>
    html`<tr><th scope="row" class="w">${domain.kind} ${domain.domain}</th>\
<td class="w">${renderBadge(getDomainMark(domain.verdict), domain.verdict)}</td>\
<td>${domain.because.join('; ')}</td></tr>`,
)}</tbody></table></div>`

const propertyLabels: Record<(typeof propertyIds)[number], string> = {
  'acknowledged-writes-present': 'acknowledged, present',
  'refused-writes-absent': 'refused, absent',
  'writes-applied-once': 'applied once',
  'compare-and-swap-chain': 'swap chain complete',
  'revisions-monotone': 'revisions increase',
  'one-content-per-revision': 'one content per revision',
  'reads-fresh': 'reads fresh',
  'watch-ordered': 'watch in order',
  'watch-complete': 'watch complete',
  'register-linearizable': 'one order per key',
  'hashes-equal': 'members equal',
}

const renderSafetyRow = (fault: FaultReport, index: number): Markup => {
  const cells = propertyIds.map((id) => {
    const result = fault.safety.properties.find(({ property }) => property === id)
    const icon = result
      ? renderMarkIcon(getSafetyMark(result.verdict), `${result.verdict}: ${result.because}`)
      : renderMarkIcon('plain', 'not evaluated')
    return html`<td>${icon}</td>`
  })

  return html`<tr><th scope="row">\
<a href="#${getFaultAnchor(index)}">${fault.title}</a></th>${cells}</tr>`
}

const renderLegendItem = (mark: Mark, text: string): Markup =>
  html`<li>${renderMarkIcon(mark, '')}${text}</li>`

const renderSafetyLegend = (): Markup[] => [
  renderLegendItem('good', 'holds'),
  renderLegendItem('bad', 'violated'),
  renderLegendItem('open', 'unknown: no data, or the check timed out'),
]

/** Renders a matrix with a row per fault and a column per safety property. */
export const renderSafetyTable = (
  report: DrillReport,
): Markup => html`<div class="card scroll"><table class="matrix"><thead><tr>\
<th scope="col">Fault</th>${propertyIds.map(
  (id) => html`<th scope="col">\
${propertyLabels[id]}</th>`,
)}</tr></thead>
<tbody>${report.faults.map(renderSafetyRow)}</tbody></table></div>
<ul class="legend">${renderSafetyLegend()}</ul>`

const changeMark: Record<ComparisonRow['change'], Mark> = {
  better: 'good',
  worse: 'bad',
  same: 'plain',
  new: 'open',
  gone: 'open',
}

/** How many times shorter or longer. Omitted if it contradicts the direction of the change. */
const describeChange = ({ change, ratio }: ComparisonRow): string => {
  if (ratio === undefined) return change
  if (change === 'better' && ratio >= 1) return `${change}, ${ratio.toFixed(1)} times shorter`
  if (change === 'worse' && ratio < 1) return `${change}, ${(1 / ratio).toFixed(1)} times longer`

  return change
}

const formatMedian = (ms: number | undefined): string =>
  ms === undefined ? '-' : formatOutageMs(ms)

/** Comparison with another run, with the minimum difference that is not random. */
export const renderComparisonTable = ({ differences, rows }: Comparison): Markup => html`${
  differences.length > 0 &&
  html`<p \
class="note">The conditions were not the same: ${differences.join('; ')}.</p>`
}
<div class="card scroll"><table><thead><tr><th scope="col">Fault</th>\
<th scope="col" class="n">Now</th><th scope="col" class="n">Then</th><th scope="col">Change</th>\
<th scope="col">Because</th></tr></thead>
<tbody>${rows.map(
  (row) =>
    html`<tr><th scope="row">${row.title}</th><td class="n">${formatMedian(row.nowMs)}</td>\
<td class="n">${formatMedian(row.thenMs)}</td>\
<td class="w">${renderBadge(changeMark[row.change], describeChange(row))}</td>\
<td>${row.because}</td></tr>`,
)}</tbody></table></div>`

const renderDefinitionList = (entries: readonly (readonly [string, string | number])[]): Markup =>
  html`<dl class="kv">${entries.map(
    ([name, value]) => html`<dt>${name}</dt>\
<dd>${value}</dd>`,
  )}</dl>`

const predictionNote = html`<li>Predictions are calculated from the timing profile. \
They are an upper bound, not an average.</li>`

/** The computer, the method, and the timings behind the predictions. */
export const renderMethodSection = (report: DrillReport): Markup => {
  const { computer, cluster, timing } = report
  const detection = getVipManager(cluster)?.outages.detection(timing)

  const environment = renderDefinitionList([
    [
      'machines',
      computer.lab
        ? `${cluster.machines.length}, in a lab on one computer: they share its CPUs and disk`
        : `${cluster.machines.length} ${cluster.apiOnly ? 'nodes through the API' : 'hosts over SSH'}`,
    ],
    [
      'computer',
      `${computer.cpus} x ${computer.cpuModel}, ${formatMemorySize(computer.memoryBytes)}`,
    ],
    ['system', `${computer.os}, Linux ${computer.kernel}, Node ${computer.node}`],
    [
      'cluster',
      [`Kubernetes ${cluster.kubernetesVersion}`, ...listLayoutFacts(cluster)].join(', '),
    ],
    ['started', `${formatUtcMinute(report.startedAt)}, took ${formatMs(report.tookMs)}`],
    ...(report.load ? [['load', describeDrillLoad(report.load)] as const] : []),
    ...(report.seed === undefined ? [] : [['seed', report.seed] as const]),
    ['quorate', report.quorate],
  ])

  const timingProfile = renderDefinitionList([
    ...(detection ? [[detection.name, `${detection.ms} ms`] as const] : []),
    [
      'check of the local proxy',
      `every ${timing.vrrpCheck.intervalMs} ms, ${timing.vrrpCheck.fall} failures`,
    ],
    [
      'check of each API server',
      `/readyz every ${timing.backendCheck.intervalMs} ms, timeout ${timing.backendCheck.timeoutMs} ms, ${timing.backendCheck.fall} failures`,
    ],
    ['proxy connect', `${timing.connectMs} ms, ${timing.retries} retries, to another server`],
    ['etcd heartbeat, election', `${timing.etcd.heartbeatMs} ms, ${timing.etcd.electionMs} ms`],
    ['leader lease', `${timing.lease.durationMs} ms, renewed within ${timing.lease.renewMs} ms`],
    ['node grace', formatMs(timing.node.monitorGraceMs)],
    [
      'HTTP/2 ping',
      `after ${timing.http2.readIdleMs} ms idle, ${timing.http2.pingMs} ms to respond`,
    ],
  ])

  return html`<div class="card pad two"><div><h4>Where</h4>${environment}</div>\
${!cluster.apiOnly && html`<div><h4>Timing profile ${timing.name}</h4>${timingProfile}</div>`}</div>
<ul class="plain small" style="margin-top:14px">
<li>Requests are sent on a schedule and do not wait for earlier responses. \
Their times are the scheduled ones. \
Requests that were due while the load client stalled are not counted.</li>
<li>Span: from the first failed request to the last. Longest run: \
failures without a success between them. Both are accurate to one interval.</li>
<li>A write is acknowledged if its response reported success. \
A write without a response may have been applied once or not at all; both are correct.</li>
<li>Faults that were not injected or could not be evaluated do not count as passed.</li>
${!cluster.apiOnly && predictionNote}</ul>`
}
