import { expect } from 'vitest'
import { evaluateRun } from '../../../src/drill/evaluate-run.js'
import type { FaultReport, ProbeResult } from '../../../src/drill/report/drill-report.js'

/** Each repetition of a fault in a run directory. */
export const readRepetitions = async (directory: string, id: string): Promise<FaultReport[]> => {
  const faults: FaultReport[] = []
  await evaluateRun(directory, { now: Date.now(), onFault: (fault) => faults.push(fault) })
  return faults.filter((fault) => fault.id === id)
}

/**
 * Expects the ranges of two sets of outages to overlap. A few runs show only a part of the spread,
 * so the native range counts with its own width, and the resolution of both, on each side.
 */
export const expectSameOutage = (title: string, measured: ProbeResult[], native: ProbeResult[]) => {
  const [spans, nativeSpans] = [measured, native].map((results) =>
    results.map(({ spanMs }) => Math.round(spanMs)),
  )
  const text = `${title}: ${spans.join(', ')} ms with a kubeconfig, ${nativeSpans.join(', ')} ms native`
  console.log(text)

  const [low, high] = [Math.min(...nativeSpans), Math.max(...nativeSpans)]
  const slackMs = high - low + measured[0].uncertaintyMs + native[0].uncertaintyMs

  expect(Math.max(...spans), text).toBeGreaterThan(low - slackMs)
  expect(Math.min(...spans), text).toBeLessThan(high + slackMs)
}
