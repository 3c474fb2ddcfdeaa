/** A task that runs periodically. `run` never throws. */
export interface Job {
  /** The pause between two runs while nothing changes. Called after each run. */
  everyMs(): number
  run(): Promise<void>
}

export interface Schedule {
  /** Reports a change in the cluster. Jobs then run sooner, as other facts may have changed too. */
  notifyChange(): void
}

/**
 * Even in a cluster that changes all the time, a job runs at most ten times as often as at rest.
 */
export const getMinPauseMs = (everyMs: number): number => Math.max(1000, everyMs / 10)

/**
 * Runs each job at once and then repeatedly, until the signal aborts. A slow job delays no other
 * one, and never runs twice at the same time. After a change, every job runs as soon as it may, and
 * then its pauses double until they are as long as at rest.
 */
export const startSchedule = (jobs: readonly Job[], signal: AbortSignal): Schedule => {
  let lastChangeMs = Number.NEGATIVE_INFINITY
  const idleJobs = new Map<Job, { startedMs: number; endedMs: number; timer?: NodeJS.Timeout }>()

  const scheduleNextRun = (job: Job): void => {
    const lastRun = idleJobs.get(job)
    if (!lastRun || signal.aborted) return

    const everyMs = job.everyMs()
    const sinceChangeMs = lastRun.startedMs - lastChangeMs
    const pauseMs = Math.min(everyMs, Math.max(getMinPauseMs(everyMs), sinceChangeMs))
    const delayMs = Math.max(0, lastRun.endedMs + pauseMs - performance.now())

    clearTimeout(lastRun.timer)
    lastRun.timer = setTimeout(run, delayMs, job)
  }

  const run = async (job: Job): Promise<void> => {
    idleJobs.delete(job)
    const startedMs = performance.now()
    await job.run()
    idleJobs.set(job, { startedMs, endedMs: performance.now() })
    scheduleNextRun(job)
  }

  signal.addEventListener('abort', () => {
    for (const { timer } of idleJobs.values()) clearTimeout(timer)
  })

  if (!signal.aborted) {
    for (const job of jobs) void run(job)
  }

  return {
    notifyChange: () => {
      lastChangeMs = performance.now()
      for (const job of jobs) scheduleNextRun(job)
    },
  }
}
