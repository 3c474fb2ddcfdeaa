import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { startSchedule } from '../../../src/operate/watch/schedule.js'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

/** A job that records the second of each start. */
const createJob = (everyS: number, durationS = 0) => {
  const [starts, zeroMs] = [[] as number[], performance.now()]

  const run = async (): Promise<void> => {
    starts.push((performance.now() - zeroMs) / 1000)
    if (durationS > 0) await new Promise((resolve) => setTimeout(resolve, durationS * 1000))
  }

  return { starts, everyMs: () => everyS * 1000, run }
}

const advanceSeconds = (seconds: number) => vi.advanceTimersByTimeAsync(seconds * 1000)
const neverAborted = new AbortController().signal

it('runs each job at once and then at its own pace, and a slow one delays no other', async () => {
  const [quickJob, slowJob] = [createJob(5), createJob(5, 12)]
  startSchedule([slowJob, quickJob], neverAborted)
  await advanceSeconds(20)

  expect(quickJob.starts).toEqual([0, 5, 10, 15, 20])
  expect(slowJob.starts).toEqual([0, 17])
})

it('polls at once after a change, and then doubles the interval', async () => {
  const job = createJob(60)
  const schedule = startSchedule([job], neverAborted)
  await advanceSeconds(30)
  schedule.notifyChange()
  await advanceSeconds(220)

  expect(job.starts).toEqual([0, 30, 36, 42, 54, 78, 126, 186, 246])
})

it('repeats a poll that was under way during a change', async () => {
  const job = createJob(60, 2)
  const schedule = startSchedule([job], neverAborted)
  await advanceSeconds(1)
  schedule.notifyChange()
  await advanceSeconds(8)

  expect(job.starts).toEqual([0, 8])
})

it('runs a job at most ten times as often in a cluster that changes all the time', async () => {
  const job = createJob(600)
  const schedule = startSchedule([job], neverAborted)
  for (let second = 0; second < 200; second++) {
    schedule.notifyChange()
    await advanceSeconds(1)
  }

  expect(job.starts).toEqual([0, 60, 120, 180])
})

it('leaves no timer after it is stopped, even if a job was running', async () => {
  const [stop, jobs] = [new AbortController(), [createJob(5), createJob(5, 3)]]
  const schedule = startSchedule(jobs, stop.signal)
  await advanceSeconds(1)
  stop.abort()
  schedule.notifyChange()
  await advanceSeconds(3)

  expect(vi.getTimerCount()).toBe(0)
  expect(jobs.map(({ starts }) => starts)).toEqual([[0], [0]])
})
