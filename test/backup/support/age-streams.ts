import { execFileSync } from 'node:child_process'
import { Readable } from 'node:stream'

export const ageChunkBytes = 64 * 1024

export const streamInPieces = (bytes, size) =>
  Readable.from(
    Array.from({ length: Math.ceil(bytes.length / size) }, (_, i) =>
      bytes.subarray(i * size, (i + 1) * size),
    ),
  )

export const pipeThroughCommand = (input, command, ...args) =>
  execFileSync(command, args, { input, maxBuffer: 1 << 26 })
