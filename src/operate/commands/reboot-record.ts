// Records each machine's kernel boot ID before a rolling reboot. A different ID later shows that
// the machine has rebooted, so an interrupted command can continue with the others.

import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { z } from 'zod'
import { replaceFile } from '../../base/atomic-file.js'
import { fallBackTo } from '../../base/trace.js'
import { parseRecord, record } from '../../config/record.js'
import { readBootId } from '../../machine/boot-id.js'
import { problemError } from '../../model/problem.js'
import type { Session } from '../access/session.js'
import type { Provider } from '../provider/provider.js'
import type { StateDir } from '../state/state.js'

/** The boot ID at the time of the request, by machine name. */
export type RequestedReboots = Readonly<Record<string, RequestedReboot>>

interface RequestedReboot {
  bootId: string
  at: string
}

const schema = z.record(z.string(), record<RequestedReboot>({ bootId: z.string(), at: z.string() }))
const getRecordPath = ({ dir }: StateDir): string => join(dir, 'reboots.json')

/**
 * An older interrupted reboot is not continued, because the machine may have rebooted for another
 * reason since then.
 */
const maxResumeAgeMs = 2 * 3600_000

export const readReboots = async (state: StateDir): Promise<RequestedReboots> => {
  const text = await readFile(getRecordPath(state), 'utf8').catch(fallBackTo('{}'))
  const entries = Object.entries(parseRecord(schema, text, getRecordPath(state)))
  return Object.fromEntries(
    entries.filter(([, { at }]) => Date.now() - Date.parse(at) < maxResumeAgeMs),
  )
}

/**
 * Returns the boot ID of each machine before its reboot. Keeps the recorded IDs of an interrupted
 * command. Throws machine-unreachable.
 */
export const collectBootIds = async (
  { fleet, state }: Session,
  provider: Provider,
  names: readonly string[],
): Promise<RequestedReboots> => {
  const recordedReboots = await readReboots(state)
  const at = new Date().toISOString()
  const entries = names.map(async (name): Promise<[string, RequestedReboot]> => {
    const recordedReboot = recordedReboots[name]
    if (recordedReboot) return [name, recordedReboot]

    const machine = fleet.machine(name)
    const bootId = await readBootId(machine, 10_000)

    // A machine that is powered off only has to be started, so it needs no boot ID.
    if (bootId === undefined && !(await provider.isPoweredOff(name))) {
      throw problemError(
        'machine-unreachable',
        { address: machine.address, reason: 'no response' },
        { machine: name },
      )
    }

    return [name, { bootId: bootId ?? 'off', at }]
  })

  return Object.fromEntries(await Promise.all(entries))
}

export const toBootIds = (reboots: RequestedReboots): Record<string, string> =>
  Object.fromEntries(Object.entries(reboots).map(([name, { bootId }]) => [name, bootId]))

export const recordReboots = async (state: StateDir, reboots: RequestedReboots): Promise<void> => {
  const recordedReboots = await readReboots(state)
  await replaceFile(getRecordPath(state), JSON.stringify({ ...recordedReboots, ...reboots }))
}

/** Removes machines from the record, after they have rebooted and all checks have passed. */
export const forgetReboots = async (state: StateDir, names: readonly string[]): Promise<void> => {
  const remainingEntries = Object.entries(await readReboots(state)).filter(
    ([name]) => !names.includes(name),
  )
  await replaceFile(getRecordPath(state), JSON.stringify(Object.fromEntries(remainingEntries)))
}
