// A lab machine that is frozen or powered off cannot revert its own fault. Such faults are recorded
// on this computer, so that the watchdog or `quorate heal` can revert them if the drill is killed.

import { mkdir, readdir, readFile, rm } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { replaceFile } from '../../../base/atomic-file.js'
import { discardError, fallBackTo } from '../../../base/trace.js'
import type { LabPaths } from '../../../lab/paths.js'
import type { Cluster } from '../../../model/cluster.js'

/** Faults that act on a lab machine from outside. */
export type LabFaultKind = 'power' | 'power-cycle' | 'freeze' | 'reboot'

/**
 * Record of a fault that acts from outside the machine. Written before the injection, removed when
 * the fault is gone.
 */
export interface LabFaultRecord {
  v: 1
  id: string
  title: string
  kind: LabFaultKind
  machines: string[]
  /** The cluster, which is needed to revert the fault. */
  cluster: Cluster
  stateRoot: string
  /** Time at which the watchdog reverts the fault, RFC 3339. */
  undoAt: string
}

export const getFaultRecordsDir = (paths: LabPaths): string => join(paths.dir, 'faults')

export const getFaultRecordPath = (paths: LabPaths, id: string): string =>
  join(getFaultRecordsDir(paths), `${id}.json`)

/** Lab directories are STATE/labs/NAME (lab/paths.ts). */
export const getLabStateRoot = (paths: LabPaths): string => dirname(dirname(paths.dir))

/** Writes the record durably, including its directory entry. */
export const writeRecord = async (path: string, record: LabFaultRecord): Promise<void> => {
  await mkdir(dirname(path), { recursive: true, mode: 0o700 })
  await replaceFile(path, JSON.stringify(record))
}

export const removeRecord = (path: string): Promise<void> => rm(path, { force: true })

/** Undefined if the record was removed or never completely written. */
export const readRecord = async (path: string): Promise<LabFaultRecord | undefined> => {
  try {
    const record = JSON.parse(await readFile(path, 'utf8')) as LabFaultRecord
    return record.v === 1 ? record : undefined
  } catch (error) {
    discardError(error)
    return undefined
  }
}

/** Lists the record files of a lab's open faults. */
export const listFaultRecordPaths = async (paths: LabPaths): Promise<string[]> => {
  const names = await readdir(getFaultRecordsDir(paths)).catch(fallBackTo([]))
  return names
    .filter((name) => name.endsWith('.json'))
    .sort()
    .map((name) => join(getFaultRecordsDir(paths), name))
}
