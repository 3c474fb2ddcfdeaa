import { spawnSync } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { packageFile } from '../../src/package.js'

export const janitorProgram = packageFile('test/e2e/janitor.mjs')
const record = 'janitor.json'

export const recordJanitor = (root: string, pid: number | undefined, labs: string[]): void =>
  writeFileSync(join(root, record), JSON.stringify({ pid, labs }))

/** Empty if the file is gone: the process has ended, or the directory was just removed. */
const textOf = (path: string): string => {
  try {
    return readFileSync(path, 'utf8')
  } catch {
    return ''
  }
}

/**
 * Removes what tests have left whose cleanup process was killed with them. Their labs would block
 * the same names.
 */
export const removeOrphans = (rootPrefix: string): void => {
  for (const name of readdirSync(dirname(rootPrefix)).filter((entry) =>
    entry.startsWith(basename(rootPrefix)),
  )) {
    const root = join(dirname(rootPrefix), name)
    const { pid, labs } = JSON.parse(textOf(join(root, record)) || '{}')
    if (!labs || textOf(`/proc/${pid}/cmdline`).includes(root)) continue

    spawnSync(process.execPath, [janitorProgram, root, ...labs], {
      stdio: ['ignore', 'ignore', 'inherit'],
    })
  }
}
