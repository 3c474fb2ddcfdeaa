// Predicts the downtime of the virtual IP under keepalived, as a range (`span`) for each failure.
// The "holder" is the VRRP master, and a "standby" is a backup.

import {
  combineSequential,
  type OutageSpan,
  span,
  unboundedOutage,
} from '../../model/outage-span.js'
import type { Timing } from '../../model/timing.js'
import type { Outages } from '../outages.js'
import { proxyFreezeDetectionMs, proxyStopDetectionMs } from '../proxy-seen.js'

/**
 * Other machines learn the new hardware address from the gratuitous ARP; measured 0 to 0.04 s after
 * the move.
 */
const announceMs = 50

/**
 * A request that was in flight when the machine stopped responding fails too, and its outage counts
 * from its start. Measured up to 0.1 s under CPU contention.
 */
const inFlightMs = 100

/**
 * Priorities of standbys start at 250 and decrease by 20: 230 for the standby of two balancers,
 * less for the last of more.
 */
const getLowestPriority = (balancerCount: number): number =>
  Math.max(1, 250 - 20 * (Math.max(2, balancerCount) - 1))

/** What decides when a standby takes over. `priorities`: the range of the standby that does. */
export interface VrrpTimes {
  advertMs: number
  version: 2 | 3
  priorities: { highest: number; lowest: number }
}

const getVrrpTimes = (timing: Timing, balancerCount: number): VrrpTimes => ({
  advertMs: timing.vrrpAdvertMs,
  version: 3,
  priorities: { highest: 250, lowest: getLowestPriority(balancerCount) },
})

/** RFC 9568, 6.1: ((256 - priority) / 256) adverts in VRRP 3, of a second in VRRP 2. */
const skewMs = ({ advertMs, version }: VrrpTimes, priority: number): number =>
  ((256 - priority) / 256) * (version === 3 ? advertMs : 1000)

/**
 * The standby waits 3 adverts and the skew time, minus the time since the last advert (RFC 9568,
 * 6.1). It also does if the holder only lowers its priority, because it discards such adverts.
 */
export const missedAdvertsMs = (times: VrrpTimes): OutageSpan =>
  span(
    2 * times.advertMs + skewMs(times, times.priorities.highest),
    inFlightMs + 3 * times.advertMs + skewMs(times, times.priorities.lowest) + announceMs,
    `3 missed VRRP adverts of ${times.advertMs} ms`,
  )

/**
 * The holder sends an advert with priority 0, so the standby waits only for the skew time (RFC
 * 9568, 6.4.3).
 */
export const releasedMs = (times: VrrpTimes): OutageSpan =>
  span(
    0,
    inFlightMs + skewMs(times, times.priorities.lowest) + announceMs,
    'released by its holder, so the other balancer waits only for the VRRP skew time',
  )

/** The holder stops responding (power, network). */
export const virtualIpMoveMs = (timing: Timing, balancerCount = 2): OutageSpan =>
  missedAdvertsMs(getVrrpTimes(timing, balancerCount))

/** The holder stops cleanly. */
export const virtualIpHandOverMs = (timing: Timing, balancerCount = 2): OutageSpan =>
  releasedMs(getVrrpTimes(timing, balancerCount))

/**
 * Time until a `vrrp_script` has failed `fall` times, if each run takes `runMs`. keepalived starts
 * runs at fixed times. Later versions than 2.2.7 skip one while the previous one has not ended.
 */
export const failedChecksMs = (
  { intervalMs, fall }: { intervalMs: number; fall: number },
  runMs: number,
  reason: string,
): OutageSpan => {
  const periodMs = intervalMs * (Math.floor(runMs / intervalMs) + 1)
  return span((fall - 1) * intervalMs + runMs, intervalMs + (fall - 1) * periodMs + runMs, reason)
}

/** How often the holder announces the address even without a conflict (config.ts). */
export const announceAgainMs = 1000

/**
 * A machine that is not a balancer has the address too, and has announced it up to three times, one
 * second apart. Other machines use the latest announcement, so each time the outage lasts until the
 * holder announces itself again. Without these repeated announcements, it would last until their
 * ARP tables expire.
 */
const addressConflictMs = (): OutageSpan =>
  span(0, 3000 + announceAgainMs, `the holder announces itself every ${announceAgainMs} ms`)

/**
 * keepalived was killed: the address stays on its machine and works until a standby announces it.
 * It is removed from the old machine afterwards (measured 0 to 0.08 s).
 */
const vrrpKilledMs = (): OutageSpan =>
  span(0, 100, 'the address stays until the other balancer has it')

/**
 * The proxy of the holder is stopped permanently: the check detects it, then keepalived gives up
 * the address.
 */
export const proxyStoppedMs = (timing: Timing, balancerCount = 2): OutageSpan =>
  combineSequential(proxyStopDetectionMs(timing), virtualIpHandOverMs(timing, balancerCount))

export const proxyFrozenMs = (timing: Timing, balancerCount = 2): OutageSpan =>
  combineSequential(proxyFreezeDetectionMs(timing), virtualIpHandOverMs(timing, balancerCount))

/**
 * Several balancers have the address, and each forwards. Clients follow the latest announcement,
 * and the new holder resets the connections that it does not know. That repeats until the repair,
 * so this limits each run of failures (measured up to 0.2 s under CPU contention).
 */
const splitMs = (): OutageSpan =>
  span(0, 500, 'each change between the holders resets the open connections')

export const outages: Outages = {
  holderLost: virtualIpMoveMs,
  handOver: virtualIpHandOverMs,
  proxyStopped: proxyStoppedMs,
  proxyFrozen: proxyFrozenMs,
  claimed: addressConflictMs,
  own: {
    'vrrp-killed': vrrpKilledMs,
    'vrrp-split': splitMs,
    'vrrp-stopped': (timing, count) =>
      count < 2
        ? unboundedOutage('no other balancer takes the address')
        : virtualIpHandOverMs(timing, count),
  },
  rows: [{ failure: 'keepalived killed', kind: 'vrrp-killed' }],
  detection: (timing) => ({ name: 'VRRP advertisement', ms: timing.vrrpAdvertMs }),
}
