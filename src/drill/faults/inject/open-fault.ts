// Chooses the injectors for a fault's mechanism and drives them on all victims through one handle.
// A fault is "open" from its preparation until its revert is verified.

import { monotonicMs } from '../../../base/clock.js'
import type { Lab } from '../../../lab/lab.js'
import type { MachineSpec } from '../../../model/cluster.js'
import { problemError } from '../../../model/problem.js'
import type { ActiveFault, TimedProof } from '../active-fault.js'
import type { FaultSpec } from '../fault.js'
import { createSeededRandom } from '../random.js'
import { type DrillScope, findOwningCluster } from '../scope.js'
import { renderFaultFiles } from './fault-files.js'
import type { LabFaultKind } from './lab-fault-record.js'
import { createLabInjector } from './lab-injector.js'
import { faultIdPattern } from './names.js'
import { combineProofs } from './proofs.js'
import { createRebootInjector } from './reboot-injector.js'
import {
  createScriptInjector,
  type FaultInjector,
  type FaultInjectorOptions,
} from './script-injector.js'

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

interface NamedInjector extends FaultInjector {
  /** The names of the machines that it acts on, for messages. */
  name: string
}

/** One injector per lab: with a hosted control plane, the victims can belong to two labs. */
const createLabInjectors = (
  kind: LabFaultKind,
  victims: readonly MachineSpec[],
  defaultLab: Lab,
  options: OpenFaultOptions,
  injectorOptions: FaultInjectorOptions,
): NamedInjector[] => {
  const random = options.random ?? createSeededRandom(Date.now())
  const clusters = [...new Set(victims.map((victim) => findOwningCluster(options, victim.name)))]

  return clusters.map(({ cluster, fleet, lab = defaultLab }) => {
    const machines = victims.filter((victim) =>
      cluster.machines.some(({ name }) => name === victim.name),
    )

    return {
      name: machines.map((machine) => machine.name).join(', '),
      ...createLabInjector({ ...injectorOptions, kind, machines, cluster, fleet, lab, random }),
    }
  })
}

const createInjectors = (
  spec: FaultSpec,
  victims: readonly MachineSpec[],
  options: OpenFaultOptions,
): NamedInjector[] => {
  const { cluster, fleet, lab, id, undoAfterMs, signal } = options
  const { title, mechanism } = spec
  const injectorOptions = { id, title, undoAfterMs, ...(signal ? { signal } : {}) }

  if (mechanism.kind === 'nothing' || mechanism.kind === 'probe-path') return []

  if (mechanism.kind === 'script') {
    return victims.map((machine) => {
      const connection = fleet.machine(machine.name)
      const files = renderFaultFiles(title, mechanism, { cluster, machine, victims, id })
      return { name: machine.name, ...createScriptInjector(connection, files, injectorOptions) }
    })
  }

  if (lab) return createLabInjectors(mechanism.kind, victims, lab, options, injectorOptions)
  if (mechanism.kind !== 'reboot') throw problemError('fault-needs-lab', { fault: title })

  return victims.map((machine) => ({
    name: machine.name,
    ...createRebootInjector(fleet.machine(machine.name), injectorOptions),
  }))
}

/**
 * Creates the handle for a fault on these machines, without changing anything yet. Throws
 * fault-needs-lab if it requires lab machines. Its methods throw fault-preparation-failed,
 * fault-injection-failed and fault-not-reverted.
 */
export const openFault = async (
  spec: FaultSpec,
  victims: readonly MachineSpec[],
  options: OpenFaultOptions,
): Promise<OpenFault> => {
  if (!faultIdPattern.test(options.id)) throw new Error(`invalid fault id: ${options.id}`)

  const injectors = createInjectors(spec, victims, options)

  const summarize = (proofs: readonly TimedProof[], defaultMessage: string): TimedProof => {
    if (proofs.length === 0) return { proven: true, says: defaultMessage, atMs: monotonicMs() }

    return combineProofs(proofs.map((proof, i) => ({ name: injectors[i]?.name ?? '', ...proof })))
  }

  return {
    id: options.id,
    victims,
    prepare: async () => {
      // In sequence: the preparation restarts etcd members, and two at once would cause an outage.
      for (const injector of injectors) await injector.prepare()
    },
    inject: async () => {
      const atMs = monotonicMs()
      await settleAll(injectors.map((injector) => injector.inject()))
      return { atMs }
    },
    awaitEffect: async (deadlineMs) => {
      const proofs = await settleAll(injectors.map((injector) => injector.awaitEffect(deadlineMs)))
      return summarize(proofs, spec.activeWhen)
    },
    undo: async () => {
      const atMs = monotonicMs()
      await settleAll(injectors.map((injector) => injector.undo()))
      return { atMs }
    },
    awaitUndone: async (deadlineMs) => {
      const proofs = await settleAll(injectors.map((injector) => injector.awaitUndone(deadlineMs)))
      return summarize(proofs, spec.revertedWhen)
    },
  }
}

/** Waits for all promises, even after a failure. Then throws the first error. */
const settleAll = async <T>(promises: readonly Promise<T>[]): Promise<T[]> => {
  const results = await Promise.allSettled(promises)
  return results.map((result) => {
    if (result.status === 'rejected') throw result.reason
    return result.value
  })
}
