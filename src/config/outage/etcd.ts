// Formulas for the expected outage when an etcd member fails. A "separate" member runs on its own
// machine. Control planes poll such members every `lookMs`, and block an unresponsive one with a
// firewall rule (render/etcd-checks.ts).

import { type Cluster, getTopology, listEtcdMembersInUse } from '../../model/cluster.js'
import { combineSequential, type OutageSpan, span } from '../../model/outage-span.js'
import type { Timing } from '../../model/timing.js'
import { nftStartMs } from './api-server.js'

/**
 * The leader exited. Each follower waits for a random time of one to two election timeouts since
 * the last heartbeat (raft, resetRandomizedElectionTimeout), then requests votes. The upper limit
 * allows for one exchange of pre-vote and vote.
 */
export const etcdElectionMs = (timing: {
  etcd: Pick<Timing['etcd'], 'electionMs' | 'heartbeatMs'>
}): OutageSpan => {
  const { electionMs, heartbeatMs } = timing.etcd
  return span(
    electionMs - heartbeatMs,
    2 * electionMs + 2 * heartbeatMs,
    `etcd election, ${electionMs} ms`,
  )
}

/** A leader that stops cleanly transfers its leadership first: one exchange of messages. */
export const etcdHandOverMs = (timing: Timing): OutageSpan =>
  span(0, 2 * timing.etcd.heartbeatMs, 'the etcd leadership is transferred')

/**
 * Whether each control plane checks the separate members that its API server uses
 * (render/etcd-checks.ts).
 */
export const hasEtcdChecks = (cluster: Cluster): boolean =>
  !cluster.observed &&
  !cluster.hosted &&
  getTopology(cluster) === 'external-etcd' &&
  listEtcdMembersInUse(cluster).length >= 3

/**
 * From another machine, a member that is stuck looks like one that is slow. So it gets more time
 * than from the API health gate.
 */
export const etcdMemberTimeoutMs = ({ etcd }: Timing): number => 2 * etcd.silentMs

/** The checks poll once more, and then start nft and ss. */
const excludeMemberMs = ({ etcd }: Timing): OutageSpan =>
  span(0, etcd.lookMs + 2 * nftStartMs, 'the API servers stop using the member')

/** A separate member stops responding, and the others have a leader. */
export const unresponsiveMemberMs = (timing: Timing): OutageSpan =>
  combineSequential(
    excludeMemberMs(timing),
    span(0, timing.etcd.lookMs + etcdMemberTimeoutMs(timing), ''),
  )

/**
 * A leader on a separate machine stops responding. It is excluded once the other members have
 * served for a moment.
 */
export const unresponsiveLeaderMs = (timing: Timing): OutageSpan =>
  combineSequential(
    etcdElectionMs(timing),
    combineSequential(excludeMemberMs(timing), span(0, timing.etcd.silentMs, '')),
    'etcd election, then the API servers stop using the member',
  )
