import { describeError } from '../base/reason.js'
import type { Emit } from '../model/event.js'
import type { Lane, PlannedStep } from '../model/plan.js'
import { type Problem, ProblemError, problem } from '../model/problem.js'
import type { Step, StepStatus } from '../steps/step.js'
import { ownDiskProblem } from './own-disk.js'

export interface StepResult {
  step: string
  outcome: 'done' | 'changed' | 'failed' | 'blocked' | 'not-run'
  ms: number
  /** Why the step was necessary. */
  reason?: string
  problem?: Problem
  /** Further problems, if the step failed with several at once. */
  more?: Problem[]
}

export interface RunOutcome {
  results: StepResult[]
  /** Number of steps that changed something. */
  changed: number
  /** True if every step is done. */
  ok: boolean
  interrupted: boolean
}

export interface RunOptions {
  emit: Emit
  /** Aborted = start no further steps and finish the running ones (the next safe point). */
  signal?: AbortSignal
  nowMs: () => number
  /**
   * Maximum number of steps that run at the same time. Default 64, because the work is on the
   * machines and not on this computer.
   */
  limit?: number
}

/** Splits several problems that were thrown together. The first is the step's own. */
const partsOf = (error: unknown): unknown[] =>
  error instanceof AggregateError && error.errors.length > 0
    ? error.errors.flatMap(partsOf)
    : [error]

/**
 * Returns the problem of an error. Unexpected errors become unexpected-step-error with their text.
 */
export const asProblem = (error: unknown, machine?: string): Problem => {
  if (error instanceof ProblemError) {
    return machine && !error.problem.machine ? { ...error.problem, machine } : error.problem
  }

  return (
    ownDiskProblem(error) ??
    problem('unexpected-step-error', { reason: describeError(error) }, machine ? { machine } : {})
  )
}

/**
 * Runs each step when its dependencies are done: in parallel, but one at a time within a lane. A
 * failed step blocks only its dependents, and all causes are reported. Does not throw for a failed
 * step: see the outcome.
 */
export const runSteps = async (
  steps: readonly Step[],
  options: RunOptions,
): Promise<RunOutcome> => {
  const { emit, nowMs } = options
  const limit = options.limit ?? 64
  const results = new Map<string, StepResult>()

  const finished = (id: string): boolean => {
    const outcome = results.get(id)?.outcome
    return outcome === 'done' || outcome === 'changed'
  }

  const busyLanes = new Set<Lane>()
  const pending = new Set(steps)
  const running = new Set<Promise<void>>()

  const runOne = async (step: Step): Promise<void> => {
    const startedMs = nowMs()
    const where = step.machine === undefined ? {} : { machine: step.machine }
    const label = { step: step.id, title: step.title, ...where }

    const fail = (
      reason: Problem,
      outcome: 'failed' | 'blocked',
      detail?: string,
      more: Problem[] = [],
    ): void => {
      const ms = nowMs() - startedMs
      results.set(step.id, {
        step: step.id,
        outcome,
        ms,
        problem: reason,
        ...(more.length > 0 ? { more } : {}),
      })

      emit({ type: 'step.failed', ...label, ms, problem: reason, ...(detail ? { detail } : {}) })
    }

    try {
      const seen = await step.observe()
      if (seen.state === 'blocked') return fail(seen.problem, 'blocked')
      if (seen.state === 'done') {
        const ms = nowMs() - startedMs
        results.set(step.id, { step: step.id, outcome: 'done', ms })
        return emit({ type: 'step.done', ...label, ms, changed: false })
      }

      options.signal?.throwIfAborted()
      emit({ type: 'step.started', ...label, reason: seen.reason })
      await step.run()

      const ms = nowMs() - startedMs
      const changed = !step.awaits
      results.set(step.id, {
        step: step.id,
        outcome: changed ? 'changed' : 'done',
        ms,
        reason: seen.reason,
      })

      emit({ type: 'step.done', ...label, ms, changed })
    } catch (error) {
      // A step that ended because of the user's abort has not failed.
      if (options.signal?.aborted) {
        return void results.set(step.id, {
          step: step.id,
          outcome: 'not-run',
          ms: nowMs() - startedMs,
        })
      }

      const [first = asProblem(error, step.machine), ...more] = partsOf(error).map((part) =>
        asProblem(part, step.machine),
      )
      fail(first, 'failed', error instanceof Error ? causeChain(error) : undefined, more)
    }
  }

  const startable = (): Step | undefined => {
    if (options.signal?.aborted || running.size >= limit) return undefined

    for (const step of pending) {
      if (step.lane !== 'any' && busyLanes.has(step.lane)) continue
      if (step.needs.every(finished)) return step
    }

    return undefined
  }

  for (;;) {
    for (let step = startable(); step; step = startable()) {
      const current = step
      pending.delete(current)
      if (current.lane !== 'any') busyLanes.add(current.lane)

      const work: Promise<void> = runOne(current).finally(() => {
        running.delete(work)
        if (current.lane !== 'any') busyLanes.delete(current.lane)
      })
      running.add(work)
    }

    if (running.size === 0) break

    await Promise.race(running)
  }

  for (const step of pending) results.set(step.id, { step: step.id, outcome: 'not-run', ms: 0 })
  const all = steps.map((step) => results.get(step.id) as StepResult)
  return {
    results: all,
    changed: all.filter((r) => r.outcome === 'changed').length,
    ok: all.every((r) => r.outcome === 'done' || r.outcome === 'changed'),
    interrupted: options.signal?.aborted === true && all.some((r) => r.outcome === 'not-run'),
  }
}

const causeChain = (error: Error): string => {
  const parts: string[] = []
  for (let at: unknown = error.cause; at instanceof Error && parts.length < 5; at = at.cause) {
    parts.push(at.message)
  }
  return parts.join(': ')
}

export const plannedStep = (
  step: Omit<Step, 'awaits' | 'observe' | 'run'>,
  seen: StepStatus,
): PlannedStep => ({
  id: step.id,
  stage: step.stage,
  title: step.title,
  ...(step.machine === undefined ? {} : { machine: step.machine }),
  needs: [...step.needs],
  lane: step.lane,
  risk: step.risk,
  state: seen.state,
  ...(seen.state === 'todo' ? { reason: seen.reason } : {}),
  ...(seen.state === 'todo' && seen.interrupts?.length
    ? { interrupts: [...new Set(seen.interrupts)] }
    : {}),
  ...(seen.state === 'blocked' ? { problem: seen.problem } : {}),
  ...(seen.differences?.length ? { differences: seen.differences } : {}),
  ...(seen.edits?.length ? { edits: seen.edits } : {}),
  ...(seen.losses?.length ? { losses: seen.losses } : {}),
})

/**
 * The plan that `plan` prints and `apply` follows: the result of each step's check, without running
 * any.
 */
export const planSteps = (steps: readonly Step[]): Promise<PlannedStep[]> =>
  Promise.all(
    steps.map((step) =>
      step.observe().then(
        (seen) => plannedStep(step, seen),
        (error): PlannedStep => ({
          ...plannedStep(step, { state: 'blocked', problem: asProblem(error, step.machine) }),
          unobserved: true,
        }),
      ),
    ),
  )
