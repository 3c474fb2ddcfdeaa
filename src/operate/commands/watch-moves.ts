import { monotonicMs, pause } from '../../base/clock.js'
import { startSamplers } from '../../drill/probes/samplers/start.js'
import { measureOwnership } from '../../drill/probes/timeline.js'
import { problemError } from '../../model/problem.js'
import { withReadOnlySession } from '../access/find-target.js'
import type { CommandOptions } from '../options.js'

/** Changes of leaders and addresses while no fault is active. */
export interface FailoverCounts {
  watchedMs: number
  /** Number of changes of the virtual IP's holder, and the time with no holder or with two. */
  virtualIp: number
  gapMs: number
  splitMs: number
  /** Number of changes of the etcd leader, and of each lease. */
  etcdLeader: number
  controllerManager: number
  scheduler: number
}

/**
 * Counts successive intervals with different holders. The same holder after a gap does not count.
 */
export const countHolderChanges = (
  intervals: readonly { fromMs: number; label: string }[],
): number => {
  const holders = [...intervals].sort((a, b) => a.fromMs - b.fromMs).map(({ label }) => label)
  return holders.filter((holder, i) => i > 0 && holder !== holders[i - 1]).length
}

/** Watches a running cluster, and counts how often its virtual IP and its leaders move. */
export const watchMoves = (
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
    const { owners, etcdLeader, controllerManager, scheduler } = samplers.intervals()
    sampling.abort()

    return {
      watchedMs: toMs - fromMs,
      virtualIp: countHolderChanges(owners),
      ...measureOwnership(owners, fromMs, toMs - 500),
      etcdLeader: countHolderChanges(etcdLeader),
      controllerManager: countHolderChanges(controllerManager),
      scheduler: countHolderChanges(scheduler),
    }
  })
