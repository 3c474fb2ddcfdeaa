import type { CheckResult } from '../model/check.js'
import { contextOf, join, type ObserveOptions } from '../observe/cluster-facts.js'
import { openConnections } from '../observe/connections.js'
import {
  lookAt,
  ofFeatureParts,
  type Part,
  type PartContext,
  type Sight,
} from '../observe/parts.js'
import type { Check } from './claim.js'
import { listRequiredChecks } from './claims.js'

export interface WaitOptions {
  /** Give up after this long. */
  deadlineMs: number
  /**
   * If set, `deadlineMs` counts from the last progress, and this limits the whole wait. Progress is
   * a result that the wait has not seen yet.
   */
  longestMs?: number
  /** Called for each new result, and for new evidence of a check that does not hold yet. */
  onChange?: (result: CheckResult) => void
  /** Base interval between checks; default 200. Facts that cost more are collected less often. */
  everyMs?: number
  /** Whether a result ends the wait for its check. Default: its verdict is True. */
  accepts?: (result: CheckResult) => boolean
}

export interface WaitResult {
  ok: boolean
  results: CheckResult[]
  ms: number
}

/** Interval of each part, in base intervals. Parts that use SSH start a process on both ends. */
const spacing: Readonly<Record<Part, number>> = {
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
  startup: 10,
  writes: 10,
  extensions: 10,
  addons: 10,
  permissions: 10,
  objects: 10,
  web: 2,
  entries: 10,
  balancers: 2,
  machines: 5,
  ...ofFeatureParts('spacing'),
}

/** All checks must have held within this time before the last one did. */
const freshMs = 1500

const defaults: Required<Omit<WaitOptions, 'deadlineMs'>> = {
  longestMs: 0,
  everyMs: 200,
  onChange: () => {},
  accepts: ({ verdict }) => verdict === 'True',
}

/** The state of one wait. Each part is collected at most once at a time. */
class Waiting {
  readonly #results = new Map<string, CheckResult>()
  readonly #heldAtMs = new Map<string, number>()
  readonly #sights = new Map<Part, Sight>()
  readonly #nextAtMs = new Map<Part, number>()
  readonly #running = new Set<Part>()
  readonly #seen = new Set<string>()
  #progressAtMs = 0
  #wake: () => void = () => {}
  #failure: unknown

  constructor(
    private readonly claims: readonly Check[],
    private readonly look: (part: Part) => Promise<Sight>,
    private readonly ctx: PartContext,
    private readonly options: Required<WaitOptions>,
  ) {}

  get results(): CheckResult[] {
    return this.claims.flatMap((check) => this.#results.get(check.id) ?? [])
  }

  #holds(id: string): boolean {
    const result = this.#results.get(id)
    return result ? this.options.accepts(result) : !this.claims.some((check) => check.id === id)
  }

  #pending(): Check[] {
    return this.claims.filter((check) => !this.#holds(check.id))
  }

  /** A check that held early may be false again by now. All checks must hold at the same time. */
  #stale(allHeldMs: number): Check[] {
    return this.claims.filter(
      (check) => !check.steady && (this.#heldAtMs.get(check.id) ?? 0) < allHeldMs - freshMs,
    )
  }

  async run(): Promise<boolean> {
    const { deadlineMs, longestMs } = this.options
    const startedMs = performance.now()
    let allHeldMs: number | undefined

    for (;;) {
      const nowMs = performance.now()
      if (this.#failure !== undefined) throw this.#failure
      if (this.ctx.signal?.aborted) throw this.ctx.signal.reason

      const pending = this.#pending()
      if (pending.length > 0) allHeldMs = undefined
      else allHeldMs ??= nowMs

      const desired =
        allHeldMs === undefined
          ? pending.filter((one) => one.after.every((id) => this.#holds(id)))
          : this.#stale(allHeldMs)
      if (pending.length === 0 && desired.length === 0) return true

      const endMs = Math.max(
        startedMs + deadlineMs,
        Math.min(this.#progressAtMs + deadlineMs, startedMs + longestMs),
      )
      if (nowMs >= endMs) return false

      const waitMs = this.#start(
        new Set(desired.flatMap((one) => [...one.needs, ...one.uses])),
        nowMs,
      )
      await this.#sleep(Math.min(waitMs, endMs - nowMs))
    }
  }

  /** Starts the parts that are due. Returns the time until the next one is due. */
  #start(parts: ReadonlySet<Part>, nowMs: number): number {
    let nextMs = this.options.everyMs
    for (const part of parts) {
      if (this.#running.has(part)) continue
      const inMs = (this.#nextAtMs.get(part) ?? 0) - nowMs
      if (inMs > 0) nextMs = Math.min(nextMs, inMs)
      else this.#lookAt(part)
    }

    return Math.max(5, nextMs)
  }

  #lookAt(part: Part): void {
    this.#running.add(part)
    const startedMs = performance.now()
    this.look(part)
      .then((sight) => {
        this.#sights.set(part, sight)
        this.#judge(part)
      })
      .catch((error: unknown) => {
        this.#failure = error
      })
      .finally(() => {
        const endedMs = performance.now()
        this.#running.delete(part)

        // Collecting takes longer on a busy computer. The pause grows with it, so that checks do
        // not add to the load.
        this.#nextAtMs.set(
          part,
          Math.max(
            startedMs + spacing[part] * this.options.everyMs,
            endedMs + (endedMs - startedMs) / 2,
          ),
        )

        this.#wake()
      })
  }

  /** Evaluates the checks that need this part, once all parts that they need are available. */
  #judge(part: Part): void {
    const seenAtMs = performance.now()
    for (const check of this.claims) {
      const isNeeded = check.needs.includes(part)
      if (!isNeeded && !check.uses.includes(part)) continue

      const sights = check.needs.map((need) => this.#sights.get(need))
      if (sights.some((sight) => sight === undefined)) continue

      const { observed, live } = join(
        this.ctx.cluster,
        [...sights, ...check.uses.map((used) => this.#sights.get(used))].flatMap(
          (one) => one ?? [],
        ),
      )

      const result = check.evaluate(this.ctx.cluster, observed, live)
      const before = this.#results.get(check.id)
      this.#results.set(check.id, result)
      if (!this.options.accepts(result)) this.#heldAtMs.delete(check.id)
      else if (isNeeded) this.#heldAtMs.set(check.id, seenAtMs)

      const changed =
        before?.verdict !== result.verdict ||
        (result.verdict !== 'True' && before.evidence !== result.evidence)
      if (changed) this.options.onChange(result)
      this.#noteProgress(result, seenAtMs)
    }
  }

  /** A program that fails again and again repeats its results. Only their durations differ. */
  #noteProgress({ id, verdict, evidence }: CheckResult, atMs: number): void {
    const state =
      verdict === 'True' ? id : `${id} ${evidence.replace(/[\d.,]+ ?(ms|s|min)\b/g, '')}`
    if (!this.#seen.has(state)) this.#progressAtMs = atMs
    this.#seen.add(state)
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
 * Waits until all checks pass at the same time, or until the deadline. Collects only the parts that
 * open checks need, each with its own interval, so a slow part does not delay the others. Throws
 * only the reason of the caller's signal.
 */
export const waitForChecks = async (
  ctx: ObserveOptions & { only?: readonly string[] },
  options: WaitOptions,
): Promise<WaitResult> => {
  const startedMs = performance.now()
  const checks = listRequiredChecks(ctx.cluster).filter(
    (check) =>
      !ctx.only ||
      ctx.only.some((prefix) => check.id === prefix || check.id.startsWith(`${prefix}/`)),
  )

  const connections = ctx.connections ?? openConnections(ctx)
  const over = new AbortController()
  const signal = ctx.signal ? AbortSignal.any([ctx.signal, over.signal]) : over.signal

  try {
    const part = contextOf({ deadlineMs: 1500, ...ctx, signal }, connections)
    const waiting = new Waiting(checks, (one) => lookAt(one, part), part, {
      ...defaults,
      ...options,
    })
    const ok = await waiting.run()

    // Checks that were never evaluated, because they wait for another one, are reported as not
    // checked.
    const evaluated = new Map(waiting.results.map((result) => [result.id, result]))
    const results = checks.map(
      (check) =>
        evaluated.get(check.id) ??
        check.evaluate(
          ctx.cluster,
          { ...join(ctx.cluster, []).observed, unseen: notReached(check) },
          {},
        ),
    )

    return { ok, results, ms: performance.now() - startedMs }
  } finally {
    // Ends requests that still run.
    over.abort(new Error('waiting is over'))
    if (!ctx.connections) connections.close()
  }
}

const notReached = (check: Check): Record<string, string> => {
  const reason =
    check.after.length > 0
      ? `not checked before ${check.after.join(' and ')} passes`
      : 'not checked in time'

  return Object.fromEntries(check.needs.map((part) => [part, reason]))
}
