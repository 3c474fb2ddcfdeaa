import { until } from '../../../base/until.js'
import type { Lab } from '../../../lab/lab.js'
import { powerOn } from '../../../lab/power-on.js'
import { tryProcessLock } from '../../../machine/process-lock.js'
import { problemError } from '../../../model/problem.js'
import {
  type LabFaultKind,
  type LabFaultRecord,
  readRecord,
  removeRecord,
} from './lab-fault-record.js'

/** Thaws or powers on lab machines. Does nothing to a machine that is running normally. */
export const restoreLabMachines = async (
  lab: Lab,
  kind: LabFaultKind,
  machines: readonly string[],
): Promise<void> => {
  const results = await Promise.allSettled(
    machines.map((name) => (kind === 'freeze' ? lab.thaw(name) : powerOn(lab, name))),
  )
  const failure = results.find((result) => result.status === 'rejected')
  if (failure) throw failure.reason
}

const lockTimeoutMs = 150_000

/**
 * Runs `work` under the fault's lock, so that two processes that revert the fault cannot both start
 * the same machine.
 */
export const withRecordLock = async <T>(path: string, work: () => Promise<T>): Promise<T> => {
  const lock = await until(
    {
      waitsFor: `another process to revert the fault ${path}`,
      everyMs: 50,
      withinMs: lockTimeoutMs,
    },
    () => tryProcessLock(`fault ${path}`),
    () => {
      throw problemError('fault-not-reverted', {
        fault: path,
        said: 'another process has been reverting it for too long',
      })
    },
  )

  return await work().finally(() => lock.release())
}

/** Reverts a recorded fault and removes its record. Undefined if the record was already gone. */
export const revertRecordedFault = (path: string, lab: Lab): Promise<LabFaultRecord | undefined> =>
  withRecordLock(path, async () => {
    const record = await readRecord(path)
    if (!record) return undefined

    await restoreLabMachines(lab, record.kind, record.machines)
    await removeRecord(path)
    return record
  })
