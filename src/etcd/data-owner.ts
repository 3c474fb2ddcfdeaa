import { fieldsOf } from '../base/protobuf.js'
import type { Machine } from '../machine/machine.js'
import { etcdDataDir } from '../render/etcd.js'

/** The first records of the oldest log file. Each log file starts with them. */
const readHead = `cat "$(ls ${etcdDataDir}/member/wal/*.wal | head -n 1)" | head -c 512 | base64 -w 0`

/**
 * Id of the cluster that owns the data directory of a machine, in the format of etcd. Undefined if
 * it cannot be read.
 */
export const clusterIdOfData = async (machine: Machine): Promise<string | undefined> => {
  const { stdout } = await machine.sh(readHead, { timeoutMs: 20_000, allowFailure: true })
  return clusterIdIn(Buffer.from(stdout, 'base64'))
}

/**
 * Type of the record with the ids of member and cluster in the write-ahead log (etcd: wal.go,
 * MetadataType).
 */
const metadataType = 1n

/**
 * Reads frames (8 bytes of length, a Record{1: type, 2: crc, 3: data}, padding) until one contains
 * a Metadata{1: member, 2: cluster}.
 */
export const clusterIdIn = (log: Buffer): string | undefined => {
  for (let at = 0; at + 8 <= log.length; ) {
    const padding = (log[at + 7] ?? 0) & 0x80 ? (log[at + 7] ?? 0) & 7 : 0
    const length = log.readUIntLE(at, 6)
    if (length === 0 || at + 8 + length > log.length) return undefined

    const record = fieldsOf(log.subarray(at + 8, at + 8 + length))
    const data = record.get(3)
    if (record.get(1) === metadataType && Buffer.isBuffer(data)) {
      const id = fieldsOf(data).get(2)
      return typeof id === 'bigint' ? id.toString(16) : undefined
    }

    at += 8 + length + padding
  }

  return undefined
}
