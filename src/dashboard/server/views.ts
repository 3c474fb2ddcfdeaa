// Assembles the `View` that the dashboard sends to browsers: the cluster's current state, the
// progress of the latest quorate command (from its journal), and the list of drill reports.

import { resolve } from 'node:path'
import { monotonicMs, pause } from '../../base/clock.js'
import { describeError } from '../../base/describe-error.js'
import { isProcessLockHeld } from '../../machine/process-lock.js'
import type { Activity, ReportLink, View } from '../../model/view.js'
import type { Watcher } from '../../operate/watch/watch.js'
import { type ActivityState, reduceActivity, toActivity } from './activity.js'
import { createJournalReader } from './journal-reader.js'
import { createReportLister } from './reports.js'

export interface ViewSource {
  current(): Omit<View, 'at'>
  /** Calls `listener` whenever the view changes. Returns a function that unsubscribes. */
  listen(listener: () => void): () => void
}

/** Paths at which other local quorate processes record their runs on the cluster. */
export interface RunFiles {
  journal: string
  lock: string
  drills: string
}

const journalIntervalMs = 500
const reportsIntervalMs = 30_000

/**
 * Combines a watcher's snapshots with the journal and the drill reports, until the signal aborts.
 * Read errors are added to the snapshot's `troubles`.
 */
export const followViews = async (
  watcher: Pick<Watcher, 'current' | 'listen'>,
  files: RunFiles,
  signal: AbortSignal,
): Promise<ViewSource> => {
  const listeners = new Set<() => void>()
  let runState: ActivityState | undefined
  let activity: Activity | undefined
  let listing: { reports: ReportLink[]; troubles: string[] } = { reports: [], troubles: [] }
  let listedAtMs = Number.NEGATIVE_INFINITY
  let readError: string | undefined
  const readJournal = createJournalReader(files.journal, (event) => {
    runState = reduceActivity(runState, event)
  })

  const listReports = createReportLister(files.drills)

  /** Returns whether something has changed. */
  const poll = async (): Promise<boolean> => {
    const previousActivity = activity
    if ((await readJournal()) || activity?.state === 'running') {
      // An unfinished run that no longer holds the cluster lock was killed.
      const runId = runState?.run
      const isLocked =
        runState?.state === 'running' && (await isProcessLockHeld(resolve(files.lock)))

      // The run may have ended, and another may have started, while the lock was tested. Read the
      // journal again, so that neither is reported as killed.
      const hasNewRunStarted = !isLocked && (await readJournal()) && runState?.run !== runId
      activity = runState && toActivity(runState, isLocked || hasNewRunStarted)
    }

    // List the reports again only when a run starts or ends, or when the interval has passed.
    const isSameRunState =
      activity?.state === previousActivity?.state && activity?.run === previousActivity?.run
    if (isSameRunState && monotonicMs() < listedAtMs + reportsIntervalMs) {
      return JSON.stringify(activity) !== JSON.stringify(previousActivity)
    }

    listedAtMs = monotonicMs()
    listing = await listReports()
    return true
  }

  const pollAndNotify = async (): Promise<void> => {
    const previousError = readError
    const changed = await poll().then(
      (result) => {
        readError = undefined
        return result
      },
      (error: unknown) => {
        readError = `the journal or the reports cannot be read: ${describeError(error)}`
        listedAtMs = Number.NEGATIVE_INFINITY
      },
    )

    if (changed || readError !== previousError) {
      for (const listener of listeners) listener()
    }
  }

  const pollUntilAborted = async (): Promise<void> => {
    await pause(journalIntervalMs, signal)
    while (!signal.aborted) {
      await pollAndNotify()
      await pause(journalIntervalMs, signal)
    }
  }

  await pollAndNotify()
  void pollUntilAborted()

  return {
    current: () => {
      const snapshot = watcher.current()
      const troubles = [
        ...snapshot.troubles,
        ...listing.troubles,
        ...(readError ? [readError] : []),
      ]
      return {
        snapshot: { ...snapshot, troubles },
        reports: listing.reports,
        ...(activity ? { activity } : {}),
      }
    },
    listen: (listener) => {
      listeners.add(listener)
      const unsubscribe = watcher.listen(listener)
      return () => {
        listeners.delete(listener)
        unsubscribe()
      }
    },
  }
}
