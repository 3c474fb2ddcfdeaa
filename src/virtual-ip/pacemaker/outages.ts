import { inTurn, nothing, type Span, slowestOf, span, unbounded } from '../../model/span.js'
import type { Timing } from '../../model/timing.js'
import type { Outages } from '../outages.js'
import { proxyFrozenSeenMs, proxyGoneSeenMs } from '../proxy-seen.js'
import { pacemakerTimes } from './times.js'

/** Pacemaker's own work: it may elect a coordinator, calculates a plan, and runs the agents, which are shell scripts. */
const reactionMs = 2000

const handOver = (): Span => span(0, reactionMs, 'Pacemaker stops the address, then starts it on another balancer')

/** The others exclude the holder when the token and then the consensus have timed out. They wait for the margin before they start it. */
const holderLost = (timing: Timing): Span => {
  const { tokenMs, consensusMs, marginMs } = pacemakerTimes(timing)
  const waitMs = tokenMs + consensusMs + marginMs
  return span(
    waitMs,
    waitMs + reactionMs,
    `token of ${tokenMs} ms, consensus of ${consensusMs} ms, then ${marginMs} ms for the holder to let go`,
  )
}

/** Clients still reach the holder until it lets go, which may be at once or at the end of its lease. */
const membershipCut = (timing: Timing): Span => ({ ...holderLost(timing), lowMs: 0 })

/** The address is removed at once. The others notice at once too, because Corosync tells them. */
const resourcesKilled = (timing: Timing): Span => {
  const { marginMs } = pacemakerTimes(timing)
  return span(0, marginMs + reactionMs, `${marginMs} ms for the holder to let go`)
}

/** Another machine announces the address up to three times, one second apart. The holder does so with each test of it. */
const claimed = (timing: Timing): Span => {
  const { monitorMs } = pacemakerTimes(timing)
  return span(0, 3000 + monitorMs, `the holder announces itself every ${monitorMs} ms`)
}

/** A machine that starts again before it was missed joins with a new membership, which takes as long at most. */
const membershipKilled = (timing: Timing): Span => ({ ...slowestOf(holderLost(timing), resourcesKilled(timing)), lowMs: 0 })

export const outages: Outages = {
  holderLost,
  holderDeaf: holderLost,
  handOver,
  proxyStopped: (timing) => inTurn(proxyGoneSeenMs(timing), handOver()),
  proxyFrozen: (timing) => inTurn(proxyFrozenSeenMs(timing), handOver()),
  claimed,
  own: {
    'membership-killed': membershipKilled,
    'membership-cut': membershipCut,
    'majority-lost': () => unbounded('no balancer has the address without a majority'),
    'resources-killed': resourcesKilled,
    'resources-frozen': () => nothing('the address stays where it is'),
    'resources-stopped': handOver,
  },
  rows: [
    { failure: 'Corosync killed', outage: membershipKilled },
    { failure: 'Pacemaker killed', outage: resourcesKilled },
  ],
  detection: (timing) => ({ name: 'token of Corosync', ms: pacemakerTimes(timing).tokenMs }),
}
