import { type FileHandle, open, stat } from 'node:fs/promises'
import { discardError } from '../../base/trace.js'
import type { Event } from '../../model/event.js'

const chunkBytes = 256 * 1024
const newline = 0x0a
/** JSON escapes quotes inside strings, so this only matches an actual run.started event. */
const runStartMarker = '"type":"run.started"'
/** Chunks overlap by more than the length of the fields that precede `type` in a line. */
const overlapBytes = 1024

const readAt = async (file: FileHandle, position: number, length: number): Promise<Buffer> => {
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(length), 0, length, position)
  return buffer.subarray(0, bytesRead)
}

/** Searches backwards for the line with which the last run starts. */
const findLastRunOffset = async (file: FileHandle, size: number): Promise<number> => {
  for (let offset = size; offset > 0; ) {
    offset = Math.max(0, offset - chunkBytes)
    const chunk = await readAt(file, offset, chunkBytes + overlapBytes)
    const markerIndex = chunk.lastIndexOf(runStartMarker)
    const lineEnd = markerIndex < 0 ? -1 : chunk.lastIndexOf(newline, markerIndex)
    if (lineEnd >= 0) return offset + lineEnd + 1
  }

  return 0
}

/** Returns undefined for an invalid line: a power failure or a full disk can truncate one. */
const parseEvent = (line: string): Event | undefined => {
  try {
    const event = JSON.parse(line) as Event | null
    return event?.v === 1 ? event : undefined
  } catch (error) {
    discardError(error)
    return undefined
  }
}

/**
 * Follows a journal that other processes write. The returned function passes new events to
 * `onEvent` and reports whether the file changed. A journal grows for years, so reading starts at
 * the last run, both initially and after the file was replaced or truncated.
 */
export const createJournalReader = (
  path: string,
  onEvent: (event: Event) => void,
): (() => Promise<boolean>) => {
  let inode: number | undefined
  let position = 0
  let partialLine: Buffer = Buffer.alloc(0)

  return async () => {
    const stats = await stat(path).catch((error: NodeJS.ErrnoException) =>
      error.code === 'ENOENT' ? discardError(error) : Promise.reject(error),
    )
    if (!stats || (stats.ino === inode && stats.size === position)) return false

    const file = await open(path)
    try {
      if (stats.ino !== inode || stats.size < position) {
        position = await findLastRunOffset(file, stats.size)
        inode = stats.ino
        partialLine = Buffer.alloc(0)
      }

      for (;;) {
        const chunk = await readAt(file, position, chunkBytes)
        if (chunk.length === 0) return true

        position += chunk.length
        const bytes = Buffer.concat([partialLine, chunk])
        const end = bytes.lastIndexOf(newline) + 1
        partialLine = bytes.subarray(end)

        const lines = bytes.toString('utf8', 0, end).split('\n')
        for (const event of lines.map(parseEvent)) {
          if (event) onEvent(event)
        }
      }
    } finally {
      await file.close()
    }
  }
}
