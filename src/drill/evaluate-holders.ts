import type { Interval } from './probes/samples.js'
import { measureOwnership } from './probes/timeline.js'
import type { FaultRecord } from './record.js'
import type { VirtualIpResult } from './report/virtual-ip.js'

/** Merges each machine's overlapping intervals, so that no machine counts twice. */
const mergeOverlaps = (intervals: readonly Interval[]): Interval[] => {
  const mergedIntervals: Interval[] = []
  for (const interval of intervals.toSorted((a, b) => a.fromMs - b.fromMs)) {
    const previous = mergedIntervals.findLast(({ label }) => label === interval.label)
    if (previous && interval.fromMs <= previous.toMs) {
      previous.toMs = Math.max(previous.toMs, interval.toMs)
    } else {
      mergedIntervals.push({ ...interval })
    }
  }

  return mergedIntervals
}

/**
 * Evaluates which machines held the virtual IP during a fault, and for how long two held it at
 * once. Undefined if the cluster has no virtual IP or the fault was not injected.
 */
export const evaluateVipHolders = (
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
  const {
    mayHold: possibleHolders,
    owners: holderIntervals,
    oneHolder,
    thawSeen: wasThawObserved,
    splitExpected,
    splitLimitMs,
  } = record
  const { brokenMs: injectedMs, healedMs: revertedMs, toMs, redundancyBackMs = 0 } = record.moments
  if (possibleHolders.length === 0 || injectedMs === undefined || toMs === undefined) {
    return undefined
  }

  // The sides of a partition reconnect after the revert, which may take longer than clients need
  // to recover.
  const endMs = oneHolder || wasThawObserved ? Math.max(toMs, redundancyBackMs) : toMs
  const ownershipSummary = measureOwnership(holderIntervals, injectedMs, endMs)

  // A split is a time with two holders. For its upper bound, assume that a machine held the address
  // whenever it could not be sampled.
  const getPossibleSplitMs = (samplingGaps: readonly Interval[]): number =>
    measureOwnership(mergeOverlaps([...holderIntervals, ...samplingGaps]), injectedMs, endMs)
      .splitMs

  const holdingPeriods = mergeOverlaps(holderIntervals).filter(
    (interval) => interval.toMs > injectedMs && interval.fromMs < endMs,
  )

  return {
    ...ownershipSummary,
    ...(record.holderStays ? { needlessMoves: Math.max(0, holdingPeriods.length - 1) } : {}),
    ...(splitExpected ? { splitExpected } : {}),
    ...(splitLimitMs !== undefined ? { splitLimitMs } : {}),
    ...(oneHolder ? { possibleSplitMs: getPossibleSplitMs(oneHolder.unseen) } : {}),
    ...(wasThawObserved && revertedMs !== undefined
      ? { afterThawMs: measureOwnership(holderIntervals, revertedMs, endMs).splitMs }
      : {}),
  }
}
