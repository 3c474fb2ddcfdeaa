// Decides when a wait gives up on a component that runs with an edited file, but does not do its
// job. The edit may be harmless, so a component that is only slow to start must never end a wait.

import { type Clock, realClock } from '../../base/clock.js'
import type { ComponentFacts } from '../../observe/components/facts.js'
import type { StepContext } from '../context.js'
import type { ComponentCause } from './causes.js'
import { type FailedCheck, findSuspectedFiles } from './suspects.js'

/** For a proxy that fails its own health check. */
const evidentMs = 5000
/** Longer than an election of a leader or of the holder of the virtual IP. */
const confirmationMs = 30_000
/** An API server gives up on etcd after 20 s. */
const lastRunMs = 25_000
/** etcd and the API server load data before they serve. */
const dataStartupSeconds = 90

const hasHadItsTime = (
  { name, process, exits: [exit] }: ComponentFacts,
  suspectedMs: number,
  commandMs: number,
): boolean => {
  const hasFailedAgain = exit?.isFatal && exit.ageSeconds * 1000 + lastRunMs < suspectedMs
  if (hasFailedAgain) return true
  if (!process) return false

  // What the command itself has started gets the whole time of the wait.
  const loadsData = name === 'etcd' || name === 'kube-apiserver'
  const isStarting = loadsData && process.ageSeconds < dataStartupSeconds
  return process.ageSeconds * 1000 > commandMs && !isStarting
}

/**
 * Creates the tracker for one wait. It takes all suspects of each poll, and returns those that have
 * finally failed. `clock` counts from the start of the command.
 */
export const trackSuspects = (
  clock: Pick<Clock, 'nowMs'> = realClock,
): ((suspects: readonly ComponentCause[]) => ComponentCause[]) => {
  const getKey = ({ machine, finding }: ComponentCause): string => `${machine} ${finding}`
  let sightings = new Map<string, number>()

  return (suspects) => {
    const nowMs = clock.nowMs()
    sightings = new Map(suspects.map(getKey).map((key) => [key, sightings.get(key) ?? nowMs]))

    return suspects.filter((suspect) => {
      const suspectedMs = nowMs - (sightings.get(getKey(suspect)) ?? nowMs)
      if (suspect.component.isUnresponsive) return suspectedMs >= evidentMs

      return suspectedMs >= confirmationMs && hasHadItsTime(suspect.component, suspectedMs, nowMs)
    })
  }
}

/** Before the first search, and after one without suspects, because it reads logs and files. */
const searchPauseMs = 10_000

/**
 * Returns a function that searches for the files behind `checks`, and lists all suspects once one
 * of them has finally failed. `failedIds` are all checks that fail.
 */
export const watchSuspects = (
  ctx: StepContext,
): ((
  checks: readonly FailedCheck[],
  failedIds: readonly string[],
) => Promise<ComponentCause[]>) => {
  const selectFinal = trackSuspects()
  let nextSearchMs = realClock.nowMs() + searchPauseMs

  return async (checks, failedIds) => {
    if (realClock.nowMs() < nextSearchMs) return []

    const suspectsByCheck = await Promise.all(
      checks.map((check) => findSuspectedFiles(ctx, check, failedIds)),
    )
    const allSuspects = suspectsByCheck.flat()
    if (allSuspects.length === 0) nextSearchMs = realClock.nowMs() + searchPauseMs

    const failed = selectFinal(allSuspects)
    return suspectsByCheck.find((suspects) => suspects.some((one) => failed.includes(one))) ?? []
  }
}
