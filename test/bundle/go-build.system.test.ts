import { execFileSync } from 'node:child_process'
import { mkdtemp, readdir, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { openCache } from '../../src/bundle/cache.js'
import { compileModules } from '../../src/bundle/from-modules.js'
import { readGoVersion } from '../../src/bundle/go-build.js'
import { type ModulePin, readPins } from '../../src/bundle/pins.js'
import type { EventBody } from '../../src/model/event.js'
import { tinyPins } from './support/tiny.js'

const go = await readGoVersion().catch(() => undefined)
if (!go) console.warn('SKIPPED: building from modules needs Go')

let dir: string
let modules: ModulePin[]
const events: EventBody[] = []

const writePins = async (source?: string): Promise<void> => {
  await tinyPins(join(dir, 'pins'), source)
  modules = (await readPins('v1.36.3', join(dir, 'pins'))).modules
}

const build = (signal?: AbortSignal) =>
  compileModules(
    openCache(join(dir, 'cache')),
    join(dir, 'pins'),
    modules,
    (event) => events.push(event),
    signal ? { signal } : {},
  )

beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'quorate-go-'))
  events.length = 0
})

afterEach(() => rm(dir, { recursive: true, force: true }))

describe.skipIf(!go)('binaries from Go modules', { timeout: 120_000 }, () => {
  it('are built once under their names, with progress up to the total', async () => {
    await writePins()
    const binaries = await build()
    expect(Object.keys(binaries)).toEqual(['greet'])
    expect(execFileSync('sh', ['-c', `${binaries.greet} 2>&1`], { encoding: 'utf8' })).toBe(
      'hello\n',
    )

    const progress = events.filter((event) => event.type === 'step.progress')
    const total = progress.at(-1)?.total ?? 0
    expect(total).toBeGreaterThan(10)
    expect(progress.at(-1)?.done).toBe(total)
    expect(progress.map((event) => event.done)).toEqual(
      progress.map((event) => event.done).toSorted((a, b) => a - b),
    )

    const eventCount = events.length
    expect(await build()).toEqual(binaries)
    expect(events).toHaveLength(eventCount)
  })

  it('are built again after a change of go.sum', async () => {
    await writePins()
    const first = await build()
    await writeFile(join(dir, 'pins/hello/go.sum'), '\n')
    expect((await build()).greet).not.toBe(first.greet)
  })

  it("report the compiler's output on failure", async () => {
    await writePins('package main\n\nfunc main() { nothing() }\n')
    await expect(build()).rejects.toMatchObject({
      problem: {
        code: 'Q2002',
        data: { module: 'hello', output: expect.stringContaining('undefined: nothing') },
      },
    })
    expect(await readdir(join(dir, 'cache/objects')).catch(() => [])).toEqual([])
    expect(events.at(-1)).toMatchObject({ type: 'step.failed', problem: { code: 'Q2002' } })
  })

  it('stop when they are aborted, without reporting a failure', async () => {
    await writePins()
    await expect(build(AbortSignal.abort(new Error('enough')))).rejects.toThrow('enough')
    expect(events.filter((event) => event.type === 'step.failed')).toEqual([])
  })
})
