// Locates quorate's own files at run time, in a clone or an installed package.

import { readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { discardError } from './base/trace.js'

interface PackageJson {
  name?: string
  version?: string
}

const readPackageJson = (directory: string): PackageJson | undefined => {
  try {
    return JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8')) as PackageJson
  } catch (error) {
    discardError(error)
    return
  }
}

/** Searches upwards from this file, which may be in src, in dist, or in a chunk of the bundler. */
const findPackage = (directory: string): { root: string; version: string } => {
  const packageJson = readPackageJson(directory)
  if (packageJson?.name === 'quorate') {
    return { root: directory, version: packageJson.version ?? 'unknown' }
  }
  if (directory === dirname(directory)) {
    throw new Error(
      `quorate's package.json is missing above ${fileURLToPath(import.meta.url)}: install it again`,
    )
  }

  return findPackage(dirname(directory))
}

const quoratePackage = findPackage(dirname(fileURLToPath(import.meta.url)))

/** Version in quorate's package.json. */
export const packageVersion = quoratePackage.version

/** Path of a file or directory in the package, relative to its root. */
export const packageFile = (path: string): string => join(quoratePackage.root, path)

/**
 * Path of a compiled entry point that runs as a separate process: `lab/relay-main` is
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
