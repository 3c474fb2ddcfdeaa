// The Corosync and Pacemaker timeouts of each timing profile. There is no fencing, so they ensure
// that an isolated holder drops the virtual IP before another load balancer takes it.

import type { Timing } from '../../model/timing.js'

export interface PacemakerTimes {
  /** Corosync looks for a new membership if its token has not arrived for this time. */
  tokenMs: number
  /**
   * Then it waits this long for the missing members. corosync.conf(5) requires 1.2 times the token.
   */
  consensusMs: number
  /**
   * The same on a member without a quorum. If it reaches a part of the majority, it disturbs that
   * only once in this time.
   */
  outsiderConsensusMs: number
  /** How often the holder tests whether the token still arrives. */
  pollIntervalMs: number
  /**
   * The holder removes the address if it has seen no token for this time. Longer than the pause
   * that the loss of a standby causes.
   */
  leaseMs: number
  /**
   * The address starts no sooner than this after Corosync has lost a member, so that the lease of
   * that member has ended.
   */
  marginMs: number
  /**
   * systemd starts Corosync and Pacemaker again after this time. A member that returned earlier
   * would delay the takeover.
   */
  restartMs: number
  /** How often Pacemaker tests the address and announces it again. */
  monitorMs: number
  /** A failure of a resource is forgotten after this time. */
  failureTimeoutMs: number
  /**
   * Pacemaker waits this long for a coordinator (DC) after its start, before it calls an election.
   */
  deadtimeMs: number
}

const tokenTimeoutsMs: Readonly<Record<Timing['name'], number>> = {
  fast: 1000,
  standard: 3000,
  'wide-area': 6000,
}

const pollIntervalMs = 500
/** For the messages that install a new membership. */
const installMs = 300

/**
 * Counted from the last token that the holder has received, it removes the address after
 * `pollIntervalMs + leaseMs` at the latest. The others cannot exclude it before `consensusMs`, and
 * then wait for `marginMs`. Both sums are equal, so there are never two holders.
 */
export const pacemakerTimes = ({ name }: Pick<Timing, 'name'>): PacemakerTimes => {
  const tokenMs = tokenTimeoutsMs[name]
  const consensusMs = (tokenMs * 6) / 5
  const leaseMs = tokenMs + consensusMs + installMs + pollIntervalMs
  const marginMs = pollIntervalMs + leaseMs - consensusMs

  return {
    tokenMs,
    consensusMs,
    outsiderConsensusMs: 5 * consensusMs,
    pollIntervalMs,
    leaseMs,
    marginMs,
    restartMs: tokenMs + consensusMs + marginMs,
    monitorMs: 5000,
    failureTimeoutMs: 30_000,
    deadtimeMs: 2 * tokenMs,
  }
}
