import type { DrillReport } from './drill-report.js'
import { formatUtcMinute } from './format.js'
import { renderApplicationTable } from './html/applications.js'
import { renderFaultSection } from './html/fault-section.js'
import { faultTable } from './html/fault-table.js'
import { renderHero } from './html/hero.js'
import { html, Markup } from './html/markup.js'
import { style } from './html/style.js'
import {
  renderComparisonTable,
  renderDomainTable,
  renderMethodSection,
  renderSafetyTable,
} from './html/tables.js'
import { drawReportTopology } from './html/topology.js'
import { summarizeReport } from './summary.js'
import { describeTimingSource } from './timing-source.js'

const renderSection = (id: string, title: string, note: string, content: Markup): Markup =>
  html`<section aria-labelledby="${id}"><h2 id="${id}">${title}</h2>\
<p class="note">${note}</p>${content}</section>`

const renderApplications = (report: DrillReport): Markup =>
  renderSection(
    'applications',
    'Your applications',
    'An application passes if a fault took away one of its replicas, and it always served again within the limit, while the fault was still active. Each has a lane in the timelines below.',
    renderApplicationTable(report),
  )

const renderFaults = (report: DrillReport): Markup => {
  const source = report.cluster.observed
    ? 'the configuration and the findings of quorate doctor'
    : 'the timing profile'
  const basis = report.cluster.apiOnly
    ? 'The settings of the cluster are unknown, so a limit takes the place of the prediction.'
    : `The predictions are calculated from ${source}.`

  return renderSection(
    'faults',
    'Every fault: predicted and measured',
    `The outage for a client that opens a new connection to the endpoint for each request. ${basis}`,
    faultTable(report),
  )
}

const renderDomains = (report: DrillReport): Markup =>
  renderSection(
    'domains',
    'Which losses does the cluster survive?',
    'Proven: it was lost in this drill, and every fault with this loss passed. Disproved: the API was not available until it returned, or writes were lost. Not proven: everything else. The loss of one machine proves nothing about another.',
    html`<div class="card pad">${drawReportTopology(report)}</div>\
<div style="height:14px"></div>${renderDomainTable(report)}`,
  )

const renderSafety = (report: DrillReport): Markup =>
  renderSection(
    'safety',
    'Write safety',
    'Checked with the recorded history of all requests.',
    renderSafetyTable(report),
  )

const renderNotApplicable = ({ notApplicable }: DrillReport): Markup | undefined => {
  const items = notApplicable?.map(({ what, because }) => html`<li><b>${what}</b>: ${because}</li>`)

  return (
    items &&
    renderSection(
      'not-applicable',
      'Not applicable',
      'The drill had only a kubeconfig, so it proves nothing about the following.',
      html`<div class="card pad"><ul class="plain">${items}</ul></div>`,
    )
  )
}

const renderComparison = ({ comparison }: DrillReport): Markup | undefined =>
  comparison &&
  renderSection(
    'comparison',
    `Compared with ${comparison.against}`,
    'Medians of the span from first to last failure. Differences within the normal variation are not counted.',
    renderComparisonTable(comparison),
  )

/** The machines that can be leaders. Each gets its own colour in the timelines. */
const listLeaderCandidates = ({ cluster: { machines } }: DrillReport): string[] => {
  const candidates = machines.filter(
    ({ roles }) => roles.length === 0 || roles.includes('control-plane') || roles.includes('etcd'),
  )
  return (candidates.length > 0 ? candidates : machines).map((machine) => machine.name)
}

/**
 * The report as a single HTML page without external resources or scripts. Summary first, then the
 * table of faults, failure domains, write safety, a section with timelines for each fault, and the
 * method. Supports light and dark mode and prints on A4. Every colour also has a text or shape. All
 * names are escaped, and a content security policy prevents loading and running anything.
 */
export const renderHtmlReport = (report: DrillReport): string => {
  const summary = summarizeReport(report)
  const { cluster, comparison } = report
  const leaderCandidates = listLeaderCandidates(report)

  const page = html`<!doctype html>
<html lang="en"><head><meta charset="utf-8">\
<meta name="viewport" content="width=device-width,initial-scale=1">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'; \
img-src data:; base-uri 'none'; form-action 'none'">
<meta name="generator" content="quorate ${report.quorate}">\
<meta name="color-scheme" content="light dark"><link rel="icon" href="data:,">
<title>Failover drill of ${cluster.name}, ${formatUtcMinute(report.startedAt)}</title>\
<style>${new Markup(style)}</style></head>
<body><svg width="0" height="0" style="position:absolute" aria-hidden="true"><defs>\
<pattern id="hatch" width="6" \
height="6" patternUnits="userSpaceOnUse" patternTransform="rotate(45)">\
<path d="M0 0V6" stroke="#fff" stroke-width="2" opacity=".45"/></pattern></defs></svg>
<header class="top"><div><b>Failover drill of ${cluster.name}</b> &nbsp;${formatUtcMinute(report.startedAt)}, Kubernetes ${cluster.kubernetesVersion}, ${describeTimingSource(report)}</div>
<nav aria-label="Sections"><a href="#faults">Faults</a><a href="#domains">Failure domains</a>\
<a href="#safety">Write safety</a>${comparison && html`<a href="#comparison">Comparison</a>`}\
<a href="#details">Each fault</a><a href="#method">Method</a></nav></header>
<main>
${renderHero(report, summary)}${report.applications && renderApplications(report)}
${renderFaults(report)}
${renderDomains(report)}
${renderSafety(report)}${renderNotApplicable(report)}
${renderComparison(report)}
<section aria-labelledby="details"><h2 id="details">Each fault</h2>\
<p class="note">Time zero is when the fault took effect. \
The fault was active during the shaded period.</p>
<ul class="legend"><li><svg viewBox="0 0 22 12" aria-hidden="true">\
<rect y="4" width="22" height="4" fill="var(--ok)"/></svg>answered</li>\
<li><svg viewBox="0 0 22 12" aria-hidden="true">\
<rect width="22" height="12" fill="var(--bad-fill)"/>\
<rect width="22" height="12" fill="url(#hatch)"/></svg>failing; ticks below: \
single failed requests</li><li><svg viewBox="0 0 22 12" aria-hidden="true">\
<rect x="1" y="1" width="20" height="10" fill="none" stroke="var(--bad-fill)" \
stroke-dasharray="4 2.5"/></svg>missing, degraded</li>\
<li><svg viewBox="0 0 22 12" aria-hidden="true">\
<rect width="22" height="12" rx="2" fill="var(--owner)"/></svg>holds the virtual IP</li>\
<li><svg viewBox="0 0 22 12" aria-hidden="true"><rect width="11" height="12" fill="var(--h0)"/>\
<rect x="11" width="11" height="12" fill="var(--h1)"/></svg>leads (named in the bar)</li></ul>
${report.faults.map((fault, index) => renderFaultSection(fault, index, leaderCandidates))}</section>
<section aria-labelledby="method">\
<h2 id="method">How it was measured</h2>${renderMethodSection(report)}</section>
</main>
<footer>Written by quorate ${report.quorate}. To calculate the verdicts again: <span \
class="mono">quorate judge DIRECTORY</span></footer>
</body></html>
`

  return page.text
}
