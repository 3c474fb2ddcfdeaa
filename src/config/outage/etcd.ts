import { type Span, span } from '../../model/span.js'
import type { Timing } from '../../model/timing.js'

/**
 * The leader ended. Each follower waits for a random time of one to two election timeouts since the last heartbeat (raft,
 * resetRandomizedElectionTimeout), then requests votes. The upper limit allows for one exchange of pre-vote and vote.
 */
export const etcdElectionMs = (timing: { etcd: Pick<Timing['etcd'], 'electionMs' | 'heartbeatMs'> }): Span => {
  const { electionMs, heartbeatMs } = timing.etcd
  return span(electionMs - heartbeatMs, 2 * electionMs + 2 * heartbeatMs, `etcd election, ${electionMs} ms`)
}

/** A leader that stops cleanly transfers its leadership first: one exchange of messages. */
export const etcdHandOverMs = (timing: Timing): Span => span(0, 2 * timing.etcd.heartbeatMs, 'the etcd leadership is transferred')

/**
 * A client of an etcd member that stopped responding without closing its connections: the API server sends a keep-alive after 30 s without
 * data and waits 10 s for the response (k8s.io/apiserver, storage/factory: keepaliveTime, keepaliveTimeout; neither is a flag). Applies
 * only if API servers use members on other machines.
 */
export const etcdClientMs = (): Span => span(0, 40_000, 'keep-alive of 30 + 10 s from API server to etcd')
