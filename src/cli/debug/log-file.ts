import {
  closeSync,
  ftruncateSync,
  mkdirSync,
  openSync,
  readSync,
  rmSync,
  writeFileSync,
} from 'node:fs'
import { dirname } from 'node:path'

export const maxLogBytes = 4 * 1024 ** 2

export interface LogFile {
  append(line: string): void
  close(): void
}

/**
 * Replaces the file with an empty one of mode 0600. When it is full, the first line and the newer
 * half are kept. Writes are synchronous, so that a command that is killed leaves its trace.
 */
export const openLogFile = (path: string): LogFile => {
  mkdirSync(dirname(path), { recursive: true, mode: 0o700 })

  // A new file is not a link, has no previous mode, and is not shared with a running command.
  rmSync(path, { force: true })
  const descriptor = openSync(path, 'ax+', 0o600)
  let size = 0

  const write = (text: string): void => {
    writeFileSync(descriptor, text)
    size += Buffer.byteLength(text)
  }

  const dropOlderHalf = (): void => {
    const content = Buffer.alloc(size)
    readSync(descriptor, content, 0, size, 0)

    const firstLine = content.subarray(0, content.indexOf('\n') + 1)
    const newerHalf = content.subarray(content.indexOf('\n', Math.floor(size / 2)) + 1)

    ftruncateSync(descriptor)
    size = 0
    write(`${firstLine}debug: older lines were dropped\n${newerHalf}`)
  }

  return {
    append: (line) => {
      if (size + Buffer.byteLength(line) > maxLogBytes) dropOlderHalf()
      write(line)
    },
    close: () => closeSync(descriptor),
  }
}
