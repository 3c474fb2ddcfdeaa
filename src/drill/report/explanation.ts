import type { ObservedFinding } from '../../model/observation.js'
import type { FaultReport } from './drill-report.js'
import { listed } from './format.js'

/** A finding of `quorate doctor` that explains an outage. */
export type Explanation = Omit<ObservedFinding, 'faults' | 'outageMs'>

const placeOf = ({ host, at }: Explanation): string =>
  [host, at && `${at.file}:${at.line}`].filter(Boolean).join(' ')

/** One text for each rule, because balancers mostly have the same mistake. */
export const explanationsOf = ({ explainedBy = [] }: Pick<FaultReport, 'explainedBy'>): string[] =>
  explainedBy
    .filter(({ rule }, i) => explainedBy.findIndex((other) => other.rule === rule) === i)
    .map(({ rule, message }) => {
      const places = [
        ...new Set(explainedBy.flatMap((one) => (one.rule === rule ? placeOf(one) || [] : []))),
      ]
      return `${rule}${places.length > 0 ? ` (${listed(places)})` : ''}: ${message} See: quorate explain ${rule}`
    })
