import type { ApplicationReport, ApplicationResult, Cause } from '../application-report.js'
import { listApplicationResults } from '../application-verdict.js'
import type { DrillReport } from '../drill-report.js'
import { getFaultAnchor } from './fault-table.js'
import { faultVerdictLabels, getFaultMark, renderBadge } from './marks.js'
import { html, type Markup } from './markup.js'

const renderVerdict = ({ verdict }: Pick<ApplicationResult, 'verdict'>): Markup =>
  renderBadge(getFaultMark(verdict), faultVerdictLabels[verdict])

const renderCauses = (prefix: string, causes: readonly Cause[]): Markup =>
  html`${causes.map(({ says }) => html`<br><span class="small">${prefix}: ${says}</span>`)}`

const renderRows = (application: ApplicationReport, { faults }: DrillReport): Markup => {
  const affectedResults = listApplicationResults(application.url, faults).filter(
    ({ result }) => result.verdict !== 'pass' || result.causes.length > 0,
  )
  const faultRows = affectedResults.map(
    ({ fault, result }) =>
      html`<tr><td><a href="#${getFaultAnchor(faults.indexOf(fault))}">${fault.title}</a></td>\
<td class="w">${renderVerdict(result)}</td>\
<td>${result.says}${renderCauses('Cause', result.causes)}</td></tr>`,
  )

  const { says, notHit, weaknesses } = application
  const advice = notHit && html`<br>To test it, run <span class="mono">${notHit.command}</span>`

  return html`<tr><th scope="row" class="mono">${application.url}</th>\
<td class="w">${renderVerdict(application)}</td>\
<td>${says}${advice}${renderCauses('Risk', weaknesses)}</td></tr>${faultRows}`
}

/** Each application, followed by the faults in which its requests failed. */
export const renderApplicationTable = (
  report: DrillReport,
): Markup => html`<div class="card scroll"><table><thead><tr>\
<th scope="col">Application and fault</th><th scope="col">Verdict</th>\
<th scope="col">Observed</th></tr></thead>
<tbody>${report.applications?.map((application) => renderRows(application, report))}</tbody></table></div>`
