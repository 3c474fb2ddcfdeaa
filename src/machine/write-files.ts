import type { FileSpec } from '../model/managed-file.js'
import { guestFile } from '../package.js'
import { shellQuote } from './process.js'

/**
 * Encodes files for a machine: for each one, a header line "MODE SIZE PATH", then its bytes.
 * `unpackScript` reads them from standard input, so no content appears in a process list, and all
 * files need only one round trip.
 */
export const packFiles = (files: readonly FileSpec[]): Buffer => {
  const parts: Buffer[] = []
  for (const { path, content: source, mode = 0o644 } of files) {
    if (/[\n\r]/.test(path) || !/^\/.*[^/]$/.test(path)) {
      throw new Error(`not the absolute path of a file, on one line: ${path}`)
    }

    const content = typeof source === 'string' ? Buffer.from(source, 'utf8') : Buffer.from(source)
    parts.push(Buffer.from(`${mode.toString(8)} ${content.length} ${path}\n`), content)
  }

  parts.push(Buffer.from('end\n'))
  return Buffer.concat(parts)
}

/**
 * Writes each changed file to a temporary file, flushes all of them, renames them, then flushes the
 * directories. So files are never incomplete, survive a power failure, and belong to root. Prints
 * the paths that changed. If the input ends early or the disk is full, it stops before the first
 * rename.
 */
export const unpackScript = `exec perl -e ${shellQuote(guestFile('machine/write-files.pl'))}\n`
