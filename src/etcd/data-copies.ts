// Parses and ranks the data that each etcd member has on disk, so that a recovery from quorum loss
// can start from the best copy.

import { decodeProtobufFields } from '../base/protobuf.js'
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
  /** The data could not be inspected. It may be intact, and newer than all other copies. */
  unexamined?: true
}

const toNumber = (value: unknown): number => Number(value ?? 0)

/**
 * Parses the output of `examine` in guest/etcd/recover.sh. Undefined if there is no data, or no
 * Kubernetes objects.
 */
export const parseDataCopy = (
  machine: string,
  text: string,
): DataCopy | DamagedCopy | undefined => {
  const responses = new Map(
    text.split('\n').map((line): [string, string] => {
      const spaceIndex = line.indexOf(' ')
      return [line.slice(0, spaceIndex), line.slice(spaceIndex + 1)]
    }),
  )

  const damageReason = responses.get('damaged')
  if (damageReason !== undefined) return { machine, reason: damageReason }

  const inspectionError = responses.get('unexamined')
  if (inspectionError !== undefined) return { machine, reason: inspectionError, unexamined: true }

  const status = responses.get('status')
  if (status === undefined) return undefined

  try {
    const parseResponse = (name: string): Record<string, unknown> =>
      JSON.parse(responses.get(name) ?? '') as Record<string, unknown>

    const { header } = JSON.parse(status) as { header: { revision?: string } }
    const objects = toNumber(parseResponse('objects').count)
    if (objects === 0) return undefined

    const [lease] = (parseResponse('lease').kvs ?? []) as { value?: string }[]
    const writtenAt = lease?.value && parseLeaseRenewTime(Buffer.from(lease.value, 'base64'))
    return {
      machine,
      revision: toNumber(header.revision),
      hash: toNumber(parseResponse('hash').hash).toString(16),
      compactRevision: toNumber(parseResponse('hash').compact_revision),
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
export const parseLeaseRenewTime = (value: Buffer): string | undefined => {
  let message = value.subarray(4)
  for (const field of [2, 2, 4]) {
    const nestedMessage = decodeProtobufFields(message).get(field)
    if (!Buffer.isBuffer(nestedMessage)) return undefined
    message = nestedMessage
  }

  const seconds = decodeProtobufFields(message).get(1)
  if (typeof seconds !== 'bigint') return undefined

  // A damaged copy can have a number that is no date.
  const renewTime = new Date(Number(seconds) * 1000)
  return Number.isNaN(renewTime.getTime()) ? undefined : renewTime.toISOString()
}

export const isUsableCopy = (copy: DataCopy | DamagedCopy): copy is DataCopy => 'revision' in copy

/**
 * Sorts the usable copies, best first. The newest revision wins. Among copies with the same
 * revision, the most common hash wins, because silent disk corruption changes a member's hash.
 */
export const rankCopies = (copies: readonly (DataCopy | DamagedCopy)[]): DataCopy[] => {
  const usableCopies = copies.filter(isUsableCopy)
  const countIdentical = (copy: DataCopy): number =>
    usableCopies.filter((other) => other.revision === copy.revision && other.hash === copy.hash)
      .length

  return usableCopies.toSorted(
    (a, b) => b.revision - a.revision || countIdentical(b) - countIdentical(a),
  )
}
