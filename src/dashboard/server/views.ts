import { resolve } from 'node:path'
import { monotonicMs, pause } from '../../base/clock.js'
import { describeError } from '../../base/reason.js'
import { isProcessLockHeld } from '../../machine/process-lock.js'
import type { Activity, ReportLink, View } from '../../model/view.js'
import type { Watcher } from '../../operate/watch/watch.js'
import { activityOf, type Reduced, reduceActivity } from './activity.js'
import { journalReader } from './journal-reader.js'
import { reportLister } from './reports.js'

export interface ViewSource {
  current(): Omit<View, 'at'>
  /** Calls the function when the view has changed. Returns the function that ends it. */
  listen(listener: () => void): () => void
}

/** What other quorate processes on this computer write about the cluster. */
export interface RunFiles {
  journal: string
  lock: string
  drills: string
}

const journalEveryMs = 500
const reportsEveryMs = 30_000

/**
 * Joins the snapshots of a watcher with the journal and the reports, until the signal aborts. A
 * file that cannot be read becomes a trouble.
 */
export const followViews = async (
  watcher: Pick<Watcher, 'current' | 'listen'>,
  files: RunFiles,
  signal: AbortSignal,
): Promise<ViewSource> => {
  const listeners = new Set<() => void>()
  let reduced: Reduced | undefined
  let activity: Activity | undefined
  let listed: { reports: ReportLink[]; troubles: string[] } = { reports: [], troubles: [] }
  let listedMs = Number.NEGATIVE_INFINITY
  let trouble: string | undefined
  const readJournal = journalReader(files.journal, (event) => {
    reduced = reduceActivity(reduced, event)
  })

  const listReports = reportLister(files.drills)

  /** Returns whether something has changed. */
  const look = async (): Promise<boolean> => {
    const before = activity
    if ((await readJournal()) || activity?.state === 'running') {
      const run = reduced?.run
      const isLocked =
        reduced?.state === 'running' && (await isProcessLockHeld(resolve(files.lock)))

      // The run may have ended, and another may have started, while the lock was tested.
      const isNewer = !isLocked && (await readJournal()) && reduced?.run !== run
      activity = reduced && activityOf(reduced, isLocked || isNewer)
    }

    if (
      activity?.state === before?.state &&
      activity?.run === before?.run &&
      monotonicMs() < listedMs + reportsEveryMs
    ) {
      return JSON.stringify(activity) !== JSON.stringify(before)
    }

    listedMs = monotonicMs()
    listed = await listReports()
    return true
  }

  const round = async (): Promise<void> => {
    const before = trouble
    const changed = await look().then(
      (result) => {
        trouble = undefined
        return result
      },
      (error: unknown) => {
        trouble = `the journal or the reports cannot be read: ${describeError(error)}`
        listedMs = Number.NEGATIVE_INFINITY
      },
    )

    if (changed || trouble !== before) for (const listener of listeners) listener()
  }

  const repeat = async (): Promise<void> => {
    for (
      await pause(journalEveryMs, signal);
      !signal.aborted;
      await pause(journalEveryMs, signal)
    ) {
      await round()
    }
  }

  await round()
  void repeat()

  return {
    current: () => {
      const snapshot = watcher.current()
      const troubles = [...snapshot.troubles, ...listed.troubles, ...(trouble ? [trouble] : [])]
      return {
        snapshot: { ...snapshot, troubles },
        reports: listed.reports,
        ...(activity ? { activity } : {}),
      }
    },
    listen: (listener) => {
      listeners.add(listener)
      const stop = watcher.listen(listener)
      return () => {
        listeners.delete(listener)
        stop()
      }
    },
  }
}
