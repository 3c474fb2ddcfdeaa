import { setTimeout } from 'node:timers/promises'
import { pause } from '../base/clock.js'
import type { CheckResult } from '../model/check.js'
import type { Observed } from '../model/observed.js'
import { lookAtParts, type ObserveOptions } from '../observe/cluster-facts.js'
import type { Part } from '../observe/parts.js'
import type { Check } from './claim.js'
import { listChecks, listRequiredChecks } from './claims.js'
import { electionLeftMs } from './leases.js'

/** The hash request also returns the status, so one of the two requests is sufficient. */
export const partsFor = (desired: readonly Check[]): Part[] => {
  const needed = new Set(desired.flatMap((one) => [...one.needs, ...one.uses]))
  if (needed.has('etcd-hash')) needed.delete('etcd')
  return [...needed]
}

export interface ExamineOptions extends ObserveOptions {
  /** Selects checks whose id starts with one of these. */
  only?: readonly string[]
  /** Default true. False = only checks that must hold before a cluster counts as up. */
  withAdvice?: boolean
}

export interface Examined {
  observed: Observed
  results: CheckResult[]
}

/**
 * Collects the facts once and evaluates every check that applies to this cluster. Unreachable
 * components do not throw; only the reason of the caller's signal is thrown.
 */
export const examineCluster = async (ctx: ExamineOptions): Promise<Examined> => {
  const desired = (ctx.withAdvice === false ? listRequiredChecks : listChecks)(ctx.cluster).filter(
    (one) =>
      !ctx.only || ctx.only.some((prefix) => one.id === prefix || one.id.startsWith(`${prefix}/`)),
  )
  const parts = partsFor(desired)

  // Leases need the clocks of the machines, and an unknown holder of the virtual IP is searched on
  // all machines.
  const { observed, live } = await lookAtParts(
    ctx,
    desired.length > 0 ? [...new Set<Part>(['machines', ...parts])] : [],
  )

  return { observed, results: desired.map((one) => one.evaluate(ctx.cluster, observed, live)) }
}

/** Returns only the results of `examineCluster`. */
export const checkCluster = async (ctx: ExamineOptions): Promise<CheckResult[]> =>
  (await examineCluster(ctx)).results

/**
 * Pause between the checks of `confirmCluster`: longer than a garbage collection or the start of
 * many pods.
 */
const pauseMs = 1000
const mostLooks = 4

const openOf = (results: readonly CheckResult[]): CheckResult[] =>
  results.filter(({ verdict }) => verdict !== 'True')

/** Checks the checks that do not hold again, and keeps the other results. */
const checkOpenAgain = async (
  ctx: ExamineOptions,
  results: readonly CheckResult[],
): Promise<CheckResult[]> => {
  const again = await checkCluster({ ...ctx, only: openOf(results).map(({ id }) => id) })
  return results.map((result) => again.find(({ id }) => id === result.id) ?? result)
}

/** What fails, without ages and durations. */
const pictureOf = (results: readonly CheckResult[]): string =>
  openOf(results)
    .map(({ id, evidence }) => `${id} ${evidence.replace(/(?<![\w.-])\d+(\.\d+)?(?![\d.])/g, '')}`)
    .join('\n')

/**
 * Like `checkCluster`, but checks the checks that do not hold again, one second later and with the
 * same deadline, until the same things fail twice in a row. The last result counts. A real failure
 * looks the same each time. On busy machines, other responses are late each time, also because of
 * the load of the first check. It also waits for an election that can still be in progress. Throws
 * only the reason of the caller's signal.
 */
export const confirmCluster = async (ctx: ExamineOptions): Promise<CheckResult[]> => {
  let { results, observed } = await examineCluster(ctx)
  const electedAtMs = performance.now() + electionLeftMs(observed)
  const awaitsLeader = (): boolean =>
    performance.now() < electedAtMs && openOf(results).some(({ id }) => id.startsWith('leases/'))

  let before = ''
  for (
    let looks = 1;
    awaitsLeader() ||
    (looks < mostLooks && openOf(results).length > 0 && pictureOf(results) !== before);
    looks++
  ) {
    before = pictureOf(results)
    await setTimeout(pauseMs, undefined, ctx.signal ? { signal: ctx.signal } : {}).catch(
      (error: unknown) => {
        throw ctx.signal?.reason ?? error
      },
    )

    results = await checkOpenAgain(ctx, results)
  }

  return results
}

const calmMs = { pause: 5000, most: 60_000 }

/**
 * Like `checkCluster`, for a cluster whose programs have just restarted, so that its machines may
 * be too busy to respond in time. Checks the open checks again until the same ones stay open while
 * all machines respond, for at most a minute.
 */
export const checkWhenCalm = async (ctx: ExamineOptions): Promise<CheckResult[]> => {
  let results = await checkCluster(ctx)
  for (
    let waitedMs = 0;
    openOf(results).length > 0 && waitedMs < calmMs.most;
    waitedMs += calmMs.pause
  ) {
    const open = openOf(results).map(({ id }) => id)
    await pause(calmMs.pause, ctx.signal)
    results = await checkOpenAgain(ctx, results)
    if (openOf(results).length === open.length && !open.includes('machines/reachable')) break
  }

  return results
}
