// Keeps a lost node away until Kubernetes has reacted. A node that returns within its grace period
// tests nothing: no pod leaves its Services, and no controller acts.

import { monotonicMs, pause } from '../base/clock.js'
import { describeError } from '../base/describe-error.js'
import { joinNames } from '../base/join-names.js'
import { whileWaiting } from '../base/waiting.js'
import { type Cluster, isNode, type MachineSpec } from '../model/cluster.js'
import type { Timing } from '../model/timing.js'
import type { DrillEnvironment } from './environment.js'
import type { FaultSpec } from './faults/fault.js'
import { isMachineLoss } from './faults/machine-loss.js'
import type { Proof } from './report/drill-report.js'
import { formatMs } from './report/format.js'
import { listMachineDomains } from './report/machine-domains.js'
import { getPodExclusionMs } from './wait-for-applications.js'
import { holdLimitMs, holdMargin } from './wait-for-outage-end.js'

const pollIntervalMs = 500

/**
 * Whether the fault lasts until Kubernetes has reacted: a power loss of any node, or a worker that
 * is cut off or frozen. A reboot ends by itself, and without an API nothing can react.
 */
export const isNodeLoss = (
  spec: FaultSpec,
  victims: readonly MachineSpec[],
  cluster: Cluster,
): boolean => {
  const losesMachine = listMachineDomains(spec.lost(victims, cluster)).length > 0
  if (!losesMachine || spec.mechanism.kind === 'reboot') return false

  return isMachineLoss(spec)
    ? victims.some(isNode)
    : victims.some(({ roles }) => roles.includes('worker'))
}

/** How long a lost node stays away at most: two minutes, unless a limit or the timing needs more. */
export const getMaxNodeLossMs = (timing: Timing, applicationLimitMs = 0): number =>
  Math.max(holdLimitMs, holdMargin * Math.max(getPodExclusionMs(timing, true), applicationLimitMs))

interface ReactionOptions {
  /** On the monotonic clock, like `untilMs`. */
  lostMs: number
  untilMs: number
  /** Ends the wait early. */
  isHopeless: () => boolean
  signal: AbortSignal
}

/** Waits until each of these machines was seen without a ready Node. Never throws. */
export const waitForReaction = (
  environment: Pick<DrillEnvironment, 'isNodeReady'>,
  machines: readonly string[],
  { lostMs, untilMs, isHopeless, signal }: ReactionOptions,
): Promise<Proof> => {
  const pending = new Set(machines)
  const describeGoal = (): string => `mark ${joinNames([...pending])} as not ready`

  /** Returns the error of the API, if there was one. */
  const poll = async (): Promise<string | undefined> => {
    try {
      for (const name of pending) {
        if (!(await environment.isNodeReady(name, signal))) pending.delete(name)
      }
      return undefined
    } catch (error) {
      return describeError(error)
    }
  }

  const wait = async (): Promise<Proof> => {
    for (;;) {
      const failure = await poll()
      const elapsed = formatMs(monotonicMs() - lostMs)
      if (pending.size === 0) return { proven: true, says: `Kubernetes reacted within ${elapsed}` }

      if (signal.aborted || monotonicMs() >= untilMs || isHopeless()) {
        const says = `Kubernetes was not seen to ${describeGoal()} within ${elapsed}`
        return { proven: false, says: failure ? `${says} (${failure})` : says }
      }

      await pause(pollIntervalMs, signal)
    }
  }

  const waitsFor = (): string => `Kubernetes to ${describeGoal()}`
  return whileWaiting({ waitsFor, withinMs: untilMs - monotonicMs() }, wait)
}
