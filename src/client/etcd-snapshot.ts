import { createHash } from 'node:crypto'
import type { FileHandle } from 'node:fs/promises'
import { fillFile } from '../base/atomic-file.js'
import { decodeProtobufFields } from '../base/protobuf.js'
import { problemError } from '../model/problem.js'
import type { Endpoint } from './connection.js'
import { streamGrpc } from './grpc-stream.js'

export interface SnapshotResult {
  path: string
  bytes: number
  /** sha256 of the database, hex. The trailer and the received bytes agree on it. */
  sha256: string
  /** sha256 of the whole file, hex, as sha256sum prints it. */
  fileSha256: string
}

export interface SnapshotOptions {
  /**
   * Default 30,000: before it sends, etcd commits its pending writes, which takes long on a busy
   * disk.
   */
  idleMs?: number
  signal?: AbortSignal
  /** False for a temporary file, which is not flushed to the disk. */
  durable?: boolean
  onProgress?: (done: number, total: number) => void
}

const trailerBytes = 32
/** Few large writes cost less than one for each message. */
const flushThresholdBytes = 1024 ** 2

/**
 * Verifies a snapshot while it is streamed. etcd appends the sha256 of the database, and `etcdutl
 * snapshot status` does not verify it.
 */
export class SnapshotCheck {
  readonly #hash = createHash('sha256')
  /** The trailer is not part of the checksum, so the last 32 bytes are always held back. */
  #tail: Buffer = Buffer.alloc(0)
  bytes = 0

  add(chunk: Uint8Array): void {
    this.bytes += chunk.length
    const tails = Buffer.concat([this.#tail, chunk.subarray(-trailerBytes)])
    this.#hash.update(tails.subarray(0, -trailerBytes)).update(chunk.subarray(0, -trailerBytes))
    this.#tail = tails.subarray(-trailerBytes)
  }

  /** Returns the digests, or why the snapshot is damaged. */
  end(): Omit<SnapshotResult, 'path'> | { reason: string } {
    const { bytes } = this
    // bbolt writes whole pages, so a file with its checksum is 32 bytes longer than a multiple of
    // 512.
    if (bytes % 512 !== trailerBytes) {
      return { reason: `it ends without its checksum, after ${bytes} bytes` }
    }

    const fileSha256 = this.#hash.copy().update(this.#tail).digest('hex')
    const sha256 = this.#hash.digest('hex')
    return this.#tail.toString('hex') === sha256
      ? { bytes, sha256, fileSha256 }
      : { reason: 'its sha256 does not match its content' }
  }
}

/**
 * Saves this member's database to `path` with mode 0600, atomically. Works without quorum. Throws
 * snapshot-damaged if its checksum does not match or the stream ended early, TransportError after
 * `idleMs` without data.
 */
export const saveSnapshot = (
  target: Endpoint,
  path: string,
  options: SnapshotOptions = {},
): Promise<SnapshotResult> => {
  const { onProgress, idleMs = 30_000, durable = true, signal } = options

  const download = async (file: FileHandle): Promise<SnapshotResult> => {
    const check = new SnapshotCheck()
    let blobs: Buffer[] = []
    let bufferedBytes = 0
    let remainingBytes = 0

    const flush = async (): Promise<void> => {
      const block = Buffer.concat(blobs)
      blobs = []
      bufferedBytes = 0

      // Unlike `file.write`, this continues after a partial write, and so notices a full disk.
      const pendingWrite = file.writeFile(block)
      check.add(block)
      await pendingWrite
      onProgress?.(check.bytes, check.bytes + remainingBytes)
    }

    const stream = streamGrpc(target, '/etcdserverpb.Maintenance/Snapshot', { idleMs, signal })
    for await (const messages of stream) {
      // SnapshotResponse{2: remaining_bytes, 3: blob}
      for (const fields of messages.map(decodeProtobufFields)) {
        const blob = fields.get(3)
        if (!Buffer.isBuffer(blob)) continue

        blobs.push(blob)
        bufferedBytes += blob.length
        remainingBytes = Number(fields.get(2) ?? 0)
      }

      if (bufferedBytes >= flushThresholdBytes) await flush()
    }

    await flush()
    const result = check.end()
    if ('reason' in result) {
      throw problemError('snapshot-damaged', {
        endpoint: `${target.host}:${target.port}`,
        reason: result.reason,
      })
    }

    return { path, ...result }
  }

  return fillFile(path, download, { durable })
}
