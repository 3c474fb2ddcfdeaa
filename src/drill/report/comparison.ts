/** Comparison with another run: an earlier one, or the same faults with the profile `guide`. */
export interface Comparison {
  /** Name of the other run: "run of 2026-11-02", "profile guide, same run". */
  against: string
  /**
   * Differences in versions, topology, timing or hardware. They make the comparison less reliable.
   */
  differences: string[]
  rows: ComparisonRow[]
}

export interface ComparisonRow {
  fault: string
  title: string
  probe: string
  /**
   * Median time from the first to the last failure in this run (`nowMs`) and the other (`thenMs`).
   * Absent if that run did not drill the fault.
   */
  nowMs?: number
  thenMs?: number
  /** Number of runs behind each median. */
  nowRuns: number
  thenRuns: number
  /**
   * Smaller differences may be random: spread of the repetitions plus uncertainty of the
   * measurements.
   */
  noiseMs?: number
  change: 'better' | 'worse' | 'same' | 'new' | 'gone'
  /** thenMs / nowMs if both are above the uncertainty. 8 = eight times shorter now. */
  ratio?: number
  because: string
}
