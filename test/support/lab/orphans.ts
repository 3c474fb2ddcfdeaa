import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { packageFile } from '../../../src/package.js'

export const janitorScript = packageFile('test/support/lab/janitor.mjs')
const record = 'janitor.json'

export const recordJanitor = (root: string, pid: number | undefined, labs: string[]): void =>
  writeFileSync(join(root, record), JSON.stringify({ pid, labs }))

/** Empty if the file is gone: the process has exited, or the directory was just removed. */
const readOrEmpty = (path: string): string => {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}

/**
 * Removes the leftovers of tests that were killed together with their cleanup process. Their labs
 * would block the same names.
 */
export const removeOrphans = (rootPrefix: string): void => {
  for (const name of readdirSync(dirname(rootPrefix)).filter((entry) =>
    entry.startsWith(basename(rootPrefix)),
  )) {
    const root = join(dirname(rootPrefix), name)
    const { pid, labs } = JSON.parse(readOrEmpty(join(root, record)) || '{}')
    if (!labs || readOrEmpty(`/proc/${pid}/cmdline`).includes(root)) continue

    spawnSync(process.execPath, [janitorScript, root, ...labs], {
      stdio: ['ignore', 'ignore', 'inherit'],
    })
  }
}
