import { readFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { legacyHookDecode } from '@exodus/bytes/encoding-lite.js'

/**
 * Decodes a file that a user has saved, as a browser does: UTF-8, unless a byte order mark says
 * UTF-16, which Windows PowerShell writes. The mark is dropped, and invalid bytes become U+FFFD.
 */
export const decodeText = (bytes: Uint8Array): string => legacyHookDecode(bytes)

export const readTextFile = async (path: string): Promise<string> =>
  decodeText(await readFile(path))

export const readTextFileSync = (path: string): string => decodeText(readFileSync(path))
