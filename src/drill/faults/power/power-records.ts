// Records which machines a drill has turned off, so that `quorate heal` can name them after the
// drill was killed. Each is a file MACHINE.json in the directory of its cluster.

import { mkdir, readdir, readFile, rm } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { replaceFile } from '../../../base/atomic-file.js'
import { discardError } from '../../../base/trace.js'

export interface PowerRecord {
  machine: string
  /** From before the power loss. Absent if the file is damaged. */
  bootId?: string | undefined
}

const getPath = (directory: string, machine: string): string =>
  join(directory, `${encodeURIComponent(machine)}.json`)

export const writePowerRecord = async (
  directory: string,
  { machine, bootId }: PowerRecord,
): Promise<void> => {
  await mkdir(directory, { recursive: true, mode: 0o700 })
  await replaceFile(getPath(directory, machine), `${JSON.stringify({ v: 1, bootId })}\n`)
}

export const removePowerRecord = (directory: string, machine: string): Promise<void> =>
  rm(getPath(directory, machine), { force: true })

const readPowerRecord = async (path: string): Promise<PowerRecord> => {
  const machine = decodeURIComponent(basename(path, '.json'))
  try {
    return { machine, bootId: JSON.parse(await readFile(path, 'utf8')).bootId }
  } catch (error) {
    discardError(error)
    return { machine }
  }
}

export const listPowerRecords = async (directory: string): Promise<PowerRecord[]> => {
  const names = await readdir(directory).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'ENOENT') throw error

    discardError(error)
    return []
  })

  const paths = names.filter((name) => name.endsWith('.json')).map((name) => join(directory, name))
  return Promise.all(paths.sort().map(readPowerRecord))
}
