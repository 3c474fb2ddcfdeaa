import type { Clock } from '../base/clock.js'
import { describeError } from '../base/describe-error.js'
import { until } from '../base/until.js'
import type { EtcdClient } from '../client/etcd.js'
import type { Fleet } from '../machine/fleet.js'
import type { Cluster } from '../model/cluster.js'
import { problemError } from '../model/problem.js'

/** The client calls that membership changes need. */
export type MemberClient = Pick<
  EtcdClient,
  | 'endpoint'
  | 'status'
  | 'memberList'
  | 'memberAdd'
  | 'memberRemove'
  | 'memberPromote'
  | 'moveLeader'
  | 'defragment'
  | 'compact'
  | 'alarms'
  | 'alarmDisarm'
  | 'hashKv'
  | 'range'
  | 'snapshot'
  | 'otherMember'
  | 'close'
>

/** Access to the etcd members of a cluster. The step context implements it. */
export interface EtcdAccess {
  cluster: Cluster
  /** A client for each member in the cluster file. */
  etcd: readonly { machine: string; client: MemberClient }[]
  /** Absent if the machines of the members are not accessible. */
  fleet?: Pick<Fleet, 'machine'>
  /**
   * Machine addresses from the recorded cluster files of this cluster. Only members at these
   * addresses may be removed.
   */
  knownAddresses?: ReadonlySet<string>
  signal?: AbortSignal
  /** For tests, so that they do not wait. */
  clock?: Clock
}

const retryIntervalMs = 500

/**
 * Repeats an attempt until it returns a value. A new member copies the whole store, and etcd
 * rejects a change while another one is in progress ("unhealthy cluster", "too many learner
 * members"), so errors count only at the end. Throws etcd-membership-unchanged after `timeoutMs`.
 */
export const retryEtcdOperation = <T>(
  { signal, clock }: EtcdAccess,
  machine: string,
  action: string,
  attempt: () => Promise<T | undefined>,
  timeoutMs = 300_000,
): Promise<T> =>
  until(
    {
      waitsFor: `etcd (${machine}: ${action})`,
      everyMs: retryIntervalMs,
      withinMs: timeoutMs,
      signal,
      isTransient: () => true,
      clock,
    },
    attempt,
    (lastError) => {
      const reason = lastError === undefined ? 'it took too long' : describeError(lastError)
      throw problemError(
        'etcd-membership-unchanged',
        { what: action, reason, seconds: Math.round(timeoutMs / 1000) },
        { machine, cause: lastError },
      )
    },
  )
