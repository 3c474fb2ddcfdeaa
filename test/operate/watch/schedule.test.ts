import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { startSchedule } from '../../../src/operate/watch/schedule.js'

beforeEach(() => void vi.useFakeTimers())
afterEach(() => void vi.useRealTimers())

/** A job that notes the second of each start. */
const noting = (everyS: number, takesS = 0) => {
  const [starts, zeroMs] = [[] as number[], performance.now()]

  const run = async (): Promise<void> => {
    starts.push((performance.now() - zeroMs) / 1000)
    if (takesS > 0) await new Promise((resolve) => setTimeout(resolve, takesS * 1000))
  }

  return { starts, everyMs: () => everyS * 1000, run }
}

const pass = (seconds: number) => vi.advanceTimersByTimeAsync(seconds * 1000)
const never = new AbortController().signal

it('runs each job at once and then at its own pace, and a slow one delays no other', async () => {
  const [quick, slow] = [noting(5), noting(5, 12)]
  startSchedule([slow, quick], never)
  await pass(20)
  expect(quick.starts).toEqual([0, 5, 10, 15, 20])
  expect(slow.starts).toEqual([0, 17])
})

it('looks at once after a change, and then doubles the pauses', async () => {
  const job = noting(60)
  const schedule = startSchedule([job], never)
  await pass(30)
  schedule.notifyChange()
  await pass(220)

  expect(job.starts).toEqual([0, 30, 36, 42, 54, 78, 126, 186, 246])
})

it('repeats a look that was under way during a change', async () => {
  const job = noting(60, 2)
  const schedule = startSchedule([job], never)
  await pass(1)
  schedule.notifyChange()
  await pass(8)

  expect(job.starts).toEqual([0, 8])
})

it('runs a job at most ten times as often in a cluster that changes all the time', async () => {
  const job = noting(600)
  const schedule = startSchedule([job], never)
  for (let second = 0; second < 200; second++) {
    schedule.notifyChange()
    await pass(1)
  }

  expect(job.starts).toEqual([0, 60, 120, 180])
})

it('leaves no timer after its end, even if a job was running', async () => {
  const [stop, jobs] = [new AbortController(), [noting(5), noting(5, 3)]]
  const schedule = startSchedule(jobs, stop.signal)
  await pass(1)
  stop.abort()
  schedule.notifyChange()
  await pass(3)

  expect(vi.getTimerCount()).toBe(0)
  expect(jobs.map(({ starts }) => starts)).toEqual([[0], [0]])
})
