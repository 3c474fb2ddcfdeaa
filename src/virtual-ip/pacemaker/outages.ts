// Predicts the downtime of the virtual IP under Pacemaker, as a range (`span`) for each failure.
// The "holder" is the load balancer that has the address. times.ts explains the timeouts.

import {
  combineSequential,
  noOutage,
  type OutageSpan,
  span,
  unboundedOutage,
} from '../../model/outage-span.js'
import type { Timing } from '../../model/timing.js'
import type { Outages } from '../outages.js'
import { proxyFreezeDetectionMs, proxyStopDetectionMs } from '../proxy-seen.js'
import { pacemakerTimes } from './times.js'

/**
 * After it has lost a member, Pacemaker may elect a coordinator, and sleeps twice for a second
 * before it decides.
 */
const decisionMs = 2100
/**
 * Pacemaker calculates a plan and runs the agents, which are shell scripts. Measured up to 0.4 s;
 * the rest allows for CPU contention.
 */
const startMs = 1000

const handOver = (): OutageSpan =>
  span(0, startMs, 'Pacemaker stops the address, then starts it on another balancer')

/**
 * The others exclude the holder when the token and then the consensus have timed out. The margin
 * runs while Pacemaker decides.
 */
const holderLost = (timing: Timing): OutageSpan => {
  const { tokenMs, consensusMs, marginMs, pollIntervalMs } = pacemakerTimes(timing)
  const excludedMs = tokenMs + consensusMs
  return span(
    excludedMs + marginMs,
    excludedMs + Math.max(marginMs, decisionMs + pollIntervalMs) + startMs,
    `token of ${tokenMs} ms, consensus of ${consensusMs} ms, then ${marginMs} ms for the holder to let go`,
  )
}

/**
 * Clients still reach the holder until it lets go, which may be at once or at the end of its lease.
 */
const membershipCut = (timing: Timing): OutageSpan => ({ ...holderLost(timing), lowMs: 0 })

/**
 * Two balancers do not hear each other, and the others hear both. Corosync needs up to two further
 * rounds to exclude one of the two.
 */
const pairCut = (timing: Timing): OutageSpan =>
  combineSequential(
    membershipCut(timing),
    span(0, 2 * pacemakerTimes(timing).consensusMs, ''),
    'Corosync excludes one of the two, which may be the holder',
  )

/** The address is removed at once. The others notice at once too, because Corosync tells them. */
const resourcesKilled = (timing: Timing): OutageSpan => {
  const { pollIntervalMs, marginMs } = pacemakerTimes(timing)
  return span(
    pollIntervalMs,
    Math.max(marginMs, decisionMs + pollIntervalMs) + startMs + pollIntervalMs,
    'the holder leaves Corosync, and the others have to decide',
  )
}

/**
 * Another machine announces the address up to three times, one second apart. The holder does so
 * at each monitor operation.
 */
const addressConflict = (timing: Timing): OutageSpan => {
  const { monitorMs } = pacemakerTimes(timing)
  return span(0, 3000 + monitorMs, `the holder announces itself every ${monitorMs} ms`)
}

export const outages: Outages = {
  holderLost,
  holderDeaf: holderLost,
  handOver,
  proxyStopped: (timing) => combineSequential(proxyStopDetectionMs(timing), handOver()),
  proxyFrozen: (timing) => combineSequential(proxyFreezeDetectionMs(timing), handOver()),
  claimed: addressConflict,
  own: {
    'membership-killed': holderLost,
    'membership-cut': membershipCut,
    'pair-cut': pairCut,
    'majority-lost': () => unboundedOutage('no balancer has the address without a majority'),
    'resources-killed': resourcesKilled,
    'resources-frozen': () => noOutage('the address stays where it is'),
    'resources-stopped': handOver,
  },
  rows: [
    { failure: 'Corosync killed', kind: 'membership-killed' },
    { failure: 'Pacemaker killed', kind: 'resources-killed' },
  ],
  detection: (timing) => ({ name: 'token of Corosync', ms: pacemakerTimes(timing).tokenMs }),
}
