import { type FileHandle, open, stat } from 'node:fs/promises'
import { discardError } from '../../base/trace.js'
import type { Event } from '../../model/event.js'

const chunkBytes = 256 * 1024
const newline = 0x0a
/** JSON escapes quotes within a text, so only the event itself contains this. */
const startMark = '"type":"run.started"'
/** More than the fields before `type` take. */
const overlapBytes = 1024

const readAt = async (file: FileHandle, position: number, length: number): Promise<Buffer> => {
  const { buffer, bytesRead } = await file.read(Buffer.allocUnsafe(length), 0, length, position)
  return buffer.subarray(0, bytesRead)
}

/** Searches backwards for the line with which the last run starts. */
const startOfLastRun = async (file: FileHandle, size: number): Promise<number> => {
  for (let from = size; from > 0; ) {
    from = Math.max(0, from - chunkBytes)
    const chunk = await readAt(file, from, chunkBytes + overlapBytes)
    const mark = chunk.lastIndexOf(startMark)
    const lineEnd = mark < 0 ? -1 : chunk.lastIndexOf(newline, mark)
    if (lineEnd >= 0) return from + lineEnd + 1
  }

  return 0
}

/** A power failure or a full disk can leave half a line. */
const eventIn = (line: string): Event | undefined => {
  try {
    const event = JSON.parse(line) as Event | null
    return event?.v === 1 ? event : undefined
  } catch (error) {
    discardError(error)
    return undefined
  }
}

/**
 * Follows a journal that other processes write. Each call of the result passes the new events to
 * `take`, and tells whether there were any. The first call starts with the last run, because a
 * journal grows for years. So does the first call after the file was replaced or cut.
 */
export const journalReader = (
  path: string,
  take: (event: Event) => void,
): (() => Promise<boolean>) => {
  let inode: number | undefined
  let position = 0
  let rest: Buffer = Buffer.alloc(0)

  return async () => {
    const found = await stat(path).catch((error: NodeJS.ErrnoException) =>
      error.code === 'ENOENT' ? discardError(error) : Promise.reject(error),
    )
    if (!found || (found.ino === inode && found.size === position)) return false

    const file = await open(path)
    try {
      if (found.ino !== inode || found.size < position) {
        position = await startOfLastRun(file, found.size)
        inode = found.ino
        rest = Buffer.alloc(0)
      }

      for (;;) {
        const chunk = await readAt(file, position, chunkBytes)
        if (chunk.length === 0) return true

        position += chunk.length
        const bytes = Buffer.concat([rest, chunk])
        const end = bytes.lastIndexOf(newline) + 1
        rest = bytes.subarray(end)
        for (const event of bytes.toString('utf8', 0, end).split('\n').map(eventIn)) {
          if (event) take(event)
        }
      }
    } finally {
      await file.close()
    }
  }
}
