import { setTimeout as sleep } from 'node:timers/promises'
import { fallBackTo } from '../../../base/trace.js'
import type { Lab } from '../../../lab/lab.js'
import { powerOn } from '../../../lab/power-on.js'
import { readBootId } from '../../../machine/boot-id.js'
import type { Fleet } from '../../../machine/fleet.js'
import { probeSshPort } from '../../../machine/probe-ssh-port.js'
import type { Cluster, MachineSpec } from '../../../model/cluster.js'
import type { Proof } from '../../report/drill-report.js'
import type { TimedProof } from '../active-fault.js'
import { toShuffled } from '../random.js'
import {
  getFaultRecordPath,
  getLabStateRoot,
  type LabFaultKind,
  removeRecord,
  writeRecord,
} from './lab-fault-record.js'
import { combineProofs, waitForProof } from './proofs.js'
import {
  shutdownPollIntervalMs,
  verifyRebootFinished,
  verifyRebootStarted,
} from './reboot-injector.js'
import { revertRecordedFault, withRecordLock } from './revert-lab-fault.js'
import type { FaultInjector } from './script-injector.js'
import { startWatchdog } from './watchdog.js'

export interface LabInjectorOptions {
  id: string
  title: string
  kind: LabFaultKind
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

const verifyFrozen = async (fleet: Fleet, { address, ssh }: MachineSpec): Promise<Proof> => {
  const port = ssh?.port ?? 22
  const portState = await probeSshPort(fleet, address, port, 600)

  if (portState === 'none') return { proven: false, says: `port ${port} does not respond` }
  if (portState === 'greets') return { proven: false, says: 'SSH responds' }
  return { proven: true, says: `port ${port} accepts connections but sends nothing` }
}

const verifyThawed = (bootId: string | undefined, initialBootId: string | undefined): Proof => {
  if (bootId === undefined) return { proven: false, says: 'SSH does not respond' }
  if (bootId === initialBootId) return { proven: true, says: 'SSH responds, same boot id' }
  return { proven: true, says: 'SSH responds, but the machine was rebooted' }
}

const verifyPoweredOff = async (
  fleet: Fleet,
  lab: Lab,
  { name, address, ssh }: MachineSpec,
): Promise<Proof> => {
  const port = ssh?.port ?? 22
  const portState = await probeSshPort(fleet, address, port, 300)

  if (await lab.isRunning(name)) return { proven: false, says: 'some of its processes still run' }
  if (portState !== 'none') return { proven: false, says: `port ${port} responds` }
  return { proven: true, says: `no process left, port ${port} does not respond` }
}

const waitForAllMachines = async (
  machines: readonly MachineSpec[],
  timeoutMs: number,
  verify: (machine: MachineSpec) => Promise<Proof>,
  signal?: AbortSignal,
  everyMs?: number,
): Promise<TimedProof> => {
  const proofs = await Promise.all(
    machines.map(async (machine) => {
      const proof = await waitForProof(timeoutMs, () => verify(machine), signal, everyMs)
      return { name: machine.name, ...proof }
    }),
  )

  return combineProofs(proofs)
}

/** Records the fault at `path` and starts the watchdog that reverts it at its deadline. */
const scheduleRevert = async (path: string, options: LabInjectorOptions): Promise<void> => {
  const { id, title, kind, machines, cluster, lab, undoAfterMs } = options

  await writeRecord(path, {
    v: 1,
    id,
    title,
    kind,
    machines: machines.map((machine) => machine.name),
    cluster,
    stateRoot: getLabStateRoot(lab.paths),
    undoAt: new Date(Date.now() + undoAfterMs).toISOString(),
  })

  try {
    await startWatchdog(path, title)
  } catch (error) {
    await removeRecord(path)
    throw error
  }
}

/**
 * Creates the injector that powers off, freezes or reboots lab machines. Before the injection, it
 * records the fault and starts a watchdog process that reverts it after the deadline. A container
 * that has shut down for a reboot stays off until the revert.
 *
 * A machine's unflushed file data is in this computer's page cache and survives the simulated power
 * loss. Only processes, connections and mounts are lost.
 */
export const createLabInjector = (options: LabInjectorOptions): FaultInjector => {
  const { id, kind, machines, fleet, lab, random, signal } = options
  const path = getFaultRecordPath(lab.paths, id)
  const names = machines.map((machine) => machine.name)
  const initialBootIds = new Map<string, string | undefined>()
  let pendingBoot: Promise<void> = Promise.resolve()

  const queryBootId = (name: string): Promise<string | undefined> =>
    readBootId(fleet.machine(name), queryTimeoutMs)

  const bootInRandomOrder = async (): Promise<void> => {
    const boots = toShuffled(names, random).map(async (name) => {
      await sleep(random() * coldStartSpreadMs)
      await powerOn(lab, name)
    })

    await Promise.allSettled(boots)
  }

  const requestReboot = (name: string): Promise<unknown> =>
    fleet.machine(name).sh('systemctl reboot --no-block', {
      timeoutMs: 5000,
      ...(signal ? { signal } : {}),
    })

  const verifyActive = async (machine: MachineSpec): Promise<Proof> => {
    if (kind === 'freeze') return verifyFrozen(fleet, machine)
    if (kind === 'reboot') {
      return verifyRebootStarted(await queryBootId(machine.name), initialBootIds.get(machine.name))
    }

    return verifyPoweredOff(fleet, lab, machine)
  }

  const verifyReverted = async ({ name }: MachineSpec): Promise<Proof> => {
    const verify = kind === 'freeze' ? verifyThawed : verifyRebootFinished
    return verify(await queryBootId(name), initialBootIds.get(name))
  }

  return {
    prepare: async () => {
      const bootIds = await Promise.all(names.map(queryBootId))
      for (const [i, name] of names.entries()) initialBootIds.set(name, bootIds[i])

      await scheduleRevert(path, options)
    },
    inject: async () => {
      signal?.throwIfAborted()

      if (kind === 'freeze') {
        await Promise.all(names.map((name) => lab.freeze(name)))
      } else if (kind === 'reboot') {
        await Promise.all(names.map(requestReboot))
      } else {
        await Promise.all(names.map((name) => lab.powerOff(name)))
      }
    },
    awaitEffect: async (timeoutMs) => {
      const everyMs = kind === 'reboot' ? shutdownPollIntervalMs : undefined
      const proof = await waitForAllMachines(machines, timeoutMs, verifyActive, signal, everyMs)
      if (kind === 'power-cycle') {
        pendingBoot = withRecordLock(path, bootInRandomOrder).catch(fallBackTo(undefined))
      }

      return proof
    },
    undo: async () => {
      await pendingBoot
      await revertRecordedFault(path, lab)
    },
    awaitUndone: (timeoutMs) => waitForAllMachines(machines, timeoutMs, verifyReverted),
  }
}
