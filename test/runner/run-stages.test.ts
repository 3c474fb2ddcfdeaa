import { describe, expect, it } from 'vitest'
import { outcome, sum } from '../../scripts/runner/outcome.mjs'
import { runStages } from '../../scripts/runner/run-stages.mjs'
import { summary } from '../../scripts/runner/summary.mjs'

const minute = 60_000
const [a, b] = ['test/machines/a.test.ts', 'test/machines/b.test.ts']
const bundle = { name: 'bundle', command: ['make'], minutes: 60 }
const unit = { name: 'unit', files: ['test/x.test.ts'], minutes: 20, isNamed: true }

const lab = {
  name: 'lab',
  files: [a, b],
  minutes: 30,
  machines: true,
  needs: ['bundle'],
  isNamed: true,
}

const [passingOutcome, failingOutcome] = [
  outcome({ passed: 2 }),
  outcome({ passed: 1, failures: ['it broke'] }),
]

/** Each run of files takes a minute, and has the next of these outcomes. */
const run = async (stages, outcomes, overrides = {}, earlierRows = []) => {
  let nowMs = 0
  const [calls, recorded] = [[], []]
  const context = {
    isCi: true,
    isRoot: true,
    nowMs: () => nowMs,
    endMs: Number.POSITIVE_INFINITY,
    say: () => {},
    expectedSkips: [{ start: 'test/x.test.ts > known' }],
    ledger: {
      begin: (file) => (result) =>
        void recorded.push([file, result.failures.length, result.ms / minute]),
    },
    runProgram: async () => ({}),
    runFiles: async (_, [file], limitMs) => {
      calls.push([file, limitMs / minute])
      nowMs += minute
      return outcomes.shift() ?? passingOutcome
    },
    ...overrides,
  }

  const rows = await runStages(stages, context, earlierRows)
  return { ...sum(rows), rows, calls, recorded, lines: summary(rows, []).split('\n') }
}

describe('a second run', () => {
  it('is given to a file on machines in CI, and the totals say so', async () => {
    const { calls, lines } = await run([lab], [failingOutcome])

    expect(calls.map(([file]) => file)).toEqual([a, a, b])
    expect(lines.slice(-2)).toEqual([
      `ran a second time, and only that run counts: ${a}`,
      '4 passed, 0 failed, 0 skipped',
    ])
    expect(lines).toContain('it broke')
    expect(lines).toContainEqual(
      expect.stringMatching(/a\.test\.ts .* 120 s {2}with a second run$/),
    )
  })

  it('is the last one', async () => {
    expect((await run([lab], [failingOutcome, failingOutcome])).lines.at(-1)).toBe(
      '3 passed, 1 failed, 0 skipped',
    )
  })

  it.each([
    ['unit tests', unit, failingOutcome, {}],
    ['a file without machines that runs alone', { ...unit, alone: true }, failingOutcome, {}],
    ['a file that ran out of time', lab, { ...failingOutcome, isLate: true }, {}],
    ['anything outside of CI', lab, failingOutcome, { isCi: false }],
  ])('is not given to %s', async (_, stage, first, overrides) => {
    expect(await run([stage], [first], overrides)).toMatchObject({
      failures: ['it broke'],
      repeats: [],
    })
  })
})

describe('the ledger', () => {
  it('gets each file that runs alone, and only its first attempt', async () => {
    const { recorded } = await run(
      [unit, lab, { ...unit, alone: true }],
      [passingOutcome, failingOutcome],
    )
    expect(recorded).toEqual([
      [a, 1, 1],
      [b, 0, 1],
      ['test/x.test.ts', 0, 1],
    ])
  })

  it('does not get a file that the end of the whole run has cut short or left out', async () => {
    expect(
      (await run([lab], [{ ...failingOutcome, isLate: true }], { endMs: minute })).recorded,
    ).toEqual([])
  })
})

describe('a skip', () => {
  const outcomesWithSkips = () => [
    outcome({ skips: ['test/x.test.ts > known case', 'test/x.test.ts > other'] }),
  ]

  it('fails in CI unless it is expected', async () => {
    expect(await run([unit], outcomesWithSkips())).toMatchObject({
      skips: ['test/x.test.ts > known case'],
      failures: ['unexpected skip: test/x.test.ts > other'],
    })
  })

  it('is named elsewhere', async () => {
    const { lines } = await run([unit], outcomesWithSkips(), { isCi: false })
    expect(lines).toContain('test/x.test.ts > other')
    expect(lines.at(-1)).toBe('0 passed, 0 failed, 2 skipped')
  })

  it('of all machines, for lack of root, fails in CI only', async () => {
    expect((await run([lab], [], { isRoot: false })).lines.at(-1)).toBe(
      '0 passed, 2 failed, 0 skipped',
    )
    expect((await run([lab], [], { isRoot: false, isCi: false })).lines.at(-1)).toBe(
      '0 passed, 0 failed, 2 skipped',
    )
  })
})

describe('a stage that others need', () => {
  const runProgram = async () => ({ failure: 'ran out of time' })

  it('stops them if it fails, and the others still run', async () => {
    const { calls, failures } = await run([bundle, lab, unit], [], { runProgram })

    expect(calls).toEqual([['test/x.test.ts', 20]])
    expect(failures).toEqual([
      'bundle: ran out of time',
      ...[a, b].map((file) => expect.stringContaining(`${file}: needs bundle`)),
    ])
  })

  it('stops only the files that need it, if it names them', async () => {
    const plugin = { ...bundle, name: 'plugin', neededBy: [a] }
    const { calls, skips } = await run([plugin, lab], [], { runProgram, isCi: false })

    expect(calls).toEqual([[b, 30]])
    expect(skips).toEqual([`${a}: needs plugin, which did not pass`])
  })

  it('does not stop them if it is optional', async () => {
    expect(await run([{ ...bundle, optional: true }, lab], [], { runProgram })).toMatchObject({
      passed: 4,
      failures: { length: 1 },
    })
  })
})

it('a file can have a longer timeout than its stage', async () => {
  const { calls } = await run([{ ...lab, minutesByPath: { [b]: 90 } }], [])

  expect(calls).toEqual([
    [a, 30],
    [b, 90],
  ])
})

it('the overall deadline limits a file, and fails those that have not started', async () => {
  const { calls, failures } = await run([lab], [], { endMs: minute })

  expect(calls).toEqual([[a, 1]])
  expect(failures).toEqual([expect.stringContaining(`${b}: not started`)])
})

it('a run that continues another keeps its failures, and counts what both need once', async () => {
  const first = await run([bundle, unit], [failingOutcome])
  const second = await run([bundle, lab], [], {}, first.rows)

  expect(second.rows.map((row) => row.name)).toEqual(['bundle', 'unit', 'lab'])
  expect(second.lines.at(-1)).toBe('6 passed, 1 failed, 0 skipped')
})

it('a run that continues another does not try again what failed there, and skips what needs it', async () => {
  const first = await run([bundle], [], { runProgram: async () => ({ failure: 'no space' }) })
  const second = await run([bundle, lab], [], { isCi: false }, first.rows)

  expect(second.calls).toEqual([])
  expect(second.lines.at(-1)).toBe('0 passed, 1 failed, 2 skipped')
})

it('a stage that forbids skips fails a skipped test outside of CI too', async () => {
  const skipped = outcome({ passed: 1, skips: ['test/x.test.ts > needs root'] })
  const { lines } = await run([{ ...unit, forbidsSkips: true }], [skipped], { isCi: false })

  expect(lines.at(-1)).toBe('1 passed, 1 failed, 0 skipped')
})
