// Turns on the machines that a drill has turned off: after a fault, or after the drill was killed.

import { describeError } from '../../../base/describe-error.js'
import type { Emit } from '../../../model/event.js'
import { problemError } from '../../../model/problem.js'
import type { UndoneFault } from '../undo-open-faults.js'
import { type HeartbeatSource, HeartbeatWatch } from './heartbeat.js'
import { listPowerRecords, type PowerRecord, removePowerRecord } from './power-records.js'
import { bootTimeoutMs, type PowerSwitch } from './power-switch.js'

export interface PowerAccess {
  /** Absent if the operator has supplied none. */
  powerSwitch?: PowerSwitch | undefined
  heartbeats: HeartbeatSource
  recordsDir: string
  emit: Emit
}

type RunningState = 'running' | 'rebooted'

/** A cloud refuses to start an instance that is still stopping, so one attempt is not enough. */
const maxAttempts = 3

/** Undefined if the machine shows no heartbeat, or, with `awaitsBoot`, none within the boot time. */
const watchUntilRunning = async (
  { heartbeats }: PowerAccess,
  { machine, bootId }: PowerRecord,
  { awaitsBoot }: { awaitsBoot: boolean },
): Promise<RunningState | undefined> => {
  const watch = new HeartbeatWatch(heartbeats, machine, bootId)
  const state = awaitsBoot
    ? await watch.waitFor(['running', 'rebooted', 'unauthorized'], {
        waitsFor: `${machine} to boot`,
        withinMs: bootTimeoutMs,
      })
    : await watch.waitFor(['running', 'rebooted', 'stopped'], {
        waitsFor: `a heartbeat of ${machine}`,
        withinMs: 4 * watch.timeoutMs,
      })

  if (state === 'unauthorized') {
    throw problemError('machine-still-off', {
      machines: machine,
      reason: 'it was turned on, but the login has expired',
    })
  }

  return state === 'running' || state === 'rebooted' ? state : undefined
}

/** Turns a machine on, waits until it runs, and removes its record. Throws machine-still-off. */
export const restorePower = async (
  access: PowerAccess,
  powerSwitch: PowerSwitch,
  record: PowerRecord,
): Promise<RunningState> => {
  const { machine } = record

  for (let attempt = 1; ; attempt++) {
    const failure = await powerSwitch.turnOn(machine).then(
      () => undefined,
      (error: unknown) => `the command of --power-on ${describeError(error)}`,
    )
    if (failure) {
      access.emit({
        type: 'note',
        level: 'warning',
        text: `${machine} may still be off: ${failure}`,
      })
    }

    // Many commands also fail if the machine is already running.
    const state = await watchUntilRunning(access, record, { awaitsBoot: !failure })
    if (state) {
      await removePowerRecord(access.recordsDir, machine)
      return state
    }

    if (!failure || attempt === maxAttempts) {
      const reason =
        failure ?? `${access.heartbeats.evidence} after ${bootTimeoutMs / 60_000} minutes`
      throw problemError('machine-still-off', { machines: machine, reason })
    }
  }
}

const restoreRecordedMachine = async (
  access: PowerAccess,
  record: PowerRecord,
): Promise<Pick<UndoneFault, 'what' | 'ok'>> => {
  const { powerSwitch, heartbeats, recordsDir, emit } = access
  emit({ type: 'note', level: 'warning', text: `a drill has turned ${record.machine} off` })

  if (await watchUntilRunning(access, record, { awaitsBoot: false })) {
    await removePowerRecord(recordsDir, record.machine)
    return { what: 'Power loss: it is running again', ok: true }
  }
  if (!powerSwitch) {
    const hint = 'turn it on, or add --power-on COMMAND'
    return { what: `Power loss: still off, ${heartbeats.evidence}; ${hint}`, ok: false }
  }

  try {
    await restorePower(access, powerSwitch, record)
    return { what: 'Power loss: turned on, and running again', ok: true }
  } catch (error) {
    return { what: `Power loss: still off, ${describeError(error)}`, ok: false }
  }
}

/** Turns on what an earlier drill has left off. With `machines`, it ignores all other records. */
export const restoreRecordedMachines = async (
  access: PowerAccess,
  machines?: readonly { name: string }[],
): Promise<UndoneFault[]> => {
  const records = await listPowerRecords(access.recordsDir)
  const restorations = records
    .filter(({ machine }) => machines?.some(({ name }) => name === machine) ?? true)
    .map(async (record) => ({
      machine: record.machine,
      id: 'power',
      ...(await restoreRecordedMachine(access, record)),
    }))

  return Promise.all(restorations)
}
