import { fieldsOf } from '../base/protobuf.js'
import { discardError } from '../base/trace.js'

/** The state of an etcd member's data, read from a copy. */
export interface DataCopy {
  machine: string
  /** Revision of the last change. */
  revision: number
  /** Hash of all keys and their history. Members with the same data have the same hash. */
  hash: string
  /** The hash does not include the history before this revision. -1 if there was no compaction. */
  compactRevision: number
  /** Number of Kubernetes objects. */
  objects: number
  /**
   * Last time when the scheduler renewed its lease, ISO 8601. The last change was then or a few
   * seconds later.
   */
  writtenAt?: string
}

/** Data with which etcd cannot start. */
export interface DamagedCopy {
  machine: string
  reason: string
  /**
   * It was not possible to find out whether etcd can use the data. It may be newer than all others.
   */
  unexamined?: true
}

const numberIn = (value: unknown): number => Number(value ?? 0)

/**
 * Parses the output of `examine` in guest/etcd/recover.sh. Undefined if there is no data, or no
 * Kubernetes objects.
 */
export const parseCopy = (machine: string, text: string): DataCopy | DamagedCopy | undefined => {
  const responses = new Map(
    text.split('\n').map((line): [string, string] => {
      const space = line.indexOf(' ')
      return [line.slice(0, space), line.slice(space + 1)]
    }),
  )

  const damaged = responses.get('damaged')
  if (damaged !== undefined) return { machine, reason: damaged }

  const unexamined = responses.get('unexamined')
  if (unexamined !== undefined) return { machine, reason: unexamined, unexamined: true }

  const status = responses.get('status')
  if (status === undefined) return undefined

  try {
    const read = (name: string): Record<string, unknown> =>
      JSON.parse(responses.get(name) ?? '') as Record<string, unknown>

    const { header } = JSON.parse(status) as { header: { revision?: string } }
    const objects = numberIn(read('objects').count)
    if (objects === 0) return undefined

    const [lease] = (read('lease').kvs ?? []) as { value?: string }[]
    const writtenAt = lease?.value && renewedAt(Buffer.from(lease.value, 'base64'))
    return {
      machine,
      revision: numberIn(header.revision),
      hash: numberIn(read('hash').hash).toString(16),
      compactRevision: numberIn(read('hash').compact_revision),
      objects,
      ...(writtenAt ? { writtenAt } : {}),
    }
  } catch (error) {
    discardError(error)
    return { machine, reason: 'etcd did not respond to all requests', unexamined: true }
  }
}

/**
 * Reads the renewal time of a stored Lease: the four bytes `k8s\0`, then runtime.Unknown{2: raw},
 * with Lease{2: spec}, LeaseSpec{4: renewTime} and MicroTime{1: seconds}.
 */
export const renewedAt = (value: Buffer): string | undefined => {
  let message = value.subarray(4)
  for (const field of [2, 2, 4]) {
    const inner = fieldsOf(message).get(field)
    if (!Buffer.isBuffer(inner)) return undefined
    message = inner
  }

  const seconds = fieldsOf(message).get(1)
  return typeof seconds === 'bigint' ? new Date(Number(seconds) * 1000).toISOString() : undefined
}

export const isUsable = (copy: DataCopy | DamagedCopy): copy is DataCopy => 'revision' in copy

/**
 * Usable copies, the best one first. The newest revision is best. If a disk silently corrupted the
 * data of a member, its hash differs from others with the same revision. So of these, the hash that
 * most members have is best.
 */
export const rankCopies = (copies: readonly (DataCopy | DamagedCopy)[]): DataCopy[] => {
  const usable = copies.filter(isUsable)
  const same = (one: DataCopy): number =>
    usable.filter((other) => other.revision === one.revision && other.hash === one.hash).length
  return usable.toSorted((a, b) => b.revision - a.revision || same(b) - same(a))
}
