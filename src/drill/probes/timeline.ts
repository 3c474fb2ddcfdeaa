import type { Lane, LaneGroup, Segment, Timeline } from '../report/drill-report.js'
import { type Interval, nameOf, type Sample, type Series } from './samples.js'

/**
 * A response slower than this is a disturbance (SLO of Kubernetes: 1 s at p99 for single objects).
 */
const slowMs = 1000

const kindOf = (sample: Sample): Segment['kind'] =>
  sample.void ? 'void' : !sample.ok ? 'failing' : sample.tookMs > slowMs ? 'degraded' : 'ok'

/**
 * Converts samples of one class to bars; neighbours of one kind share a bar. `watch` is drawn as
 * connected or missing.
 */
export const probeLane = (series: Series, fromMs: number, toMs: number): Lane => {
  const watch = series.probe === 'watch'
  const segments: Segment[] = []
  const drawn: Partial<Record<Segment['kind'], Segment['kind']>> = watch
    ? { ok: 'open', failing: 'missing', degraded: 'open' }
    : {}
  const seen = series.samples
    .filter((sample) => sample.atMs >= fromMs && sample.atMs < toMs)
    .sort((a, b) => a.atMs - b.atMs)

  for (const [i, sample] of seen.entries()) {
    const kind = drawn[kindOf(sample)] ?? kindOf(sample)
    const nextMs = seen[i + 1]?.atMs ?? Number.POSITIVE_INFINITY

    // If samples are missing, the state is unknown, so nothing is drawn.
    const untilMs = Math.min(
      toMs,
      nextMs - sample.atMs < 2 * series.intervalMs ? nextMs : sample.atMs + series.intervalMs,
    )
    const last = segments.at(-1)
    if (last?.kind === kind && sample.atMs - last.toMs < series.intervalMs) last.toMs = untilMs
    else segments.push({ fromMs: sample.atMs, toMs: untilMs, kind })
  }

  const points = watch
    ? []
    : seen
        .filter((one) => !one.ok && !one.void)
        .map((one) => ({ atMs: one.atMs, kind: 'failed' as const, label: one.why ?? 'unknown' }))

  return { group: watch ? 'watch' : 'probe', name: nameOf(series), segments, points }
}

/** The name leaves out what most URLs share, because a lane has little room for it. */
export const applicationLane = (series: Series, fromMs: number, toMs: number): Lane => ({
  ...probeLane(series, fromMs, toMs),
  group: 'application',
  name: series.probe.replace(/^\w+:\/\/|\/$/g, ''),
})

export const intervalLane = (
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
export const ownerLanes = (
  owners: readonly Interval[],
  expected: readonly string[],
  fromMs: number,
  toMs: number,
): Lane[] => {
  const names = [...new Set([...expected, ...owners.map((owner) => owner.label)])]
  return names.map((name) =>
    intervalLane(
      'virtual-ip',
      `VIP on ${name}`,
      owners.filter((owner) => owner.label === name),
      'owner',
      fromMs,
      toMs,
    ),
  )
}

export const timelineOf = (fromMs: number, toMs: number, lanes: readonly Lane[]): Timeline => ({
  fromMs,
  toMs,
  lanes: [...lanes],
})

/**
 * Time within [fromMs, toMs) in which no machine held the address, and in which two or more did.
 */
export const ownership = (
  owners: readonly Interval[],
  fromMs: number,
  toMs: number,
): { gapMs: number; splitMs: number } => {
  const edges = owners
    .flatMap((owner) => [
      { atMs: Math.max(fromMs, owner.fromMs), step: 1 },
      { atMs: Math.min(toMs, owner.toMs), step: -1 },
    ])
    .filter((_, i, all) => {
      const pair = all[i % 2 === 0 ? i + 1 : i - 1]
      const mine = all[i]
      return (
        mine !== undefined &&
        pair !== undefined &&
        (i % 2 === 0 ? pair.atMs > mine.atMs : mine.atMs > pair.atMs)
      )
    })
    .sort((a, b) => a.atMs - b.atMs || b.step - a.step)

  let [atMs, holders, gapMs, splitMs] = [fromMs, 0, 0, 0]
  for (const edge of [...edges, { atMs: toMs, step: 0 }]) {
    const spanMs = edge.atMs - atMs
    if (holders === 0) gapMs += spanMs
    if (holders > 1) splitMs += spanMs
    holders += edge.step
    atMs = edge.atMs
  }

  return { gapMs, splitMs }
}
