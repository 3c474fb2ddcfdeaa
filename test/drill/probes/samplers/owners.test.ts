import { expect, it } from 'vitest'
import { MachineClock } from '../../../../src/drill/probes/samplers/clock.js'
import { AddressOwnership } from '../../../../src/drill/probes/samplers/owners.js'
import { measureOwnership } from '../../../../src/drill/probes/timeline.js'

const createSharedClock = (): MachineClock => new MachineClock(true, 0)

it('ends an interval with the last report of a dead machine, and continues it after a gap without a change', () => {
  const clock = createSharedClock()
  const ownership = new AddressOwnership()
  for (const line of ['hello 1000', '+ 1000', '. 1050 1', '. 1100 1']) {
    ownership.line(line, clock, 0)
  }

  // The machine was frozen. A new session finds the address with its old creation time.
  for (const line of ['hello 9000', '+ 9001 990', '. 9050 1']) ownership.line(line, clock, 0)
  expect(ownership.held).toEqual([{ fromMs: 1000, toMs: 9050, open: true }])

  // The machine died, restarted, and took the address again.
  for (const line of ['hello 20000', '+ 20001 19500', '- 20500']) ownership.line(line, clock, 0)
  expect(ownership.held).toEqual([
    { fromMs: 1000, toMs: 9050, open: false },
    { fromMs: 20000, toMs: 20500, open: false },
  ])

  // The machine died with the address and restarted without it, so it had the address until it
  // died.
  for (const line of ['+ 21000', '. 21050 1', 'hello 40000', '- 40001', '. 40500 0']) {
    ownership.line(line, clock, 0)
  }
  expect(ownership.held.at(-1)).toEqual({ fromMs: 21000, toMs: 21050, open: false })
})

it('sums up gaps and overlaps of several machines', () => {
  const owners = [
    { label: 'lb-1', fromMs: 0, toMs: 400 },
    { label: 'lb-2', fromMs: 600, toMs: 2000 },
    { label: 'lb-1', fromMs: 900, toMs: 950 },
  ]

  expect(measureOwnership(owners, 100, 1000)).toEqual({ gapMs: 200, splitMs: 50 })
  expect(measureOwnership([], 0, 10)).toEqual({ gapMs: 10, splitMs: 0 })
})

it('converts the clock of a machine with the tightest bound', () => {
  const clock = new MachineClock(false, 4)
  clock.observe(100, true, 5110)
  clock.observe(200, false, 5203)
  clock.observe(300, false, 5340)

  expect(clock.toLocal(1000)).toBe(1000 + 5003 - 2)
  expect(clock.uncertaintyMs).toBe(2)
})
