import type { ApplicationReport, ApplicationResult, Cause } from '../application-report.js'
import { resultsOf } from '../application-verdict.js'
import type { DrillReport } from '../drill-report.js'
import { anchorOf } from './fault-table.js'
import { badge, markOfFault, wordOfFault } from './marks.js'
import { html, type Markup } from './markup.js'

const verdictOf = ({ verdict }: Pick<ApplicationResult, 'verdict'>): Markup =>
  badge(markOfFault(verdict), wordOfFault[verdict])

const notes = (lead: string, causes: readonly Cause[]): Markup =>
  html`${causes.map(({ says }) => html`<br><span class="small">${lead}: ${says}</span>`)}`

const rows = (application: ApplicationReport, { faults }: DrillReport): Markup => {
  const disturbed = resultsOf(application.url, faults).filter(
    ({ result }) => result.verdict !== 'pass' || result.causes.length > 0,
  )
  return html`<tr><th scope="row" class="mono">${application.url}</th><td class="w">${verdictOf(application)}</td><td>${application.says}${notes('Risk', application.weaknesses)}</td></tr>${disturbed.map(
    ({ fault, result }) =>
      html`<tr><td><a href="#${anchorOf(faults.indexOf(fault))}">${fault.title}</a></td><td class="w">${verdictOf(result)}</td><td>${result.says}${notes('Cause', result.causes)}</td></tr>`,
  )}`
}

/** Each application, followed by the faults in which its requests failed. */
export const applicationTable = (
  report: DrillReport,
): Markup => html`<div class="card scroll"><table><thead><tr><th scope="col">Application and fault</th><th scope="col">Verdict</th><th scope="col">Observed</th></tr></thead>
<tbody>${report.applications?.map((application) => rows(application, report))}</tbody></table></div>`
