import type { FaultReport, ProbeResult } from './drill-report.js'
import { getPrimaryProbe } from './verdict.js'

const minDifferenceMs = 1000

/** The clients whose outage the figure of the main client would understate, the longest first. */
export const listLongerOutages = (fault: FaultReport): ProbeResult[] => {
  const minMs = (getPrimaryProbe(fault)?.spanMs ?? 0) + minDifferenceMs

  return fault.measured
    .filter(({ probe }) => fault.limits[probe] !== undefined)
    .filter(({ spanMs, uncertaintyMs }) => spanMs >= minMs && spanMs > uncertaintyMs)
    .toSorted((a, b) => b.spanMs - a.spanMs)
}
