/** Comparison with another run: an earlier one, or the same faults with the profile `guide`. */
export interface Comparison {
  /** Name of the other run: "run of 2026-11-02", "profile guide, same run". */
  against: string
  /**
   * Differences between the runs apart from the version of quorate. They make the comparison less
   * reliable.
   */
  differences: string[]
  rows: ComparisonRow[]
}

export interface ComparisonRow {
  fault: string
  title: string
  probe: string
  /**
   * Medians of the time from first to last failure, in milliseconds. Absent = not drilled in that
   * run.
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
