// Polls health checks until all of them pass at the same time. Facts are collected in named groups
// (`Part`), such as `nodes` or `etcd`. A check `needs` some parts, and optionally `uses` others.

import { afresh } from '../base/afresh.js'
import { createCountdown } from '../base/countdown.js'
import { toPlainLine, withoutDurations } from '../base/plain-line.js'
import { formatCheckWait } from '../base/wait-subjects.js'
import { whileWaiting } from '../base/waiting.js'
import { createCollectingFleet, withCollectors } from '../machine/collecting-fleet.js'
import type { Fleet } from '../machine/fleet.js'
import type { CheckResult } from '../model/check.js'
import { nodes } from '../model/cluster.js'
import {
  buildPartContext,
  mergeObservations,
  type ObserveOptions,
} from '../observe/cluster-facts.js'
import { openConnections } from '../observe/connections.js'
import {
  observePart,
  type Part,
  type PartContext,
  type PartObservation,
  pickFromFeatureParts,
} from '../observe/parts.js'
import { groupByRootCause } from './causes.js'
import type { Check } from './check.js'
import { getIntervalFactor, getPollPace } from './poll-pace.js'
import { listRequiredChecks, selectChecks } from './registry.js'

export interface WaitOptions {
  /** Give up after this long. */
  deadlineMs: number
  /**
   * If set, `deadlineMs` counts from the last result that the wait had not seen yet, for at most
   * this long. That limit does not end the wait while a check fails on fewer and fewer machines.
   */
  longestMs?: number
  /** Called for each new result, and for new evidence of a check that does not pass yet. */
  onChange?: (result: CheckResult) => void
  /** Base interval between checks; default 200. Facts that cost more are collected less often. */
  everyMs?: number
  /** Whether a result ends the wait for its check. Default: its verdict is True. */
  accepts?: (result: CheckResult) => boolean
  /** Why a check does not pass yet, if the caller knows more than its evidence. */
  describeCause?: (result: CheckResult) => string | undefined
}

export interface WaitResult {
  ok: boolean
  results: CheckResult[]
  ms: number
}

/**
 * How often each part is polled, in multiples of `everyMs`. Parts that use SSH are expensive,
 * because they start processes on the machines.
 */
const pollIntervals: Readonly<Record<Part, number>> = {
  'api-servers': 1,
  endpoint: 1,
  nodes: 1,
  pods: 1,
  'api-addresses': 1,
  etcd: 1,
  leases: 2,
  'etcd-hash': 2,
  'etcd-disks': 10,
  budgets: 2,
  certificates: 2,
  'endpoint-name': 1000,
  'certificate-files': 10,
  backups: 2,
  probes: 2,
  'node-services': 2,
  'dns-scale': 5,
  'name-servers': 10,
  startup: 10,
  components: 10,
  writes: 10,
  extensions: 10,
  addons: 10,
  permissions: 10,
  objects: 10,
  pool: 2,
  entries: 10,
  balancers: 2,
  machines: 5,
  ...pickFromFeatureParts('spacing'),
}

/** When the last check passes, results older than this must be confirmed. */
const maxResultAgeMs = 1500

const defaults: Required<Omit<WaitOptions, 'deadlineMs'>> = {
  longestMs: 0,
  everyMs: 200,
  onChange: () => {},
  accepts: ({ verdict }) => verdict === 'True',
  describeCause: () => undefined,
}

/** Polls the facts for one `waitForChecks` call. Each part has at most one request in flight. */
class CheckPoller {
  readonly #results = new Map<string, CheckResult>()
  readonly #passedAtMs = new Map<string, number>()
  readonly #observations = new Map<Part, PartObservation>()
  readonly #nextPollAtMs = new Map<Part, number>()
  readonly #partsInFlight = new Set<Part>()
  readonly #seenFingerprints = new Set<string>()
  readonly #startedMs = performance.now()
  readonly #isNewLow = createCountdown()
  #progressAtMs = 0
  #newLowAtMs = Number.NEGATIVE_INFINITY
  #wake: () => void = () => {}
  #failure: unknown

  constructor(
    private readonly checks: readonly Check[],
    private readonly ctx: PartContext,
    private readonly options: Required<WaitOptions>,
  ) {}

  get results(): CheckResult[] {
    return this.checks.flatMap((check) => this.#results.get(check.id) ?? [])
  }

  #passes(id: string): boolean {
    const result = this.#results.get(id)
    if (result) return this.options.accepts(result)

    // A prerequisite that is not part of this wait blocks nothing.
    return !this.checks.some((check) => check.id === id)
  }

  #listPending(): Check[] {
    return this.checks.filter((check) => !this.#passes(check.id))
  }

  /** A check that passed early may be failing again by now, and all must pass at the same time. */
  #listStale(allPassedAtMs: number): Check[] {
    return this.checks.filter(
      (check) =>
        !check.steady && (this.#passedAtMs.get(check.id) ?? 0) < allPassedAtMs - maxResultAgeMs,
    )
  }

  #getEndMs(): number {
    const { deadlineMs, longestMs } = this.options
    if (longestMs === 0) return this.#startedMs + deadlineMs

    const extendedEndMs = Math.min(this.#progressAtMs + deadlineMs, this.#startedMs + longestMs)
    return Math.max(this.#startedMs + deadlineMs, extendedEndMs, this.#newLowAtMs + deadlineMs)
  }

  /** Returns whether all checks passed before the deadline. */
  run(): Promise<boolean> {
    const waitsFor = (): string => this.#describePending()
    const withinMs = (): number => this.#getEndMs() - this.#startedMs

    return whileWaiting({ waitsFor, withinMs }, () => this.#pollUntilEnd())
  }

  #describePending(): string {
    const [cause] = groupByRootCause(this.results.filter((result) => !this.options.accepts(result)))
    if (!cause) return 'the health checks'

    const { id, evidence } = cause.result
    const details = this.options.describeCause(cause.result)
    return formatCheckWait({ id, reason: details ? toPlainLine(details) : evidence })
  }

  async #pollUntilEnd(): Promise<boolean> {
    let allPassedAtMs: number | undefined

    for (;;) {
      const nowMs = performance.now()
      if (this.#failure !== undefined) throw this.#failure
      if (this.ctx.signal?.aborted) throw this.ctx.signal.reason

      const pending = this.#listPending()
      if (pending.length > 0) allPassedAtMs = undefined
      else allPassedAtMs ??= nowMs

      const checksToPoll =
        allPassedAtMs === undefined
          ? pending.filter((check) => check.after.every((id) => this.#passes(id)))
          : this.#listStale(allPassedAtMs)
      if (pending.length === 0 && checksToPoll.length === 0) return true

      const endMs = this.#getEndMs()
      if (nowMs >= endMs) return false

      const parts = new Set(checksToPoll.flatMap((check) => [...check.needs, ...check.uses]))
      const waitMs = this.#pollDueParts(parts, nowMs)
      await this.#sleep(Math.min(waitMs, endMs - nowMs))
    }
  }

  /** Starts collecting the parts that are due. Returns the time until the next one is due. */
  #pollDueParts(parts: ReadonlySet<Part>, nowMs: number): number {
    let nextMs = this.options.everyMs
    for (const part of parts) {
      if (this.#partsInFlight.has(part)) continue

      const dueInMs = (this.#nextPollAtMs.get(part) ?? 0) - nowMs
      if (dueInMs > 0) nextMs = Math.min(nextMs, dueInMs)
      else this.#poll(part)
    }

    return Math.max(5, nextMs)
  }

  #poll(part: Part): void {
    this.#partsInFlight.add(part)
    const startedMs = performance.now()
    const pace = getPollPace(part, startedMs - this.#startedMs)

    // Each poll observes afresh, over the sessions of the wait.
    const fleet = createCollectingFleet(this.ctx.fleet)

    // What a poll waits longer for one slow machine makes neither the facts of the others newer,
    // nor the pause longer, which would delay the news of a recovery.
    observePart(part, { ...this.ctx, fleet }, pace.extraDeadlineMs)
      .then((observation) => {
        this.#observations.set(part, observation)
        this.#evaluateChecks(part, fleet.getOvertimeMs())
      })
      .catch((error: unknown) => {
        this.#failure = error
      })
      .finally(() => {
        const endedMs = performance.now()
        this.#partsInFlight.delete(part)

        // Collecting takes longer on a busy computer. The pause grows with it, so that checks do
        // not add to the load.
        const afterIntervalMs = startedMs + this.#getIntervalMs(part)
        const afterBackoffMs =
          endedMs + pace.getPauseMs(endedMs - startedMs - fleet.getOvertimeMs())
        this.#nextPollAtMs.set(part, Math.max(afterIntervalMs, afterBackoffMs))

        this.#wake()
      })
  }

  /** The last poll, which only confirms results, is not delayed in a large cluster. */
  #getIntervalMs(part: Part): number {
    const isAwaited = this.#listPending().some(({ needs }) => needs.includes(part))
    const factor = isAwaited ? getIntervalFactor(part, nodes(this.ctx.cluster).length) : 1

    return factor * pollIntervals[part] * this.options.everyMs
  }

  /** Evaluates the checks that need this part, once all parts that they need are available. */
  #evaluateChecks(part: Part, overtimeMs: number): void {
    const seenAtMs = performance.now()
    for (const check of this.checks) {
      const isNeeded = check.needs.includes(part)
      if (!isNeeded && !check.uses.includes(part)) continue

      if (!check.needs.every((name) => this.#observations.has(name))) continue

      const result = this.#evaluate(check)
      const previous = this.#results.get(check.id)
      this.#results.set(check.id, result)
      if (!this.options.accepts(result)) this.#passedAtMs.delete(check.id)
      else if (isNeeded) this.#passedAtMs.set(check.id, seenAtMs - overtimeMs)

      const hasChanged =
        previous?.verdict !== result.verdict ||
        (result.verdict !== 'True' &&
          withoutDurations(previous.evidence) !== withoutDurations(result.evidence))
      if (hasChanged) this.options.onChange(result)
      this.#noteProgress(result, seenAtMs)
    }
  }

  #evaluate(check: Check): CheckResult {
    const parts = [...check.needs, ...check.uses]
    const observations = parts.flatMap((part) => this.#observations.get(part) ?? [])
    const { observed, live } = mergeObservations(this.ctx.cluster, observations)

    return check.evaluate(this.ctx.cluster, observed, live)
  }

  /**
   * Only a new result is progress. A component in a crash loop repeats its results with different
   * durations, so durations are ignored.
   */
  #noteProgress({ id, verdict, evidence, machines = [] }: CheckResult, atMs: number): void {
    // A failure without machines does not say how much is left.
    const isCounted = verdict === 'True' || (verdict === 'False' && machines.length > 0)
    if (isCounted && this.#isNewLow(machines.length, id)) this.#newLowAtMs = atMs

    const fingerprint = verdict === 'True' ? id : `${id} ${withoutDurations(evidence)}`
    if (!this.#seenFingerprints.has(fingerprint)) this.#progressAtMs = atMs
    this.#seenFingerprints.add(fingerprint)
  }

  #sleep(ms: number): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, ms)
      this.#wake = () => {
        clearTimeout(timer)
        resolve()
      }
    })
  }
}

/**
 * The Unknown result of a check that the wait never reached, for example because a prerequisite did
 * not pass.
 */
const reportNotChecked = (check: Check, { cluster }: ObserveOptions): CheckResult => {
  const reason =
    check.after.length > 0
      ? `not checked before ${check.after.join(' and ')} passes`
      : 'not checked in time'

  const unseen = Object.fromEntries(check.needs.map((part) => [part, reason]))
  const { observed } = mergeObservations(cluster, [])
  return check.evaluate(cluster, { ...observed, unseen }, {})
}

/**
 * Waits until all checks pass at the same time, or until the deadline. Collects only the parts that
 * pending checks need, each with its own interval, so a slow part does not delay the others. Throws
 * only the reason of the caller's signal.
 */
export const waitForChecks = async (
  ctx: ObserveOptions & { only?: readonly string[] },
  options: WaitOptions,
): Promise<WaitResult> => {
  const startedMs = performance.now()
  const checks = selectChecks(listRequiredChecks(ctx.cluster), ctx.only)

  const connections = ctx.connections ?? openConnections(ctx)
  const abortController = new AbortController()
  const signal = ctx.signal
    ? AbortSignal.any([ctx.signal, abortController.signal])
    : abortController.signal

  const poll = async (fleet: Fleet): Promise<WaitResult> => {
    try {
      const partContext = buildPartContext({ deadlineMs: 1500, ...ctx, fleet, signal }, connections)
      const poller = new CheckPoller(checks, partContext, { ...defaults, ...options })
      const ok = await poller.run()

      const resultsById = new Map(poller.results.map((result) => [result.id, result]))
      const results = checks.map(
        (check) => resultsById.get(check.id) ?? reportNotChecked(check, ctx),
      )

      return { ok, results, ms: performance.now() - startedMs }
    } finally {
      // Cancels the requests that are still in flight, before the end of the sessions fails them.
      abortController.abort(new Error('waiting is over'))
      if (!ctx.connections) connections.close()
    }
  }

  return await afresh(() => withCollectors(ctx.fleet, poll))
}
