// Builds the data for a fault's timeline chart. A lane is one row, such as a client class or a
// balancer's possession of the virtual IP, and its segments are the bars in that row.

import type { Lane, LaneGroup, Segment, Timeline } from '../report/drill-report.js'
import { formatSeriesName, type Interval, type Sample, type Series } from './samples.js'

/** A slower response is drawn as degraded (Kubernetes SLO: 1 s at p99 for single objects). */
const slowMs = 1000

const classifySample = (sample: Sample): Segment['kind'] => {
  if (sample.void) return 'void'
  if (!sample.ok) return 'failing'
  return sample.tookMs > slowMs ? 'degraded' : 'ok'
}

/**
 * Converts samples of one class to bars; neighbours of one kind share a bar. `watch` is drawn as
 * connected or missing.
 */
export const buildProbeLane = (series: Series, fromMs: number, toMs: number): Lane => {
  const isWatch = series.probe === 'watch'
  const segments: Segment[] = []
  const kindOverrides: Partial<Record<Segment['kind'], Segment['kind']>> = isWatch
    ? { ok: 'open', failing: 'missing', degraded: 'open' }
    : {}
  const samples = series.samples
    .filter((sample) => sample.atMs >= fromMs && sample.atMs < toMs)
    .sort((a, b) => a.atMs - b.atMs)

  for (const [i, sample] of samples.entries()) {
    const kind = kindOverrides[classifySample(sample)] ?? classifySample(sample)
    const nextMs = samples[i + 1]?.atMs ?? Number.POSITIVE_INFINITY

    // If samples are missing, the state is unknown, so nothing is drawn.
    const isContiguous = nextMs - sample.atMs < 2 * series.intervalMs
    const untilMs = Math.min(toMs, isContiguous ? nextMs : sample.atMs + series.intervalMs)

    const lastSegment = segments.at(-1)
    if (lastSegment?.kind === kind && sample.atMs - lastSegment.toMs < series.intervalMs) {
      lastSegment.toMs = untilMs
    } else {
      segments.push({ fromMs: sample.atMs, toMs: untilMs, kind })
    }
  }

  const points = isWatch
    ? []
    : samples
        .filter((sample) => !sample.ok && !sample.void)
        .map((sample) => ({
          atMs: sample.atMs,
          kind: 'failed' as const,
          label: sample.why ?? 'unknown',
        }))

  return { group: isWatch ? 'watch' : 'probe', name: formatSeriesName(series), segments, points }
}

/** The lane's name is the URL without its scheme and trailing slash, to save room. */
export const buildApplicationLane = (series: Series, fromMs: number, toMs: number): Lane => ({
  ...buildProbeLane(series, fromMs, toMs),
  group: 'application',
  name: series.probe.replace(/^\w+:\/\/|\/$/g, ''),
})

export const buildIntervalLane = (
  group: LaneGroup,
  name: string,
  intervals: readonly Interval[],
  kind: Segment['kind'],
  fromMs: number,
  toMs: number,
): Lane => ({
  group,
  name,
  segments: intervals
    .filter((interval) => interval.toMs > fromMs && interval.fromMs < toMs)
    .map((interval) => ({
      fromMs: Math.max(fromMs, interval.fromMs),
      toMs: Math.min(toMs, interval.toMs),
      kind,
      ...(kind === 'owner' ? {} : { label: interval.label }),
    })),
  points: [],
})

/**
 * Holders of the virtual IP. There is a lane for every machine that may hold it, and for every
 * other one that did.
 */
export const buildOwnerLanes = (
  owners: readonly Interval[],
  expectedHolders: readonly string[],
  fromMs: number,
  toMs: number,
): Lane[] => {
  const names = [...new Set([...expectedHolders, ...owners.map((owner) => owner.label)])]
  return names.map((name) =>
    buildIntervalLane(
      'virtual-ip',
      `VIP on ${name}`,
      owners.filter((owner) => owner.label === name),
      'owner',
      fromMs,
      toMs,
    ),
  )
}

export const createTimeline = (fromMs: number, toMs: number, lanes: readonly Lane[]): Timeline => ({
  fromMs,
  toMs,
  lanes: [...lanes],
})

/**
 * Time within [fromMs, toMs) in which no machine held the address, and in which two or more did.
 */
export const measureOwnership = (
  owners: readonly Interval[],
  fromMs: number,
  toMs: number,
): { gapMs: number; splitMs: number } => {
  // The times at which the number of holders changes.
  const edges: { atMs: number; delta: number }[] = []
  for (const owner of owners) {
    const startMs = Math.max(fromMs, owner.fromMs)
    const endMs = Math.min(toMs, owner.toMs)
    if (endMs > startMs) edges.push({ atMs: startMs, delta: 1 }, { atMs: endMs, delta: -1 })
  }
  edges.sort((a, b) => a.atMs - b.atMs || b.delta - a.delta)

  let atMs = fromMs
  let holderCount = 0
  let gapMs = 0
  let splitMs = 0
  for (const edge of [...edges, { atMs: toMs, delta: 0 }]) {
    const spanMs = edge.atMs - atMs
    if (holderCount === 0) gapMs += spanMs
    if (holderCount > 1) splitMs += spanMs
    holderCount += edge.delta
    atMs = edge.atMs
  }

  return { gapMs, splitMs }
}
