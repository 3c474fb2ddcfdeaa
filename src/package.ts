import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { discardError } from './base/trace.js'

interface Description {
  name?: string
  version?: string
}

const describe = (directory: string): Description | undefined => {
  try {
    return JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8')) as Description
  } catch (error) {
    discardError(error)
    return
  }
}

/** Searches upwards from this file, which may be in src, in dist, or in a chunk of the bundler. */
const find = (directory: string): { root: string; version: string } => {
  const found = describe(directory)
  if (found?.name === 'quorate') return { root: directory, version: found.version ?? 'unknown' }
  if (directory === dirname(directory)) {
    throw new Error(
      `quorate's package.json is missing above ${fileURLToPath(import.meta.url)}: install it again`,
    )
  }

  return find(dirname(directory))
}

const own = find(dirname(fileURLToPath(import.meta.url)))

/** Version in quorate's package.json. */
export const packageVersion = own.version

/** Path of a file or directory in the package, relative to its root. */
export const packageFile = (path: string): string => join(own.root, path)

/**
 * Path of a compiled program that runs as a separate process: `lab/relay-main` is
 * src/lab/relay-main.ts.
 */
export const packageProgram = (name: string): string => packageFile(`dist/${name}.js`)

const guestFiles = new Map<string, string>()

/** Text of a file in guest/, which runs on machines. */
export const guestFile = (path: string): string => {
  const text = guestFiles.get(path) ?? readFileSync(packageFile(join('guest', path)), 'utf8')
  guestFiles.set(path, text)
  return text
}

/** Whether `guestFile` has returned the file with this path. */
export const isLoadedGuestFile = (path: string): boolean => guestFiles.has(path)
