import { afterEach, expect, it, vi } from 'vitest'
import { report } from '../../bench/support/figures.js'
import { readCountSetting, selectCases } from '../../bench/support/settings.js'

afterEach(() => {
  vi.restoreAllMocks()
  vi.unstubAllEnvs()
  process.exitCode = undefined
})

const captureReport = (...series: number[][]) => {
  const [table, json] = [
    vi.spyOn(console, 'error').mockReturnValue(),
    vi.spyOn(console, 'log').mockReturnValue(),
  ]
  report(
    'title',
    series.map((values) => ({ name: 'up', unit: 's', values, goal: { at: 'most', value: 5 } })),
  )

  return {
    table: table.mock.calls.join('\n'),
    json: JSON.parse(json.mock.calls.join('')),
    exit: process.exitCode ?? 0,
  }
}

it('a benchmark reports what it measured', () => {
  expect(captureReport([1, 2, 9])).toMatchObject({
    table: expect.stringMatching(/ met$/),
    json: { figures: [{ median: 2 }] },
    exit: 0,
  })
})

it.each([[[]], [[1, Number.NaN, 1]], [[Number.POSITIVE_INFINITY]]])(
  'a benchmark fails and meets no goal with the values %j',
  (values) => {
    const { table, json, exit } = captureReport(values)

    expect(table).toContain('NOT MEASURED: up')
    expect(table).not.toMatch(/ met\b/)
    expect([exit, json.figures, json.notMeasured]).toEqual([1, [], ['up']])
  },
)

it('a benchmark without figures fails', () => {
  expect(captureReport().exit).toBe(1)
})

it('settings with which nothing would be measured are refused', () => {
  vi.stubEnv('QUORATE_BENCH_ONLY', 'upgrade,rebot')
  expect(() => selectCases(['upgrade', 'reboot'])).toThrow('"rebot"')

  for (const rounds of ['0', 'many', '']) {
    vi.stubEnv('QUORATE_BENCH_ROUNDS', rounds)
    expect(() => readCountSetting('QUORATE_BENCH_ROUNDS', 3)).toThrow('at least 1')
  }
})
