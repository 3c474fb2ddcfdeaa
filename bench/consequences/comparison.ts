/**
 * One configuration mistake, measured with the real component before and after doctor's correction.
 * Infinity means that the effect lasted until the end of the run.
 */
export interface Comparison {
  rule: string
  /** What was measured, such as "outage after apiserver-freeze". */
  description: string
  predicted: { lowMs: number; highMs: number }
  mistakeMs: number
  correctedMs: number
  /** Whether the correction must give a longer time, as for the life of an idle connection. */
  longerIsBetter?: boolean
}

/** Allows for the interval between two probes of one server, and the delays of a busy computer. */
const toleranceMs = 1500

export const matchesPrediction = ({ predicted, mistakeMs }: Comparison): boolean =>
  mistakeMs >= predicted.lowMs - toleranceMs && mistakeMs <= predicted.highMs + toleranceMs

export const correctionHelps = ({ mistakeMs, correctedMs, longerIsBetter }: Comparison): boolean =>
  longerIsBetter ? correctedMs > mistakeMs : correctedMs < mistakeMs
