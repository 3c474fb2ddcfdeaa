import { expect } from 'vitest'
import type { DrillReport } from '../../src/drill/report/drill-report.js'

/** These faults and both controls had their effect and were reverted, and the cluster recovered. */
export const expectProven = (report: DrillReport, faults: readonly string[], outage = 'quorum-lost'): void => {
  expect(report.faults.map((one) => one.id).sort()).toEqual([...faults, 'no-fault', outage].sort())
  for (const one of report.faults) {
    const said = `${one.id}: ${JSON.stringify(one.reasons)}`
    expect(one.effectProof.proven, said).toBe(true)
    expect(one.undoProof.proven, said).toBe(true)
    expect(one.redundancy.back, said).toBe(true)
    // The length of an outage depends on the load of this computer, but a write must never be lost.
    expect(one.safety.verdict, said).toBe('valid')
  }
}
