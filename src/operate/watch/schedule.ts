/** Something that is looked at again and again. `run` never throws. */
export interface Job {
  /** The pause between two runs while nothing changes. Asked after each run. */
  everyMs(): number
  run(): Promise<void>
}

export interface Schedule {
  /** Tells that something has changed in the cluster, so other facts may have changed, too. */
  stir(): void
}

/**
 * Even in a cluster that changes all the time, a job runs at most ten times as often as at rest.
 */
const leastMs = (everyMs: number): number => Math.max(1000, everyMs / 10)

/**
 * Runs each job at once and then repeatedly, until the signal aborts. A slow job delays no other
 * one, and never runs twice at the same time. After a change, every job runs as soon as it may, and
 * then its pauses double until they are as long as at rest.
 */
export const startSchedule = (jobs: readonly Job[], signal: AbortSignal): Schedule => {
  let stirredMs = Number.NEGATIVE_INFINITY
  const waiting = new Map<Job, { beganMs: number; endedMs: number; timer?: NodeJS.Timeout }>()

  const arm = (job: Job): void => {
    const last = waiting.get(job)
    if (!last || signal.aborted) return

    const everyMs = job.everyMs()
    const pauseMs = Math.min(everyMs, Math.max(leastMs(everyMs), last.beganMs - stirredMs))
    clearTimeout(last.timer)
    last.timer = setTimeout(run, Math.max(0, last.endedMs + pauseMs - performance.now()), job)
  }

  const run = async (job: Job): Promise<void> => {
    waiting.delete(job)
    const beganMs = performance.now()
    await job.run()
    waiting.set(job, { beganMs, endedMs: performance.now() })
    arm(job)
  }

  signal.addEventListener('abort', () => {
    for (const { timer } of waiting.values()) clearTimeout(timer)
  })
  if (!signal.aborted) for (const job of jobs) void run(job)

  return {
    stir: () => {
      stirredMs = performance.now()
      for (const job of jobs) arm(job)
    },
  }
}
