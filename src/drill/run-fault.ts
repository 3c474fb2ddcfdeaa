import { monotonicMs, pause } from '../base/clock.js'
import { describeError } from '../base/reason.js'
import { fallBackTo } from '../base/trace.js'
import { unlessAborted } from '../base/unless-aborted.js'
import type { CheckResult } from '../model/check.js'
import type { MachineSpec } from '../model/cluster.js'
import { applicationLimitMs, waitForAnswers, waitForFailover } from './application-waits.js'
import { waitForClean } from './await-clean.js'
import { longestHoldMs, waitForOutageEnd } from './await-outage-end.js'
import type { DrillEnvironment } from './environment.js'
import type { ActiveFault } from './faults/active-fault.js'
import type { FaultSpec } from './faults/fault.js'
import { readFinals } from './final-state.js'
import type { FaultRecorder } from './history/store.js'
import { newRecord } from './new-record.js'
import { probePathFault } from './probe-path-fault.js'
import type { Measurement } from './probes/measurement.js'
import type { Interval } from './probes/samples.js'
import { type FaultRecord, type Moments, type PlannedFault, writeSamples } from './record.js'
import { recordHolders } from './record-holders.js'
import type { ApplicationFacts } from './report/application-report.js'
import type { Redundancy } from './report/drill-report.js'

/** The phases of a fault. */
export type FaultPhase =
  | 'prepare'
  | 'baseline'
  | 'break'
  | 'hold'
  | 'undo'
  | 'settle'
  | 'redundancy'

export interface RunFaultOptions {
  /** The probed applications, as they are now. */
  applications: ApplicationFacts[]
  baselineMs: number
  /** Checks that need not hold again. */
  excused: ReadonlySet<string>
  signal: AbortSignal
  random: () => number
  onPhase: (phase: FaultPhase) => void
  /** Highest acknowledged revision so far. */
  acknowledged: () => number
}

const defaultRedundancyMs = 120_000
const defaultEffectMs = 20_000
const undoneMs = 120_000
/**
 * Added to the planned duration of a fault. If it is not reverted by then, a timer on the machine
 * reverts it.
 */
const undoMarginMs = 90_000
const checkEveryMs = 300
const mostSuspendedMs = 500

const listChecks = (results: readonly CheckResult[]): Redundancy['claims'] =>
  results.map(({ id, claim, verdict, evidence }) => ({ id, claim, verdict, evidence }))

/**
 * Drills one fault, from a healthy cluster to a healthy cluster. Create one object for each fault.
 * `record` can be written at any time.
 */
export class FaultRun {
  readonly record: FaultRecord
  readonly #moments: Moments
  #endWatch: (() => Promise<Interval[]>) | undefined

  constructor(
    private readonly environment: DrillEnvironment,
    private readonly measurement: Measurement,
    private readonly spec: FaultSpec,
    planned: PlannedFault,
    private readonly victims: readonly MachineSpec[],
    private readonly recorder: FaultRecorder,
    private readonly options: RunFaultOptions,
  ) {
    this.record = newRecord(environment, spec, planned, victims)
    this.#moments = this.record.moments

    const limitMs = applicationLimitMs(environment.timing, victims, planned.predicted.worstMs)
    if (options.applications.length > 0) {
      this.record.applications = { facts: options.applications, limitMs }
    }
  }

  get #limitMs(): number {
    return this.record.redundancy.limitMs ?? defaultRedundancyMs
  }

  get #longestHoldMs(): number {
    return longestHoldMs(this.spec.holdMs, this.record.planned.predicted)
  }

  /**
   * `id` is part of file names on the machines. Throws only if the drill cannot continue: the
   * records cannot be written, or the load clients ended.
   */
  async run(id: string, set: string): Promise<FaultRecord> {
    const { spec, record, options } = this
    const forceMs = spec.effectWithinMs ?? defaultEffectMs
    const undoAfterMs =
      options.baselineMs +
      forceMs +
      Math.max(this.#longestHoldMs, record.applications?.limitMs ?? 0) +
      undoMarginMs

    await this.recorder.timeline(record)
    const suspendedMs = this.environment.suspendedMs()
    let fault: ActiveFault | undefined
    let prefix: string | undefined

    try {
      options.onPhase('prepare')
      this.measurement.avoid?.(record.victims)
      fault =
        spec.mechanism.kind === 'probe-path'
          ? probePathFault(spec, this.measurement)
          : await this.environment.open(spec, this.victims, {
              id,
              undoAfterMs,
              signal: options.signal,
              random: options.random,
            })

      const [begun] = await Promise.all([this.measurement.beginSet(set), fault.prepare()])
      prefix = begun.prefix
      if (spec.expects.thaws) {
        this.#endWatch = await this.environment.watchFromOutside?.(record.victims[0] ?? '')
      }
      this.#moments.armedMs = monotonicMs()
      options.onPhase('baseline')
      await pause(options.baselineMs, options.signal)
      if (!options.signal.aborted) await this.#break(fault, forceMs)
    } catch (error) {
      this.#stop(describeError(error))
    }

    if (fault) await this.#undo(fault)
    await this.#after(prefix)

    const sleptMs = this.environment.suspendedMs() - suspendedMs
    // Requests that failed because of that look like an outage of the cluster.
    if (sleptMs > mostSuspendedMs) {
      this.#stop(`this computer was suspended for ${Math.round(sleptMs / 1000)} s`)
    }
    await this.#write()

    return record
  }

  /** Records why the fault is not drilled. */
  async skip(why: string): Promise<FaultRecord> {
    this.#stop(why)
    this.record.state = 'done'
    await this.recorder.timeline(this.record)
    return this.record
  }

  #stop(why: string): void {
    this.record.stopped ??= this.options.signal.aborted ? 'interrupted' : why
  }

  async #break(fault: ActiveFault, forceMs: number): Promise<void> {
    const { options, spec, record } = this
    options.onPhase('break')

    // Set before the call, so that the time counts even if the injection hangs or fails.
    this.#moments.brokenMs = monotonicMs()
    const { atMs } = await fault.inject()
    this.#moments.brokenMs = Math.min(atMs, monotonicMs())

    const { proven, says, atMs: seenMs } = await fault.awaitEffect(forceMs)
    record.effectProof = { proven, says }
    if (!proven) return

    this.#moments.effectiveMs = seenMs
    options.onPhase('hold')

    const untilMs = seenMs + spec.holdMs
    await this.#watchClaim(untilMs)
    await pause(untilMs - monotonicMs(), options.signal)

    const { probe } = record.planned.predicted
    await waitForOutageEnd(
      this.measurement,
      { probe, victims: record.victims, untilMs: seenMs + this.#longestHoldMs },
      options.signal,
    )

    if (record.applications) {
      await waitForFailover(
        this.measurement,
        record.victims,
        seenMs + record.applications.limitMs,
        options.signal,
      )
    }
  }

  /** Verifies that a health check detects the fault: this check must become false. */
  async #watchClaim(untilMs: number): Promise<void> {
    const desired = this.record.claimSeen
    while (desired && !desired.seen && monotonicMs() < untilMs && !this.options.signal.aborted) {
      const results = await this.environment.check([desired.id]).catch(fallBackTo([]))
      desired.seen = results.some(
        (result) => result.id === desired.id && result.verdict === 'False',
      )
      if (!desired.seen) await pause(checkEveryMs, this.options.signal)
    }
  }

  /** Always runs completely, whatever happened before. */
  async #undo(fault: ActiveFault): Promise<void> {
    this.options.onPhase('undo')
    this.#moments.healedMs = monotonicMs()
    if (this.options.signal.aborted) this.#stop('interrupted')

    try {
      const { atMs } = await fault.undo()
      // The revert cannot have happened before its call, whatever the clock of the machine shows.
      this.#moments.healedMs = Math.max(this.#moments.healedMs, Math.min(atMs, monotonicMs()))

      const {
        proven,
        says,
        atMs: goneMs,
      } = await fault.awaitUndone(Math.max(undoneMs, this.#limitMs))

      this.record.undoProof = { proven, says }
      if (proven) this.#moments.goneMs = goneMs
    } catch (error) {
      this.record.undoProof = { proven: false, says: describeError(error) }
      this.record.notes.push(`undo: ${describeError(error)}`)
    }
  }

  /** Waits for redundancy and reads the stored data in parallel. */
  async #after(prefix: string | undefined): Promise<void> {
    const { options } = this
    // After Ctrl-C, the drill does not wait for the recovery. `quorate check` shows whether the
    // cluster has recovered.
    const untilMs = monotonicMs() + (options.signal.aborted ? 0 : this.#limitMs)
    const redundancy = options.signal.aborted ? Promise.resolve() : this.#redundancy(untilMs)
    options.onPhase('settle')

    const { brokenMs = monotonicMs() } = this.#moments
    await waitForClean(
      this.measurement,
      { brokenMs, forMs: this.spec.settleMs, untilMs },
      options.signal,
    )

    await waitForAnswers(this.measurement, untilMs, options.signal)
    this.#moments.toMs = monotonicMs()
    if ((await this.#endSet(untilMs)) && prefix !== undefined) await this.#finals(prefix, untilMs)
    options.onPhase('redundancy')
    await redundancy
  }

  /**
   * Ends the writes, and completes the watches, also that of a server that is still starting. False
   * if Ctrl-C ended the wait.
   */
  async #endSet(untilMs: number): Promise<boolean> {
    const { signal } = this.options
    const ending = this.measurement
      .endSet(signal.aborted ? 0 : Math.max(0, untilMs - monotonicMs()))
      .catch((error) => {
        this.#stop(describeError(error))
        return ['all']
      })

    const unended = await unlessAborted(ending, signal)
    if (!unended) {
      this.#stop('interrupted')
    } else if (unended.length > 0) {
      this.record.notes.push(`watches not brought to their end: ${unended.join(', ')}`)
    }

    return unended !== undefined
  }

  async #redundancy(untilMs: number): Promise<void> {
    const { redundancy } = this.record
    try {
      const { ok, results } = await this.environment.waitForChecks(
        untilMs - monotonicMs(),
        this.options.signal,
        this.options.excused,
      )

      redundancy.claims = listChecks(results)
      redundancy.back = ok
      if (!ok) return

      this.#moments.redundancyBackMs = monotonicMs()
      redundancy.tookMs =
        this.#moments.redundancyBackMs - (this.#moments.healedMs ?? this.#moments.redundancyBackMs)
    } catch (error) {
      if (this.options.signal.aborted) this.#stop('interrupted')
      else this.record.notes.push(`claims: ${describeError(error)}`)
    }
  }

  async #finals(prefix: string, untilMs: number): Promise<void> {
    const { signal, acknowledged } = this.options
    // Allow enough time to read the sources that respond.
    const deadlineMs = Math.max(untilMs, monotonicMs() + 10_000)
    const sources = this.environment.finalSources(prefix)

    const { finals, missing } = await readFinals(sources, {
      untilMs: deadlineMs,
      atLeast: acknowledged(),
      signal,
    })

    for (const final of finals) await this.recorder.final(final)
    if (missing.length > 0) {
      this.record.notes.push(`could not be read at the end: ${missing.join(', ')}`)
    }
    await this.recorder.hashes(await this.environment.hashes(signal))
  }

  async #write(): Promise<void> {
    const { record, measurement } = this
    const toMs = this.#moments.toMs ?? monotonicMs()
    const fromMs = this.#moments.armedMs ?? this.#moments.plannedMs
    const untilMs = Math.max(toMs, this.#moments.redundancyBackMs ?? 0)

    await recordHolders(
      record,
      measurement,
      { fromMs, untilMs },
      this.#endWatch,
      this.options.signal,
    )

    await writeSamples(this.recorder.directory, measurement.series(fromMs, toMs))
    const { leaders } = measurement.intervals()
    const within = <T extends { fromMs: number; toMs: number }>(one: T): boolean =>
      one.toMs >= fromMs && one.fromMs <= untilMs

    record.leaders = leaders.map(({ name, intervals }) => ({
      name,
      intervals: intervals.filter(within),
    }))
    for (const what of measurement.blind()) record.notes.push(`not seen: ${what}`)
    record.state = 'done'
    await this.recorder.timeline(record)
  }
}
