import { fallBackTo } from '../base/trace.js'
import type { EtcdMemberFacts } from '../model/observed.js'
import { parseEtcdResponse } from './etcd-error.js'
import {
  type Compare,
  encodeCompare,
  encodeRangeRequest,
  encodeTxnOperation,
  type KeyValue,
  type Operation,
  parseKeyValue,
  type RangeOptions,
  type RawKeyValue,
} from './etcd-kv.js'
import { type SnapshotOptions, type SnapshotResult, saveSnapshot } from './etcd-snapshot.js'
import {
  type EtcdAlarm,
  type EtcdResponseHeader,
  type EtcdStatus,
  parseEtcdMember,
  parseEtcdStatus,
  type RawMember,
  type RawStatus,
} from './etcd-status.js'
import { encodeBytes, parseInt64, toDecimalId, toHexId } from './etcd-value.js'
import { type EtcdWatchMessage, type EtcdWatchOptions, watchKeys } from './etcd-watch.js'
import { HttpClient } from './http.js'
import type { CallOptions } from './http-message.js'
import type { ReadPass } from './read-pass.js'
import type { Dial, TlsIdentity } from './transport.js'

export interface EtcdTarget {
  host: string
  port: number
  /** Absent = plain HTTP, for a member on loopback without TLS. */
  tls?: TlsIdentity
  serverName?: string
  dial: Dial
  /**
   * Deadline for calls without their own. Default 2,000: a frozen member keeps its connections
   * open, so only the deadline ends a call.
   */
  deadlineMs?: number
  pass?: ReadPass | undefined
}

/** For calls that need a quorum. Leaves time for etcd's own timeout: 5 s + 2 election timeouts. */
const quorumDeadlineMs = 8000

/**
 * Client of one etcd member, over its JSON gateway. Ids are hex strings in the format of etcdctl.
 * Throws EtcdError (etcd-request-refused or etcd-outcome-unknown) or TransportError; both have an
 * `outcome`. Writes are never retried here.
 */
export class EtcdClient {
  readonly #http: HttpClient
  readonly #target: EtcdTarget
  readonly endpoint: string
  #quota = { bytes: 0, untilMs: 0 }

  constructor(target: EtcdTarget) {
    this.#target = target
    this.#http = new HttpClient(target, target.deadlineMs ?? 2000)
    this.endpoint = this.#http.endpoint
  }

  close(): void {
    this.#http.close()
  }

  /**
   * Returns a client for another member of the same cluster, with the same credentials. Close it
   * too.
   */
  otherMember(clientUrl: string): EtcdClient {
    const { hostname, port } = new URL(clientUrl)
    return new EtcdClient({ ...this.#target, host: hostname, port: Number(port) })
  }

  async #call<T>(
    path: string,
    body: object,
    options: CallOptions & { repeatable?: boolean; readOnly?: boolean } = {},
  ): Promise<T> {
    const response = await this.#http.request({
      method: 'POST',
      path: `/v3/${path}`,
      body,
      ...options,
    })

    return parseEtcdResponse<T>(response, this.endpoint, path)
  }

  #read<T>(path: string, body: object, options?: CallOptions): Promise<T> {
    return this.#call<T>(path, body, { ...options, repeatable: true, readOnly: true })
  }

  #write<T>(path: string, body: object, options?: CallOptions): Promise<T> {
    return this.#call<T>(path, body, { deadlineMs: quorumDeadlineMs, ...options })
  }

  /** Works without quorum: only this member responds. */
  async status(options?: CallOptions): Promise<EtcdStatus> {
    const status = parseEtcdStatus(await this.#read<RawStatus>('maintenance/status', {}, options))
    return status.version.startsWith('3.5.')
      ? { ...status, dbQuotaBytes: await this.#readQuotaFromMetrics(options) }
      : status
  }

  /**
   * etcd 3.5 reports its quota only in its metrics. Returns 0 if they cannot be read. The metrics
   * page is large, so the value is cached for a few seconds.
   */
  async #readQuotaFromMetrics(options?: CallOptions): Promise<number> {
    if (performance.now() < this.#quota.untilMs) return this.#quota.bytes

    const response = await this.#http
      .request({ method: 'GET', path: '/metrics', repeatable: true, ...options })
      .catch(fallBackTo(undefined))
    const metrics = response?.body.toString('utf8') ?? ''
    const bytes = Number(/^etcd_server_quota_backend_bytes (\S+)$/m.exec(metrics)?.[1] ?? 0)

    if (response) this.#quota = { bytes, untilMs: performance.now() + 5000 }
    return bytes
  }

  /**
   * `linearizable: false` returns this member's own list, also without quorum. A member without a
   * name has never started.
   */
  async memberList(
    options: CallOptions & { linearizable?: boolean } = {},
  ): Promise<EtcdMemberFacts[]> {
    const { linearizable = true, ...callOptions } = options
    const raw = await this.#read<{ members?: RawMember[] }>(
      'cluster/member/list',
      { linearizable },
      callOptions,
    )

    return (raw.members ?? []).map(parseEtcdMember)
  }

  /**
   * Reads all alarms through the raft log, which needs a quorum. `status` returns them without one.
   */
  async alarms(options?: CallOptions): Promise<EtcdAlarm[]> {
    const raw = await this.#read<{ alarms?: { memberID?: string; alarm?: string }[] }>(
      'maintenance/alarm',
      { action: 'GET' },
      options,
    )

    return (raw.alarms ?? []).map((alarm) => ({
      memberId: toHexId(alarm.memberID),
      alarm: alarm.alarm ?? 'NONE',
    }))
  }

  /** The id is required: etcd ignores a disarm request without a member. */
  async alarmDisarm(alarm: EtcdAlarm, options?: CallOptions): Promise<void> {
    await this.#write(
      'maintenance/alarm',
      { action: 'DEACTIVATE', memberID: toDecimalId(alarm.memberId), alarm: alarm.alarm },
      options,
    )
  }

  /**
   * Hash of everything up to `revision` (0 = now), hex. Compare two hashes only if their
   * compactRevision is equal.
   */
  async hashKv(
    revision = 0,
    options?: CallOptions,
  ): Promise<{ hash: string; hashRevision: number; compactRevision: number }> {
    const raw = await this.#read<{
      hash?: number
      compact_revision?: string
      hash_revision?: string
    }>('maintenance/hashkv', { revision }, options)

    return {
      hash: (raw.hash ?? 0).toString(16),
      hashRevision: parseInt64(raw.hash_revision) || revision,
      compactRevision: parseInt64(raw.compact_revision),
    }
  }

  /**
   * Adds a learner, not a voter: etcd accepts voters that never start, and each of them increases
   * the quorum.
   */
  async memberAdd(
    peerUrls: readonly string[],
    options?: CallOptions,
  ): Promise<{ member: EtcdMemberFacts; members: EtcdMemberFacts[] }> {
    const raw = await this.#write<{ member?: RawMember; members?: RawMember[] }>(
      'cluster/member/add',
      { peerURLs: peerUrls, isLearner: true },
      options,
    )

    return {
      member: parseEtcdMember(raw.member ?? {}),
      members: (raw.members ?? []).map(parseEtcdMember),
    }
  }

  async memberRemove(id: string, options?: CallOptions): Promise<void> {
    await this.#write('cluster/member/remove', { ID: toDecimalId(id) }, options)
  }

  async memberPromote(id: string, options?: CallOptions): Promise<void> {
    await this.#write('cluster/member/promote', { ID: toDecimalId(id) }, options)
  }

  async memberUpdate(
    id: string,
    peerUrls: readonly string[],
    options?: CallOptions,
  ): Promise<void> {
    await this.#write('cluster/member/update', { ID: toDecimalId(id), peerURLs: peerUrls }, options)
  }

  /** Only the leader accepts this call. Other members return FAILED_PRECONDITION "not leader". */
  async moveLeader(toId: string, options?: CallOptions): Promise<void> {
    await this.#write('maintenance/transfer-leadership', { targetID: toDecimalId(toId) }, options)
  }

  /** This member serves no requests meanwhile. Default deadline 60,000. */
  async defragment(options?: CallOptions): Promise<void> {
    await this.#write('maintenance/defragment', {}, { deadlineMs: 60_000, ...options })
  }

  /**
   * Deletes the history before `revision`. `physical` waits until the space is free inside the
   * database.
   */
  async compact(
    revision: number,
    options: CallOptions & { physical?: boolean } = {},
  ): Promise<void> {
    const { physical = false, ...callOptions } = options
    await this.#write(
      'kv/compaction',
      { revision, physical },
      { deadlineMs: 30_000, ...callOptions },
    )
  }

  async range(
    key: string,
    options: RangeOptions & CallOptions = {},
  ): Promise<{ revision: number; kvs: KeyValue[]; count: number; more: boolean }> {
    const raw = await this.#read<{
      header?: EtcdResponseHeader
      kvs?: RawKeyValue[]
      count?: string
      more?: boolean
    }>('kv/range', encodeRangeRequest(key, options), pickCallOptions(options))

    return {
      revision: parseInt64(raw.header?.revision),
      kvs: (raw.kvs ?? []).map(parseKeyValue),
      count: parseInt64(raw.count),
      more: raw.more === true,
    }
  }

  async put(
    key: string,
    value: string | Uint8Array,
    options?: CallOptions,
  ): Promise<{ revision: number }> {
    const raw = await this.#write<{ header?: EtcdResponseHeader }>(
      'kv/put',
      { key: encodeBytes(key), value: encodeBytes(value) },
      options,
    )

    return { revision: parseInt64(raw.header?.revision) }
  }

  /**
   * Runs `success` if all conditions hold, otherwise `failure`. `ranges` contains the results of
   * range operations, in order.
   */
  async txn(
    txn: {
      compare: readonly Compare[]
      success: readonly Operation[]
      failure?: readonly Operation[]
    },
    options?: CallOptions,
  ): Promise<{ succeeded: boolean; revision: number; ranges: KeyValue[][] }> {
    const raw = await this.#write<{
      header?: EtcdResponseHeader
      succeeded?: boolean
      responses?: { response_range?: { kvs?: RawKeyValue[] } }[]
    }>(
      'kv/txn',
      {
        compare: txn.compare.map(encodeCompare),
        success: txn.success.map(encodeTxnOperation),
        failure: (txn.failure ?? []).map(encodeTxnOperation),
      },
      options,
    )

    return {
      succeeded: raw.succeeded === true,
      revision: parseInt64(raw.header?.revision),
      ranges: (raw.responses ?? []).flatMap((response) =>
        response.response_range ? [(response.response_range.kvs ?? []).map(parseKeyValue)] : [],
      ),
    }
  }

  snapshot(path: string, options?: SnapshotOptions): Promise<SnapshotResult> {
    return saveSnapshot(this.#target, path, options)
  }

  watch(key: string, options: EtcdWatchOptions = {}): AsyncGenerator<EtcdWatchMessage> {
    return watchKeys(this.#http, key, options)
  }
}

const pickCallOptions = ({ deadlineMs, connectMs, signal }: CallOptions): CallOptions => ({
  ...(deadlineMs === undefined ? {} : { deadlineMs }),
  ...(connectMs === undefined ? {} : { connectMs }),
  ...(signal === undefined ? {} : { signal }),
})

export type { EtcdAlarm, EtcdStatus }
