import { monotonicMs } from '../../../base/clock.js'
import { describeError } from '../../../base/describe-error.js'
import { type Problem, problem } from '../../../model/problem.js'
import type { ActiveFault, TimedProof } from '../active-fault.js'
import { combineProofs } from '../inject/proofs.js'
import { HeartbeatWatch } from './heartbeat.js'
import { type PowerRecord, removePowerRecord, writePowerRecord } from './power-records.js'
import type { PowerSwitch } from './power-switch.js'
import { type PowerAccess, restorePower } from './restore-power.js'

type MachineProof = TimedProof & { name: string }

/**
 * A power loss through the operator's switch. It counts only if the heartbeats of each machine
 * stop, and the machine is replaced, or returns with a new boot ID after it was turned on, and not
 * before. Otherwise the switch cannot be trusted, and `fatalProblem` stops the drill.
 */
export class PowerFault implements ActiveFault {
  #records: PowerRecord[] = []
  #wasInjected = false
  #restorations: Promise<MachineProof[]> | undefined
  /** The reasons, by machine. */
  readonly #unproven = new Map<string, string>()
  readonly #stillOff = new Map<string, string>()

  constructor(
    private readonly access: PowerAccess,
    private readonly powerSwitch: PowerSwitch,
    private readonly machines: readonly string[],
    private readonly signal: AbortSignal,
  ) {}

  get fatalProblem(): Problem | undefined {
    const [offReason] = this.#stillOff.values()
    if (offReason) {
      const machines = [...this.#stillOff.keys()].join(', ')
      return problem('machine-still-off', { machines, reason: offReason })
    }

    const [unproven] = this.#unproven
    if (!unproven || this.signal.aborted) return undefined

    const [machine, reason] = unproven
    return problem('power-loss-not-confirmed', { reason }, { machine })
  }

  async prepare(): Promise<void> {
    const nodes = await this.access.replacements?.readNodes(this.machines)

    const readRecord = async (machine: string): Promise<PowerRecord> => {
      const heartbeat = await this.access.heartbeats.read(machine)
      if (!heartbeat) throw new Error(`the boot ID of ${machine} cannot be read`)
      return { machine, bootId: heartbeat.bootId, nodes }
    }

    this.#records = await Promise.all(this.machines.map(readRecord))
  }

  async inject(): Promise<{ atMs: number }> {
    for (const record of this.#records) await writePowerRecord(this.access.recordsDir, record)
    this.signal.throwIfAborted()

    const atMs = monotonicMs()
    this.#wasInjected = true
    await Promise.all(this.machines.map((machine) => this.#turnOff(machine)))

    const [failure] = this.#unproven.values()
    if (failure) throw new Error(failure)
    return { atMs }
  }

  async awaitEffect(): Promise<TimedProof> {
    return combineProofs(await Promise.all(this.#records.map((record) => this.#awaitStop(record))))
  }

  async undo(): Promise<{ atMs: number }> {
    const atMs = monotonicMs()
    this.#restorations ??= Promise.all(this.#records.map((record) => this.#restore(record)))
    return { atMs }
  }

  async awaitUndone(): Promise<TimedProof> {
    return combineProofs((await this.#restorations) ?? [])
  }

  #markUnproven(machine: string, reason: string): void {
    if (!this.#unproven.has(machine)) this.#unproven.set(machine, reason)
  }

  async #turnOff(machine: string): Promise<void> {
    try {
      await this.powerSwitch.turnOff(machine, this.signal)
    } catch (error) {
      this.#markUnproven(machine, `the command of --power-off ${describeError(error)}`)
    }
  }

  async #awaitStop(record: PowerRecord): Promise<MachineProof> {
    const { machine } = record
    const { heartbeats } = this.access
    const { offWithinMs } = this.powerSwitch
    const watch = new HeartbeatWatch(heartbeats, record)
    const state = await watch.waitFor(['stopped', 'rebooted'], {
      waitsFor: `the heartbeats of ${machine} to stop`,
      withinMs: offWithinMs,
      signal: this.signal,
    })

    const proof = { name: machine, atMs: watch.lastBeatMs }
    if (state === 'stopped') return { ...proof, proven: true, says: heartbeats.evidence }

    const reason =
      state === 'rebooted'
        ? 'it started again by itself'
        : `it was still running after ${offWithinMs / 1000} s`
    this.#markUnproven(machine, reason)
    return { ...proof, proven: false, says: reason }
  }

  async #restore(record: PowerRecord): Promise<MachineProof> {
    const { machine } = record
    try {
      const says = await this.#turnOn(record)
      return { name: machine, proven: true, says, atMs: monotonicMs() }
    } catch (error) {
      const says = describeError(error)
      if (this.#wasInjected) this.#stillOff.set(machine, says)
      return { name: machine, proven: false, says, atMs: monotonicMs() }
    }
  }

  /** Returns the evidence that the machine is running, or was replaced. */
  async #turnOn(record: PowerRecord): Promise<string> {
    const { heartbeats, recordsDir } = this.access
    const { machine } = record
    if (!this.#wasInjected) {
      await removePowerRecord(recordsDir, machine)
      return 'it was not turned off'
    }

    const watch = new HeartbeatWatch(heartbeats, record)
    if (!this.signal.aborted && (await watch.poll()) === 'rebooted') {
      this.#markUnproven(machine, 'it started again by itself')
    }

    const state = await restorePower(this.access, this.powerSwitch, record)
    if (typeof state === 'object') return `a new Node, ${state.replacedBy}, has replaced it`
    if (state === 'rebooted') return 'it is running, with a new boot ID'

    this.#markUnproven(machine, 'its boot ID has not changed')
    return 'it is running, with the same boot ID'
  }
}
