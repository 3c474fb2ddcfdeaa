import { readFile } from 'node:fs/promises'
import { decodeText } from './text.js'
import { discardError } from './trace.js'

/** The text of a file, or '' if it does not exist. Throws if it exists and cannot be read. */
export const readOrEmpty = (path: string): Promise<string> =>
  readFile(path).then(decodeText, (error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT' && error.code !== 'ENOTDIR') throw error

    discardError(error)
    return ''
  })
