import { setTimeout as sleep } from 'node:timers/promises'
import { fallBackTo } from '../../../base/trace.js'
import type { Lab } from '../../../lab/lab.js'
import { powerOn } from '../../../lab/power-on.js'
import { bootIdOf } from '../../../machine/boot-id.js'
import type { Fleet } from '../../../machine/fleet.js'
import type { Cluster, MachineSpec } from '../../../model/cluster.js'
import type { Proof } from '../../report/drill-report.js'
import type { TimedProof } from '../active-fault.js'
import { shuffled } from '../random.js'
import { allProofs, waitForProof } from './await-proof.js'
import { endRecord, withRecordLock } from './end-record.js'
import type { OnMachine } from './on-machine.js'
import { greeting } from './reach.js'
import { type OutsideKind, recordPath, removeRecord, stateRootOf, writeRecord } from './record.js'
import { startWatchdog } from './watchdog.js'

export interface FromOutsideOptions {
  id: string
  title: string
  kind: OutsideKind
  machines: readonly MachineSpec[]
  cluster: Cluster
  fleet: Fleet
  lab: Lab
  undoAfterMs: number
  random: () => number
  signal?: AbortSignal
}

/** In a cold start, the machines boot at random times within this period. */
const coldStartSpreadMs = 3000
const queryTimeoutMs = 2000

/**
 * A fault that acts on lab machines from outside. Before the injection, it is recorded, and a
 * watchdog process is started that reverts it after the deadline. Unwritten file data of a machine
 * is in the page cache of this computer and survives a power loss here: only processes, connections
 * and mounts are lost.
 */
export const fromOutside = (options: FromOutsideOptions): OnMachine => {
  const { id, title, kind, machines, cluster, fleet, lab, undoAfterMs, random, signal } = options
  const path = recordPath(lab.paths, id)
  const names = machines.map((machine) => machine.name)
  const before = new Map<string, string>()
  let background: Promise<void> = Promise.resolve()

  const powerCut = (): Promise<unknown> => Promise.all(names.map((name) => lab.powerOff(name)))

  /** Boots the machine again after a reboot has ended its last process. */
  const startAgain = async (): Promise<void> => {
    for (const name of names) {
      while (
        !signal?.aborted &&
        (await lab.isRunning(name)) &&
        (await bootIdOf(fleet.machine(name), queryTimeoutMs)) === before.get(name)
      ) {
        await sleep(100)
      }

      if (!(await lab.isRunning(name))) await withRecordLock(path, () => powerOn(lab, name))
    }
  }

  const coldStart = async (): Promise<void> => {
    const order = shuffled(names, random)
    const boots = order.map(async (name) => {
      await sleep(random() * coldStartSpreadMs)
      await powerOn(lab, name)
    })

    await Promise.allSettled(boots)
  }

  const effectOn = async ({ name, address, ssh }: MachineSpec): Promise<Proof> => {
    const port = ssh?.port ?? 22
    if (kind === 'reboot') {
      const now = await bootIdOf(fleet.machine(name), queryTimeoutMs)
      if (now === undefined) return { proven: true, says: 'SSH no longer responds' }

      return now === before.get(name)
        ? { proven: false, says: 'still running, not restarted' }
        : { proven: true, says: 'the boot id changed' }
    }

    const greeted = await greeting(fleet, address, port, kind === 'freeze' ? 600 : 300)
    if (kind === 'freeze') {
      return greeted === 'silent'
        ? { proven: true, says: `port ${port} accepts connections but sends nothing` }
        : {
            proven: false,
            says: greeted === 'none' ? `port ${port} does not respond` : 'SSH responds',
          }
    }

    if (await lab.isRunning(name)) return { proven: false, says: 'some of its processes still run' }

    return greeted === 'none'
      ? { proven: true, says: `no process left, port ${port} does not respond` }
      : { proven: false, says: `port ${port} answers` }
  }

  const undoneOn = async ({ name }: MachineSpec): Promise<Proof> => {
    const now = await bootIdOf(fleet.machine(name), queryTimeoutMs)
    if (now === undefined) return { proven: false, says: 'SSH does not respond' }

    const same = now === before.get(name)
    if (kind === 'freeze') {
      return {
        proven: true,
        says: same ? 'SSH responds, same boot id' : 'SSH responds, but the machine was rebooted',
      }
    }

    return same
      ? { proven: false, says: 'not rebooted' }
      : { proven: true, says: 'rebooted, SSH responds' }
  }

  const onAll = async (
    deadlineMs: number,
    query: (machine: MachineSpec) => Promise<Proof>,
    stop?: AbortSignal,
  ): Promise<TimedProof> =>
    allProofs(
      await Promise.all(
        machines.map(async (machine) => ({
          name: machine.name,
          ...(await waitForProof(deadlineMs, () => query(machine), stop)),
        })),
      ),
    )

  return {
    prepare: async () => {
      for (const [name, bootId] of await Promise.all(
        names.map(
          async (name) => [name, await bootIdOf(fleet.machine(name), queryTimeoutMs)] as const,
        ),
      )) {
        if (bootId !== undefined) before.set(name, bootId)
      }

      const undoAt = new Date(Date.now() + undoAfterMs).toISOString()
      await writeRecord(path, {
        v: 1,
        id,
        title,
        kind,
        machines: names,
        cluster,
        stateRoot: stateRootOf(lab.paths),
        undoAt,
      })

      await startWatchdog(path, title).catch(async (error: unknown) => {
        await removeRecord(path)
        throw error
      })
    },
    inject: async () => {
      signal?.throwIfAborted()
      if (kind === 'freeze') {
        await Promise.all(names.map((name) => lab.freeze(name)))
      } else if (kind === 'reboot') {
        await Promise.all(
          names.map((name) =>
            fleet.machine(name).sh('systemctl reboot --no-block', {
              timeoutMs: 5000,
              ...(signal ? { signal } : {}),
            }),
          ),
        )

        background = startAgain().catch(fallBackTo(undefined))
      } else {
        await powerCut()
      }
    },
    awaitEffect: async (deadlineMs) => {
      const seen = await onAll(deadlineMs, effectOn, signal)
      if (kind === 'power-cycle') {
        background = withRecordLock(path, coldStart).catch(fallBackTo(undefined))
      }
      return seen
    },
    undo: async () => {
      await background
      await endRecord(path, lab)
    },
    awaitUndone: (deadlineMs) => onAll(deadlineMs, undoneOn),
  }
}
