import { monotonicMs } from '../../../base/clock.js'
import type { MachineSpec } from '../../../model/cluster.js'
import { problemError } from '../../../model/problem.js'
import type { ActiveFault, TimedProof } from '../active-fault.js'
import type { FaultSpec } from '../fault.js'
import { randomOf } from '../random.js'
import { clusterOf, type DrillScope } from '../scope.js'
import { allProofs } from './await-proof.js'
import { faultFiles } from './fault-files.js'
import { fromOutside } from './from-outside.js'
import { faultId } from './names.js'
import { type OnMachine, onMachine } from './on-machine.js'
import { onHostReboot } from './reboot-host.js'

/**
 * One fault on its machines. Call the methods in this order. `undo` can be called at any time and
 * repeatedly, even after another method has failed.
 */
export interface OpenFault extends ActiveFault {
  readonly id: string
  readonly victims: readonly MachineSpec[]
  /**
   * Runs the preparation and starts the undo timer on each machine; `undoAfterMs` counts from its
   * end. Call it before measuring the baseline.
   */
  prepare(): Promise<void>
  /** Injects the fault on all machines at once. Returns the time of the injection. */
  inject(): Promise<{ atMs: number }>
  /**
   * Resolves when the fault is active on every machine, or with the last observation after
   * `deadlineMs`.
   */
  awaitEffect(deadlineMs: number): Promise<TimedProof>
  /** Reverts the fault on all machines. Returns the time of the revert. */
  undo(): Promise<{ atMs: number }>
  /**
   * Resolves when the fault is gone from every machine and its files are removed, or with the last
   * observation after `deadlineMs`.
   */
  awaitUndone(deadlineMs: number): Promise<TimedProof>
}

export interface OpenFaultOptions extends DrillScope {
  /**
   * Unique among faults that are open at the same time: lower-case letters, digits and dashes, at
   * most 41.
   */
  id: string
  /** The fault ends automatically this long after its preparation, even if quorate was killed. */
  undoAfterMs: number
  /** Aborting stops the injection, but never a revert. */
  signal?: AbortSignal
  /** Determines the order of a cold start. */
  random?: () => number
}

/** A part of a fault that is injected in one step, and its machines. */
interface Part extends OnMachine {
  name: string
}

const named = (victims: readonly MachineSpec[]): string =>
  victims.map((victim) => victim.name).join(', ')

const partsOf = (
  spec: FaultSpec,
  victims: readonly MachineSpec[],
  options: OpenFaultOptions,
): Part[] => {
  const { cluster, fleet, lab, id, undoAfterMs, signal } = options
  const common = { id, title: spec.title, undoAfterMs, ...(signal ? { signal } : {}) }
  const { mechanism } = spec

  switch (mechanism.kind) {
    case 'nothing':
    case 'probe-path':
      return []
    case 'script':
      return victims.map((machine) => ({
        name: machine.name,
        ...onMachine(
          fleet.machine(machine.name),
          faultFiles(spec.title, mechanism, { cluster, machine, victims, id }),
          common,
        ),
      }))
    default:
      if (lab) {
        const random = options.random ?? randomOf(Date.now())
        const clusters = [...new Set(victims.map((victim) => clusterOf(options, victim.name)))]
        return clusters.map(({ cluster, fleet, lab: own = lab }) => {
          const machines = victims.filter((victim) =>
            cluster.machines.some(({ name }) => name === victim.name),
          )

          return {
            name: named(machines),
            ...fromOutside({
              ...common,
              kind: mechanism.kind,
              machines,
              cluster,
              fleet,
              lab: own,
              random,
            }),
          }
        })
      }
      if (mechanism.kind !== 'reboot') throw problemError('fault-needs-lab', { fault: spec.title })
      return victims.map((machine) => ({
        name: machine.name,
        ...onHostReboot(fleet.machine(machine.name), common),
      }))
  }
}

/**
 * Opens a fault of the table for these machines, without changing anything yet. Throws
 * fault-needs-lab if it requires lab machines. Its methods throw fault-preparation-failed,
 * fault-injection-failed and fault-not-reverted.
 */
export const openFault = async (
  spec: FaultSpec,
  victims: readonly MachineSpec[],
  options: OpenFaultOptions,
): Promise<OpenFault> => {
  if (!faultId.test(options.id)) throw new Error(`not an id of a fault: ${options.id}`)

  const parts = partsOf(spec, victims, options)

  const proofOf = (seen: readonly TimedProof[], otherwise: string): TimedProof =>
    seen.length === 0
      ? { proven: true, says: otherwise, atMs: monotonicMs() }
      : allProofs(seen.map((one, i) => ({ name: parts[i]?.name ?? '', ...one })))

  return {
    id: options.id,
    victims,
    prepare: async () => {
      // In sequence: the preparation restarts etcd members, and two at once would cause an outage.
      for (const part of parts) await part.prepare()
    },
    inject: async () => {
      const atMs = monotonicMs()
      await every(parts.map((part) => part.inject()))
      return { atMs }
    },
    awaitEffect: async (deadlineMs) =>
      proofOf(await every(parts.map((part) => part.awaitEffect(deadlineMs))), spec.inForceWhen),
    undo: async () => {
      const atMs = monotonicMs()
      await every(parts.map((part) => part.undo()))
      return { atMs }
    },
    awaitUndone: async (deadlineMs) =>
      proofOf(await every(parts.map((part) => part.awaitUndone(deadlineMs))), spec.goneWhen),
  }
}

/** Waits for all promises, even after a failure. Then throws the first error. */
const every = async <T>(work: readonly Promise<T>[]): Promise<T[]> => {
  const results = await Promise.allSettled(work)
  return results.map((result) => {
    if (result.status === 'rejected') throw result.reason
    return result.value
  })
}
