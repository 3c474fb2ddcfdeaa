import type { DrillReport } from '../drill-report.js'
import { drawMap } from './map.js'
import { getDomainMark } from './marks.js'
import type { Markup } from './markup.js'

/** A drawing of the cluster with the verdict for the loss of every machine and zone. */
export const drawReportTopology = (report: DrillReport): Markup => {
  const { machines, endpoint, balancer, name, apiOnly } = report.cluster
  const verdicts = new Map(
    report.domains.map((domain) => [`${domain.kind} ${domain.domain}`, domain.verdict]),
  )

  return drawMap({
    label: `Topology of ${name} with the verdict on the loss of each machine and zone`,
    endpoint: { text: endpoint, caption: apiOnly ? 'API endpoint' : `API endpoint: ${balancer}` },
    tiles: machines.map(({ name, zone = '', roles, address }) => {
      const verdict = verdicts.get(`machine ${name}`)
      const hint = `${name}: ${verdict ? `loss survived: ${verdict}` : 'not evaluated'}`
      return {
        name,
        zone,
        roles,
        detail: address,
        hint,
        mark: verdict ? getDomainMark(verdict) : 'plain',
      }
    }),
    getZoneStatus: (zone) => {
      const verdict = verdicts.get(`zone ${zone}`)
      return verdict && { mark: getDomainMark(verdict), text: verdict }
    },
  })
}
