import { decodeProtobufFields } from '../base/protobuf.js'
import type { Machine } from '../machine/machine.js'
import { etcdDataDir } from '../render/etcd.js'

/**
 * Prints the start of the oldest write-ahead log (WAL) file. Every WAL file begins with metadata.
 */
const readWalHeadCommand = `cat "$(ls ${etcdDataDir}/member/wal/*.wal | head -n 1)" | head -c 512 | base64 -w 0`

/**
 * Reads the id of the etcd cluster that a machine's data directory belongs to, in hexadecimal as
 * etcd prints it. Undefined if it cannot be read.
 */
export const readDataClusterId = async (machine: Machine): Promise<string | undefined> => {
  const { stdout } = await machine.sh(readWalHeadCommand, { timeoutMs: 20_000, allowFailure: true })
  return parseWalClusterId(Buffer.from(stdout, 'base64'))
}

/** Type of the WAL record with the member id and the cluster id (etcd: wal.go, MetadataType). */
const metadataType = 1n
const frameHeaderBytes = 8

/**
 * Reads frames (8 bytes of length, a Record{1: type, 2: crc, 3: data}, padding) until one contains
 * a Metadata{1: member, 2: cluster}.
 */
export const parseWalClusterId = (log: Buffer): string | undefined => {
  let offset = 0
  while (offset + frameHeaderBytes <= log.length) {
    const length = log.readUIntLE(offset, 6)
    const recordStart = offset + frameHeaderBytes
    const recordEnd = recordStart + length
    if (length === 0 || recordEnd > log.length) return undefined

    const record = decodeProtobufFields(log.subarray(recordStart, recordEnd))
    const data = record.get(3)
    if (record.get(1) === metadataType && Buffer.isBuffer(data)) {
      const id = decodeProtobufFields(data).get(2)
      return typeof id === 'bigint' ? id.toString(16) : undefined
    }

    // If the top bit of the last header byte is set, its three low bits are the padding length.
    const lastHeaderByte = log[recordStart - 1] ?? 0
    const padding = lastHeaderByte & 0x80 ? lastHeaderByte & 7 : 0
    offset = recordEnd + padding
  }

  return undefined
}
