// Counts the failovers of a cluster in which no fault is injected. bench/saturate.ts uses it to
// test whether CPU load alone causes failovers.

import { monotonicMs, pause } from '../../base/clock.js'
import { startSamplers } from '../../drill/probes/samplers/start.js'
import { measureOwnership } from '../../drill/probes/timeline.js'
import { problemError } from '../../model/problem.js'
import { withReadOnlySession } from '../access/find-target.js'
import type { CommandOptions } from '../options.js'

/** How often the virtual IP and each leader changed machines during `watchedMs`. */
export interface FailoverCounts {
  watchedMs: number
  /** Number of virtual IP failovers. */
  virtualIp: number
  /** Total time in which no machine had the virtual IP. */
  gapMs: number
  /** Total time in which several machines had it (split brain). */
  splitMs: number
  /** Number of etcd leader changes. */
  etcdLeader: number
  /** Number of kube-controller-manager leader changes. */
  controllerManager: number
  /** Number of kube-scheduler leader changes. */
  scheduler: number
}

/**
 * A holder's interval ends shortly after its last report. The end of the watch is ignored, so that
 * a report still in transit does not count as a gap.
 */
const reportDelayMs = 500

/**
 * Counts successive intervals with different holders (`label` is the holder's name). The same
 * holder after a gap does not count.
 */
export const countHolderChanges = (
  intervals: readonly { fromMs: number; label: string }[],
): number => {
  const holders = [...intervals].sort((a, b) => a.fromMs - b.fromMs).map(({ label }) => label)
  return holders.filter((holder, i) => i > 0 && holder !== holders[i - 1]).length
}

/** Watches a running cluster, and counts how often its virtual IP and its leaders move. */
export const countFailovers = (
  file: string | undefined,
  durationMs: number,
  options: CommandOptions,
): Promise<FailoverCounts> =>
  withReadOnlySession(file, options, async ({ cluster, fleet, connections }) => {
    if (!connections) throw problemError('cluster-not-built', { cluster: cluster.name })

    const sampling = new AbortController()
    const samplers = startSamplers({ cluster, fleet, connections, signal: sampling.signal })
    await samplers.ready(20_000)

    const fromMs = monotonicMs()
    await pause(durationMs, options.signal)

    const toMs = monotonicMs()
    const {
      owners: virtualIpHolders,
      etcdLeader,
      controllerManager,
      scheduler,
    } = samplers.intervals()
    sampling.abort()

    return {
      watchedMs: toMs - fromMs,
      virtualIp: countHolderChanges(virtualIpHolders),
      ...measureOwnership(virtualIpHolders, fromMs, toMs - reportDelayMs),
      etcdLeader: countHolderChanges(etcdLeader),
      controllerManager: countHolderChanges(controllerManager),
      scheduler: countHolderChanges(scheduler),
    }
  })
