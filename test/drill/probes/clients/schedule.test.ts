import { expect, it } from 'vitest'
import { monotonicMs } from '../../../../src/base/clock.js'
import { Schedule } from '../../../../src/drill/probes/clients/schedule.js'
import { StallMonitor } from '../../../../src/drill/probes/clients/stalls.js'

it('notices a stall that begins while requests are being started', () => {
  const stalls = new StallMonitor(10)
  const schedule = new Schedule(stalls)
  let [fromMs, toMs] = [0, 0]

  schedule.add({ intervalMs: 60_000 }, () => {
    fromMs = monotonicMs()
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 50)
    toMs = monotonicMs()
  })

  schedule.start()
  schedule.stop()
  stalls.close()

  expect(toMs).toBeGreaterThan(fromMs)
  expect(stalls.within(fromMs, toMs)).toBe(toMs - fromMs)
})

it('records a stall before its start, during which requests became due', () => {
  const stalls = new StallMonitor(10)
  const schedule = new Schedule(stalls)
  schedule.add({ intervalMs: 10 }, () => {})

  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200)
  schedule.start()
  schedule.stop()
  stalls.close()

  expect(stalls.within(0, Number.POSITIVE_INFINITY)).toBeGreaterThan(150)
})
