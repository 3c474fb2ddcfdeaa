import { mkdir, readdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fallBackTo } from '../base/trace.js'
import type { CommandResult } from '../machine/machine.js'
import { runProcess, shellQuote } from '../machine/process.js'
import type { LabPaths } from './paths.js'

const directoryOf = (paths: LabPaths): string => join(paths.dir, 'locks')
const flagOf = (paths: LabPaths): string => join(paths.dir, 'removing')

/** A shell line that exits the shell if its lab is being removed or no longer exists. */
export const unlessRemoved = (paths: LabPaths): string =>
  `[ -d ${shellQuote(paths.dir)} ] && [ ! -e ${shellQuote(flagOf(paths))} ] || exit 75`

/**
 * Runs shell text that changes a lab. Only one script at a time can run under the same name. If
 * quorate is killed, its shell continues to the end of the text, and the next caller waits for it.
 * Children inherit the lock, so it is released when the last one ends.
 */
export const runLocked = async (
  paths: LabPaths,
  name: string,
  script: string,
): Promise<CommandResult> => {
  await mkdir(directoryOf(paths), { recursive: true, mode: 0o700 })
  const text = `${unlessRemoved(paths)}\n${script}`
  return await runProcess(['flock', '-w', '30', join(directoryOf(paths), name), 'sh', '-c', text], {
    timeoutMs: 60_000,
  })
}

/**
 * Starts a removal: from now on, nothing can start to change the lab, and running changes are
 * awaited. Lasts until the lab's directory is removed, or until `endRemoval`.
 */
export const beginRemoval = async (paths: LabPaths): Promise<void> => {
  await writeFile(flagOf(paths), '')
  const names = await readdir(directoryOf(paths)).catch(fallBackTo([]))
  await Promise.all(
    names.map((name) =>
      runProcess(['flock', '-w', '10', join(directoryOf(paths), name), 'true'], {
        allowFailure: true,
        timeoutMs: 12_000,
      }),
    ),
  )
}

/** Ends the state of a removal that was killed. */
export const endRemoval = (paths: LabPaths): Promise<void> => rm(flagOf(paths), { force: true })
