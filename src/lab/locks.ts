// Serialises the shell scripts that change a lab, and stops new ones once its removal has started.

import { mkdir, readdir, rm, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fallBackTo } from '../base/trace.js'
import type { CommandResult } from '../machine/machine.js'
import { runProcess, shellQuote } from '../machine/process.js'
import type { LabPaths } from './paths.js'

const getLocksDir = (paths: LabPaths): string => join(paths.dir, 'locks')
const getRemovalFlagPath = (paths: LabPaths): string => join(paths.dir, 'removing')

/** A shell line that exits the shell if its lab is being removed or no longer exists. */
export const renderExitIfRemoved = (paths: LabPaths): string =>
  `[ -d ${shellQuote(paths.dir)} ] && [ ! -e ${shellQuote(getRemovalFlagPath(paths))} ] || exit 75`

/**
 * Runs a script that changes a lab. Only one script at a time can run under the same name. If
 * quorate is killed, its shell continues to the end of the script, and the next caller waits for
 * it. Children inherit the lock, so it is released when the last one exits.
 */
export const runLocked = async (
  paths: LabPaths,
  name: string,
  script: string,
): Promise<CommandResult> => {
  await mkdir(getLocksDir(paths), { recursive: true, mode: 0o700 })
  const guardedScript = `${renderExitIfRemoved(paths)}\n${script}`
  return await runProcess(
    ['flock', '-w', '30', join(getLocksDir(paths), name), 'sh', '-c', guardedScript],
    {
      timeoutMs: 60_000,
    },
  )
}

/**
 * Starts a removal: from now on, nothing can start to change the lab, and running changes are
 * awaited. Lasts until the lab's directory is removed, or until `clearRemovalFlag`.
 */
export const beginRemoval = async (paths: LabPaths): Promise<void> => {
  await writeFile(getRemovalFlagPath(paths), '')
  const names = await readdir(getLocksDir(paths)).catch(fallBackTo([]))
  await Promise.all(
    names.map((name) =>
      runProcess(['flock', '-w', '10', join(getLocksDir(paths), name), 'true'], {
        allowFailure: true,
        timeoutMs: 12_000,
      }),
    ),
  )
}

/** Allows changes to the lab again after an interrupted removal. */
export const clearRemovalFlag = (paths: LabPaths): Promise<void> =>
  rm(getRemovalFlagPath(paths), { force: true })
