import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { openPki } from '../../../src/pki/pki.js'
import { named, stacked } from '../../render/support/clusters.js'

/** Files of a directory with keys, by path. */
export type Keys = ReadonlyMap<string, string>

export const readKeys = (dir: string): Keys => {
  const files = readdirSync(dir, { recursive: true, withFileTypes: true }).filter((entry) =>
    entry.isFile(),
  )
  const paths = files.map((entry) => join(entry.parentPath, entry.name))

  return new Map(paths.map((path) => [path.slice(dir.length), readFileSync(path, 'utf8')]))
}

export const writeKeys = (dir: string, keys: Keys): void => {
  for (const [path, text] of keys) {
    mkdirSync(dirname(join(dir, path)), { recursive: true, mode: 0o700 })
    writeFileSync(join(dir, path), text, { mode: 0o600 })
  }
}

const issue = async (): Promise<Keys> => {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-ready-'))
  try {
    const [cluster, pki] = [stacked(), await openPki(`${dir}/pki`)]
    for (const name of ['cp-1', 'w-1']) await pki.filesFor(cluster, named(cluster, name))
    return readKeys(`${dir}/pki`)
  } finally {
    rmSync(dir, { recursive: true })
  }
}

let issued: Promise<Keys> | undefined

/**
 * Writes CAs and the certificates of cp-1 and w-1 to a directory, as if an earlier run of quorate
 * had issued them. They are the same for all tests, because issuing them takes longer than most
 * tests.
 */
export const writeReadyKeys = async (dir: string): Promise<void> => {
  issued ??= issue()
  writeKeys(dir, await issued)
}
