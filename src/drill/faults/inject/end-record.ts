import { until } from '../../../base/until.js'
import type { Lab } from '../../../lab/lab.js'
import { powerOn } from '../../../lab/power-on.js'
import { tryProcessLock } from '../../../machine/process-lock.js'
import { problemError } from '../../../model/problem.js'
import { type FaultRecord, type OutsideKind, readRecord, removeRecord } from './record.js'

/** Reverts a fault of each kind. Does nothing if the machine is in its normal state. */
export const revert = async (
  lab: Lab,
  kind: OutsideKind,
  machines: readonly string[],
): Promise<void> => {
  const results = await Promise.allSettled(
    machines.map((name) => (kind === 'freeze' ? lab.thaw(name) : powerOn(lab, name))),
  )
  const failed = results.find((result) => result.status === 'rejected')
  if (failed) throw failed.reason
}

const waitMs = 150_000

/**
 * Only one process at a time reverts a fault. Otherwise two of them could start the same machine
 * twice.
 */
export const withRecordLock = async <T>(path: string, work: () => Promise<T>): Promise<T> => {
  const lock = await until(
    { everyMs: 50, withinMs: waitMs },
    () => tryProcessLock(`fault ${path}`),
    () => {
      throw problemError('fault-not-reverted', {
        fault: path,
        said: 'another process has been ending it for too long',
      })
    },
  )

  return await work().finally(() => lock.release())
}

/** Ends the fault of a record and removes the record. Undefined if it was already removed. */
export const endRecord = (path: string, lab: Lab): Promise<FaultRecord | undefined> =>
  withRecordLock(path, async () => {
    const record = await readRecord(path)
    if (!record) return undefined

    await revert(lab, record.kind, record.machines)
    await removeRecord(path)
    return record
  })
