import { expect } from 'vitest'
import type { DrillReport } from '../../../src/drill/report/drill-report.js'

/**
 * Asserts that these faults and both controls had their effect and were reverted, and the cluster
 * recovered.
 */
export const expectFaultsVerified = (
  report: DrillReport,
  faults: readonly string[],
  outage = 'quorum-lost',
): void => {
  expect(report.faults.map((fault) => fault.id).sort()).toEqual(
    [...faults, 'no-fault', outage].sort(),
  )

  for (const fault of report.faults) {
    const message = `${fault.id}: ${JSON.stringify(fault.reasons)}`
    expect(fault.effectProof.proven, message).toBe(true)
    expect(fault.undoProof.proven, message).toBe(true)
    expect(fault.redundancy.back, message).toBe(true)
    // The length of an outage depends on the load of this computer, but a write must never be lost.
    expect(fault.safety.verdict, message).toBe('valid')
  }
}
