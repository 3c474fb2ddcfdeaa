import { readFile } from 'node:fs/promises'
import { fallBackTo } from './trace.js'

/** The text of a file, or '' if it is missing or unreadable. */
export const readOrEmpty = (path: string): Promise<string> =>
  readFile(path, 'utf8').catch(fallBackTo(''))
