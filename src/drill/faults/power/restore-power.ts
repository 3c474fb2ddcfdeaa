// Turns on the machines that a drill has turned off: after a fault, or after the drill was killed.

import { monotonicMs } from '../../../base/clock.js'
import { describeError } from '../../../base/describe-error.js'
import { fallBackTo } from '../../../base/trace.js'
import { until } from '../../../base/until.js'
import type { Emit } from '../../../model/event.js'
import { problemError } from '../../../model/problem.js'
import type { UndoneFault } from '../undo-open-faults.js'
import { type HeartbeatSource, HeartbeatWatch, type MachineState } from './heartbeat.js'
import { PowerOnAttempts } from './power-on-attempts.js'
import {
  getPowerRecordPath,
  listPowerRecords,
  type NodesBeforeLoss,
  type PowerRecord,
  removePowerRecord,
} from './power-records.js'
import { bootTimeoutMs, type PowerSwitch } from './power-switch.js'

/** Empty while the machine can be expected back. */
export interface NodeFate {
  /** Its Node is gone, and this new one is ready. */
  replacedBy?: string
  /** Its Node is gone, and this new one is not ready yet. */
  joining?: string
  /** Why it will probably not return. */
  doubt?: string
}

export interface ReplacementSource {
  /** How long to wait for a machine that will probably not return. */
  withinMs: number
  readNodes(machines: readonly string[]): Promise<NodesBeforeLoss>
  readFate(record: PowerRecord): Promise<NodeFate>
}

export interface PowerAccess {
  /** Absent if the operator has supplied none. */
  powerSwitch?: PowerSwitch | undefined
  heartbeats: HeartbeatSource
  /** Absent if the cluster has a fixed list of machines. */
  replacements?: ReplacementSource
  recordsDir: string
  /** Where records of this cluster may be too. Nothing is written there. */
  otherRecordsDirs?: readonly string[]
  emit: Emit
}

type Restoration = 'running' | 'rebooted' | { replacedBy: string }

/** Undefined if the API does not respond. */
const readFate = async (
  { replacements }: PowerAccess,
  record: PowerRecord,
): Promise<NodeFate | undefined> => replacements?.readFate(record).catch(fallBackTo(undefined))

/**
 * Turns a machine on, waits until it runs or has been replaced, and removes its record. The command
 * runs in either case, because the machine may still exist. Throws machine-still-off.
 */
export const restorePower = async (
  access: PowerAccess,
  powerSwitch: PowerSwitch,
  record: PowerRecord,
): Promise<Restoration> => {
  const { heartbeats, replacements, emit } = access
  const { machine } = record
  const watch = new HeartbeatWatch(heartbeats, record)
  const attempts = new PowerOnAttempts(powerSwitch, machine, heartbeats.timeoutMs)

  let fate: NodeFate = {}
  let doubtedSinceMs: number | undefined

  const giveUp = (reason: string): never => {
    throw problemError('machine-still-off', { machines: machine, reason })
  }

  const requireHope = (state: MachineState): void => {
    if (state === 'unauthorized') giveUp('it was turned on, but the login has expired')

    doubtedSinceMs = fate.doubt ? (doubtedSinceMs ?? monotonicMs()) : undefined
    const doubtedMs = monotonicMs() - (doubtedSinceMs ?? monotonicMs())
    if (fate.doubt && doubtedMs > (replacements?.withinMs ?? 0)) giveUp(fate.doubt)

    // A cloud cannot start what it has terminated, so a failure says nothing during a replacement.
    const failure = attempts.finalFailure
    if (failure && state === 'stopped' && !fate.doubt && !fate.joining) giveUp(failure)
  }

  const poll = async (): Promise<Restoration | undefined> => {
    const failure = await attempts.runIfDue()
    const state = await watch.poll()

    fate = (await readFate(access, record)) ?? fate
    if (fate.replacedBy) return { replacedBy: fate.replacedBy }

    if (failure) {
      emit({ type: 'note', level: 'warning', text: `${machine} may still be off: ${failure}` })
    }
    if (state === 'running' || state === 'rebooted') return state

    requireHope(state)
    return undefined
  }

  const describeWait = (): string =>
    fate.joining
      ? `${fate.joining}, which replaces ${machine}, to become ready`
      : `${machine} to boot${fate.doubt ? ` (${fate.doubt})` : ''}`

  const restoration = await until(
    { waitsFor: describeWait, everyMs: heartbeats.timeoutMs / 10, withinMs: bootTimeoutMs },
    poll,
    () => giveUp(`${heartbeats.evidence} after ${bootTimeoutMs / 60_000} minutes`),
  )

  await removePowerRecord(access.recordsDir, machine)
  return restoration
}

const isRunning = async ({ heartbeats }: PowerAccess, record: PowerRecord): Promise<boolean> => {
  const watch = new HeartbeatWatch(heartbeats, record)
  const state = await watch.waitFor(['running', 'rebooted', 'stopped'], {
    waitsFor: `a heartbeat of ${record.machine}`,
    withinMs: 4 * watch.timeoutMs,
  })

  return state === 'running' || state === 'rebooted'
}

const restoreRecordedMachine = async (
  access: PowerAccess,
  record: PowerRecord,
): Promise<Pick<UndoneFault, 'what' | 'ok'>> => {
  const { powerSwitch, heartbeats, recordsDir, emit } = access
  const { machine } = record
  emit({ type: 'note', level: 'warning', text: `a drill has turned ${machine} off` })

  const { replacedBy, doubt } = (await readFate(access, record)) ?? {}
  const describeReplacement = (name: string): string =>
    `Power loss: a new Node, ${name}, has replaced it`

  if (replacedBy && !powerSwitch) {
    await removePowerRecord(recordsDir, machine)
    return { what: describeReplacement(replacedBy), ok: true }
  }
  if (!replacedBy && (await isRunning(access, record))) {
    await removePowerRecord(recordsDir, machine)
    return { what: 'Power loss: it is running again', ok: true }
  }

  const removalHint = doubt
    ? `; if it is gone for good, delete ${getPowerRecordPath(recordsDir, machine)}`
    : ''
  if (!powerSwitch) {
    const hint = `turn it on, or add --power-on COMMAND${removalHint}`
    return { what: `Power loss: still off, ${doubt ?? heartbeats.evidence}; ${hint}`, ok: false }
  }

  try {
    const restoration = await restorePower(access, powerSwitch, record)
    return typeof restoration === 'object'
      ? { what: describeReplacement(restoration.replacedBy), ok: true }
      : { what: 'Power loss: turned on, and running again', ok: true }
  } catch (error) {
    return { what: `Power loss: still off, ${describeError(error)}${removalHint}`, ok: false }
  }
}

/** The records in all directories of a cluster, each with its own. */
export const listRecordedMachines = async ({
  recordsDir,
  otherRecordsDirs = [],
}: PowerAccess): Promise<(PowerRecord & { directory: string })[]> => {
  const lists = [recordsDir, ...otherRecordsDirs].map(async (directory) =>
    (await listPowerRecords(directory)).map((record) => ({ ...record, directory })),
  )

  return (await Promise.all(lists)).flat()
}

/** Turns on what an earlier drill has left off. With `machines`, it ignores all other records. */
export const restoreRecordedMachines = async (
  access: PowerAccess,
  machines?: readonly { name: string }[],
): Promise<UndoneFault[]> => {
  const records = await listRecordedMachines(access)
  const restorations = records
    .filter(({ machine }) => machines?.some(({ name }) => name === machine) ?? true)
    .map(async (record) => ({
      machine: record.machine,
      id: 'power',
      ...(await restoreRecordedMachine({ ...access, recordsDir: record.directory }, record)),
    }))

  return Promise.all(restorations)
}
