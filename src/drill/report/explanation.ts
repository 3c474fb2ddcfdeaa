import { joinNames } from '../../base/join-names.js'
import type { ObservedFinding } from '../../model/observation.js'
import type { FaultReport } from './drill-report.js'

/** A finding of `quorate doctor` that explains an outage. */
export type Explanation = Omit<ObservedFinding, 'faults' | 'outageMs'>

const formatLocation = ({ host, at }: Explanation): string =>
  [host, at && `${at.file}:${at.line}`].filter(Boolean).join(' ')

/** Returns one line per rule, because balancers usually share the same misconfiguration. */
export const formatExplanations = ({
  explainedBy = [],
}: Pick<FaultReport, 'explainedBy'>): string[] =>
  explainedBy
    .filter(({ rule }, i) => explainedBy.findIndex((other) => other.rule === rule) === i)
    .map(({ rule, message }) => {
      const findings = explainedBy.filter((finding) => finding.rule === rule)
      const locations = [...new Set(findings.map(formatLocation).filter(Boolean))]
      const suffix = locations.length > 0 ? ` (${joinNames(locations)})` : ''

      return `${rule}${suffix}: ${message} See: quorate explain ${rule}`
    })
