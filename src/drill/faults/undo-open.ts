import { describeError } from '../../base/reason.js'
import type { Lab } from '../../lab/lab.js'
import { guestScript } from '../../machine/guest-script.js'
import type { Machine } from '../../machine/machine.js'
import { lastLine } from '../../machine/process.js'
import { withLogins } from '../../model/condition.js'
import { endRecord } from './inject/end-record.js'
import { faultDir, faultsDir, tablePrefix, unitPrefix } from './inject/names.js'
import { listRecords, readRecord, removeRecord } from './inject/record.js'
import { forgetScript } from './inject/undo-timer.js'
import { type DrillScope, labsOf } from './scope.js'

/** An open fault that was found, and its result. */
export interface UndoneFault {
  machine: string
  /** Id of the fault. `?` if a machine did not respond. */
  id: string
  /** Description of what was done. */
  what: string
  ok: boolean
}

/** Prints the remains of faults on a machine, for `parseFound`. */
export const findScript = guestScript('faults/undo/find.sh', {
  root: faultsDir,
  table_prefix: tablePrefix,
  unit_prefix: unitPrefix,
})

export interface Found {
  faults: { id: string; title: string }[]
  tables: { family: string; name: string }[]
  timers: string[]
}

/** Parses the output of `findScript`. Ignores invalid lines. */
export const parseFound = (text: string): Found => {
  const found: Found = { faults: [], tables: [], timers: [] }
  for (const line of text.split('\n')) {
    const [kind, first = '', ...rest] = line.trim().split(' ')
    if (kind === 'fault' && /^[a-z0-9-]+$/.test(first)) {
      found.faults.push({ id: first, title: rest.join(' ') })
    } else if (kind === 'table' && rest[0] !== undefined) {
      found.tables.push({ family: first, name: rest[0] })
    } else if (kind === 'timer' && first !== '') {
      found.timers.push(first)
    }
  }

  return found
}

const findMs = 10_000
/** Time limit for a revert. An etcd member that is replaced has to copy the store. */
const endMs = 240_000

/** Reverts one fault whose directory is on a machine. */
const undoFault = async (machine: Machine, id: string, title: string): Promise<UndoneFault> => {
  // Without this file, the directory was still being written, and the fault was not injected.
  const end = `[ ! -e ${faultDir(id)}/end.sh ] || exec sh ${faultDir(id)}/end.sh`
  const { ok, proof } = await machine.sh(end, { allowFailure: true, timeoutMs: endMs }).then(
    ({ exit, stdout, stderr }) => ({ ok: exit === 0, proof: lastLine(stdout) || lastLine(stderr) }),
    (error: unknown) => ({ ok: false, proof: describeError(error) }),
  )
  if (ok) await machine.sh(forgetScript(id), { timeoutMs: findMs })

  const name = title || id
  return {
    machine: machine.name,
    id,
    what: ok ? `${name}: undone${proof ? ` (${proof})` : ''}` : `${name}: still there: ${proof}`,
    ok,
  }
}

const undoOnMachine = async (machine: Machine): Promise<UndoneFault[]> => {
  const find = async (): Promise<Found> =>
    parseFound((await machine.sh(findScript, { timeoutMs: findMs })).stdout)

  const undone: UndoneFault[] = []
  const found = await find()
  for (const { id, title } of found.faults) undone.push(await undoFault(machine, id, title))

  // Remains of faults whose directory no longer exists.
  const left = undone.length > 0 ? await find() : found
  for (const { family, name } of left.tables) {
    const result = await machine.exec(['nft', 'delete', 'table', family, name], {
      allowFailure: true,
      timeoutMs: findMs,
    })

    undone.push({
      machine: machine.name,
      id: idOfTable(name),
      what: `rules ${family} ${name} removed`,
      ok: result.exit === 0,
    })
  }

  const open = new Set(left.faults.map((fault) => fault.id))
  for (const unit of left.timers) {
    const id = unit.slice(unitPrefix.length)
    if (open.has(id.replace(/-prepare$/, ''))) continue

    const result = await machine.exec(['systemctl', 'stop', `${unit}.timer`], {
      allowFailure: true,
      timeoutMs: findMs,
    })
    undone.push({ machine: machine.name, id, what: `timer ${unit} stopped`, ok: result.exit === 0 })
  }

  return undone
}

const idOfTable = (name: string): string => name.slice(tablePrefix.length).replaceAll('_', '-')

const undoRecorded = async (lab: Lab): Promise<UndoneFault[]> => {
  const undone: UndoneFault[] = []
  for (const path of await listRecords(lab.paths)) {
    const record = await readRecord(path)
    if (!record) {
      await removeRecord(path)
      continue
    }

    const { id, title, machines } = record
    try {
      await endRecord(path, lab)
      for (const machine of machines) {
        undone.push({ machine, id, what: `${title}: undone`, ok: true })
      }
    } catch (error) {
      for (const machine of machines) {
        undone.push({
          machine,
          id,
          what: `${title}: still there: ${describeError(error)}`,
          ok: false,
        })
      }
    }
  }

  return undone
}

/**
 * Reverts every open fault, on this computer and on all machines, and removes the remains of
 * incomplete ones. Safe at any time, even while a timer does the same. Returns the faults that were
 * found. A machine that does not respond is an entry with `ok: false`.
 */
export const undoOpenFaults = async (scope: DrillScope): Promise<UndoneFault[]> => {
  // Faults from outside come first: a machine without power, or a frozen one, does not respond.
  const recorded: UndoneFault[] = []
  for (const lab of labsOf(scope)) recorded.push(...(await undoRecorded(lab)))

  const { cluster, fleet } = scope
  const onMachines = await Promise.all(
    withLogins(cluster).machines.map(({ name }) =>
      undoOnMachine(fleet.machine(name)).catch((error: unknown): UndoneFault[] => [
        { machine: name, id: '?', what: `no answer: ${describeError(error)}`, ok: false },
      ]),
    ),
  )

  return [...recorded, ...onMachines.flat()]
}
