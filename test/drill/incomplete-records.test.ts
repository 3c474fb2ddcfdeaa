import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { evaluateRun } from '../../src/drill/evaluate-run.js'
import { readHistory, recordFault } from '../../src/drill/history/store.js'
import { fixture, unpackTo } from '../releases/support/fixtures.js'

let root: string
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'quorate-records-'))
})
afterEach(() => rmSync(root, { recursive: true }))

const edit = (path: string, change: (text: string) => string): void =>
  writeFileSync(path, change(readFileSync(path, 'utf8')))

it.each([
  ['missing', (path) => rmSync(path)],
  ['empty', (path) => edit(path, () => '')],
  ['cut within a line', (path) => edit(path, (text) => text.slice(0, 30_000))],
])(
  'a passed fault whose operations are %s has no verdict, and names the file',
  async (_, damage) => {
    const drills = join(unpackTo(root, fixture('2d20957a', 'drill.tar.gz')), 'drills/lab-recorded')
    const run = join(drills, readdirSync(drills)[0])
    const path = join(run, 'faults/002-etcd-leader-kill/operations.ndjson')
    damage(path)

    const { report, complete } = await evaluateRun(run, { now: Date.now() })

    expect(complete).toBe(false)
    expect(report.faults[1]).toMatchObject({
      verdict: 'not-evaluated',
      safety: { verdict: 'unknown' },
      reasons: [{ says: expect.stringContaining(path) }],
    })
  },
)

it.each([
  ['operations.ndjson', (path) => edit(path, (text) => text.replace(/.*\n$/, ''))],
  ['watch.ndjson', (path) => rmSync(path)],
  ['final-b.json', (path) => rmSync(path)],
])('whole records that are missing from %s are a gap', async (name, damage) => {
  const recorder = await recordFault(root, 1, 'fault')
  for (const source of ['a', 'b']) {
    recorder.operation({ id: source })
    recorder.watchEvent({ watcher: source })
    await recorder.final({ source, items: {} })
  }
  await recorder.close()
  expect((await readHistory(recorder.directory)).gaps).toEqual([])

  damage(join(recorder.directory, name))

  expect((await readHistory(recorder.directory)).gaps).toEqual([
    expect.stringContaining(name.replace('-b', '-*')),
  ])
})
