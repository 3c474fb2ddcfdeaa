// Records which machines a drill has turned off, so that `quorate heal` can name them after the
// drill was killed. Each is a file MACHINE.json in the directory of its cluster.

import { mkdir, readdir, readFile, rm } from 'node:fs/promises'
import { basename, join } from 'node:path'
import { replaceFile } from '../../../base/atomic-file.js'
import { discardError } from '../../../base/trace.js'
import type { Role } from '../../../model/cluster.js'

export interface NodeIdentity {
  name: string
  uid: string
  roles: Role[]
}

/** What it takes to recognize the replacement of a Node. */
export interface NodesBeforeLoss {
  /** The Nodes that were turned off together. */
  lost: NodeIdentity[]
  /** Of all Nodes. */
  uids: string[]
}

export interface PowerRecord {
  machine: string
  /** From before the power loss. Absent if the file is damaged. */
  bootId?: string | undefined
  /** Absent with SSH, and in the records of earlier releases. */
  nodes?: NodesBeforeLoss | undefined
}

export const getPowerRecordPath = (directory: string, machine: string): string =>
  join(directory, `${encodeURIComponent(machine)}.json`)

export const writePowerRecord = async (
  directory: string,
  { machine, ...fields }: PowerRecord,
): Promise<void> => {
  await mkdir(directory, { recursive: true, mode: 0o700 })
  await replaceFile(
    getPowerRecordPath(directory, machine),
    `${JSON.stringify({ v: 1, ...fields })}\n`,
  )
}

export const removePowerRecord = (directory: string, machine: string): Promise<void> =>
  rm(getPowerRecordPath(directory, machine), { force: true })

const readPowerRecord = async (path: string): Promise<PowerRecord> => {
  const machine = decodeURIComponent(basename(path, '.json'))
  try {
    const { bootId, nodes } = JSON.parse(await readFile(path, 'utf8'))
    return { machine, bootId, nodes }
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
