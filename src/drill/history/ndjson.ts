import { type FileHandle, open, readFile } from 'node:fs/promises'
import { describeError } from '../../base/describe-error.js'
import { discardError } from '../../base/trace.js'
import { problemError } from '../../model/problem.js'
import { toRecordError } from './record-file.js'

/** Number of bytes that are collected before a write. */
const chunkBytes = 64 * 1024
/** Maximum time before a record is written. */
const flushIntervalMs = 200

/**
 * Appends records to a file, one JSON value per line. `write` does not block, so that recording
 * does not affect the measurement: complete lines are written together every 200 ms or 64 KiB.
 * `close` writes the rest, syncs the disk, and throws record-not-written if any write failed. When
 * the file is opened again, an incomplete last line is removed.
 */
export class NdjsonWriter {
  private pendingLines: string[] = []
  private pendingBytes = 0
  private timer: NodeJS.Timeout | undefined
  private writeQueue: Promise<void> = Promise.resolve()
  private failure: unknown
  private closed = false

  private constructor(
    private readonly path: string,
    private readonly handle: FileHandle,
  ) {}

  static async open(path: string): Promise<NdjsonWriter> {
    try {
      const handle = await open(path, 'a+', 0o600)
      await truncateIncompleteLine(handle)
      return new NdjsonWriter(path, handle)
    } catch (error) {
      throw toRecordError(path, error)
    }
  }

  write(record: unknown): void {
    if (this.closed) {
      throw problemError('record-not-written', { file: this.path, reason: 'it was closed already' })
    }

    const line = `${JSON.stringify(record)}\n`
    this.pendingLines.push(line)
    this.pendingBytes += line.length

    if (this.pendingBytes >= chunkBytes) this.flush()
    else this.timer ??= setTimeout(() => this.flush(), flushIntervalMs).unref()
  }

  private flush(): void {
    clearTimeout(this.timer)
    this.timer = undefined
    if (this.pendingLines.length === 0) return

    const text = this.pendingLines.join('')
    this.pendingLines = []
    this.pendingBytes = 0

    this.writeQueue = this.writeQueue.then(async () => {
      if (this.failure !== undefined) return

      try {
        await this.handle.appendFile(text)
      } catch (error) {
        this.failure = error
      }
    })
  }

  async close(): Promise<void> {
    if (this.closed) return

    this.closed = true
    this.flush()
    await this.writeQueue

    try {
      if (this.failure === undefined) await this.handle.sync()
    } catch (error) {
      this.failure = error
    } finally {
      await this.handle.close()
    }

    if (this.failure !== undefined) {
      throw toRecordError(this.path, this.failure)
    }
  }
}

const newline = 10

/** Truncates the file after its last complete line. */
const truncateIncompleteLine = async (handle: FileHandle): Promise<void> => {
  const { size } = await handle.stat()
  const chunk = Buffer.alloc(chunkBytes)

  for (let end = size; end > 0; ) {
    const from = Math.max(0, end - chunkBytes)
    const { bytesRead } = await handle.read(chunk, 0, end - from, from)
    const newlineIndex = chunk.subarray(0, bytesRead).lastIndexOf(newline)
    if (newlineIndex >= 0) {
      const completeSize = from + newlineIndex + 1
      if (completeSize < size) await handle.truncate(completeSize)
      return
    }

    end = from
  }

  if (size > 0) await handle.truncate(0)
}

export interface NdjsonContent<T> {
  records: T[]
  /** The incomplete last line, which is not in the result: the writer was killed. */
  torn?: string
}

/**
 * Reads a file written by NdjsonWriter. An incomplete last line is omitted and returned in `torn`;
 * other invalid JSON throws record-damaged. A file that does not exist contains no records.
 */
export const readNdjson = async <T>(path: string): Promise<NdjsonContent<T>> => {
  let text: string
  try {
    text = await readFile(path, 'utf8')
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') {
      discardError(error)
      return { records: [] }
    }

    throw problemError(
      'no-recorded-run',
      { directory: path, reason: describeError(error) },
      { cause: error },
    )
  }

  const lines = text.split('\n')
  // A complete file ends with a newline, so the text after the last one is empty or incomplete.
  // Even if it parses, it may be half a number.
  const incompleteLine = lines.pop() ?? ''
  const records = lines.map((line, index) => {
    try {
      return JSON.parse(line) as T
    } catch (error) {
      throw problemError(
        'record-damaged',
        { file: path, line: index + 1, reason: describeError(error) },
        { cause: error },
      )
    }
  })

  if (incompleteLine === '') return { records }

  return {
    records,
    torn: `${path}: the last line is incomplete (${Buffer.byteLength(incompleteLine)} bytes) and was left out`,
  }
}
