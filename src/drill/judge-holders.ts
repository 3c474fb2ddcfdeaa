import type { Interval } from './probes/samples.js'
import { ownership } from './probes/timeline.js'
import type { FaultRecord } from './record.js'
import type { VirtualIpResult } from './report/virtual-ip.js'

/** Joins the intervals of each machine that overlap, so that no machine counts twice. */
const joined = (intervals: readonly Interval[]): Interval[] => {
  const all: Interval[] = []
  for (const interval of intervals.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const last = all.findLast(({ label }) => label === interval.label)
    if (last && interval.fromMs <= last.toMs) last.toMs = Math.max(last.toMs, interval.toMs)
    else all.push({ ...interval })
  }

  return all
}

/**
 * What the samples of the machines say about the holders of the virtual IP. Undefined without one,
 * or without a fault.
 */
export const holdersOf = (
  record: Pick<
    FaultRecord,
    | 'mayHold'
    | 'owners'
    | 'moments'
    | 'oneHolder'
    | 'thawSeen'
    | 'splitExpected'
    | 'splitLimitMs'
    | 'holderStays'
  >,
): VirtualIpResult | undefined => {
  const { mayHold, owners, oneHolder, thawSeen, splitExpected, splitLimitMs } = record
  const { brokenMs, healedMs, toMs, redundancyBackMs = 0 } = record.moments
  if (mayHold.length === 0 || brokenMs === undefined || toMs === undefined) return undefined

  // The parts of a partition meet again after the revert, which may take longer than clients need
  // to recover.
  const endMs = oneHolder || thawSeen ? Math.max(toMs, redundancyBackMs) : toMs
  const held = ownership(owners, brokenMs, endMs)
  const possibleMs = (unseen: readonly Interval[]): number =>
    ownership(joined([...owners, ...unseen]), brokenMs, endMs).splitMs

  const holders = joined(owners).filter((one) => one.toMs > brokenMs && one.fromMs < endMs)
  return {
    ...held,
    ...(record.holderStays ? { needlessMoves: Math.max(0, holders.length - 1) } : {}),
    ...(splitExpected ? { splitExpected } : {}),
    ...(splitLimitMs !== undefined ? { splitLimitMs } : {}),
    ...(oneHolder ? { possibleSplitMs: possibleMs(oneHolder.unseen) } : {}),
    ...(thawSeen && healedMs !== undefined
      ? { afterThawMs: ownership(owners, healedMs, endMs).splitMs }
      : {}),
  }
}
