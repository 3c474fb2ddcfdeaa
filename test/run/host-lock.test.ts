import { mkdtempSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import type { Machine, RunOptions } from '../../src/machine/machine.js'
import { runProcess } from '../../src/machine/process.js'
import type { ProblemError } from '../../src/model/problem.js'
import {
  type HostLock,
  requireFreeHostLock,
  takeHostLock as take,
} from '../../src/run/host-lock.js'

let dir: string
const heldLocks: HostLock[] = []

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'quorate-host-lock-'))
})

// After a failure, a lock can still be held. Its next refresh would create the directory again.
afterEach(async () => {
  await Promise.all(heldLocks.splice(0).map((lock) => lock.release()))
  rmSync(dir, { recursive: true, force: true })
})

const takeHostLock: typeof take = async (...args) => {
  const lock = await take(...args)
  heldLocks.push(lock)
  return lock
}

/** A host that is this computer. The scripts run in a real shell, while the test runs. */
const host = (name: string): Machine => {
  const testDir = dir
  const inTestDir = (script: string): string => `cd ${testDir} || exit 1\n${script}`
  return {
    name,
    sh: (script: string, options = {}) => runProcess(['sh', '-c', inTestDir(script)], options),
  } as Partial<Machine> as Machine
}

/** Freezes the wall clock, by which a lock ages. Returns a function that advances it. */
const freezeWallClock = () => {
  let nowMs = Date.now()
  const nowSpy = vi.spyOn(Date, 'now').mockImplementation(() => nowMs)
  onTestFinished(() => nowSpy.mockRestore())
  return (ms: number): void => {
    nowMs += ms
  }
}

const path = (): string => join(dir, 'run', 'operator')

it('can be checked without a trace, and counts as free if its owner is dead', async () => {
  const check = (computer: string) => requireFreeHostLock([host('a')], { computer, path: path() })
  await check('desk')
  expect(readdirSync(dir)).toEqual([])

  await takeHostLock([host('a')], { verb: 'apply', path: path(), computer: 'laptop' })
  const owner = readFileSync(path(), 'utf8')
  await expect(check('desk')).rejects.toMatchObject({
    problem: { code: 'Q4002', data: { verb: 'apply' } },
  })
  await check('laptop')

  utimesSync(path(), 0, 0)
  await check('desk')
  expect(readFileSync(path(), 'utf8')).toBe(owner)
})

it('reports its owner to a second operator, and is free after its release', async () => {
  const lock = await takeHostLock([host('a')], { verb: 'apply', path: path() })
  await expect(takeHostLock([host('a')], { verb: 'up', path: path() })).rejects.toMatchObject({
    problem: { code: 'Q4002', data: { pid: process.pid, verb: 'apply' } },
  })

  await lock.release()
  await (await takeHostLock([host('a')], { verb: 'up', path: path() })).release()
  expect(readdirSync(dir, { recursive: true }).filter((name) => name.includes('run/'))).toEqual([])
})

it('is free after its release, also if a refresh is late', async () => {
  let refreshes = 0
  const slowHost: Machine = {
    ...host('a'),
    sh: async (script, options) => {
      const isRefresh = /^action='?refresh/m.test(script)
      if (isRefresh) refreshes++
      await new Promise((resolve) => setTimeout(resolve, isRefresh ? 300 : 0))
      return host('a').sh(script, options)
    },
  } as Machine

  const advance = freezeWallClock()
  const lock = await takeHostLock([slowHost], { verb: 'apply', path: path(), staleMs: 4000 })
  advance(2000)
  await expect.poll(() => refreshes, { interval: 10 }).toBeGreaterThan(0)

  await lock.release()
  await new Promise((resolve) => setTimeout(resolve, 500))
  expect(readdirSync(dir, { recursive: true }).filter((name) => name.includes('run/'))).toEqual([])
})

it('is also taken on a host whose first login takes 20 seconds, because the steps will change that host', async () => {
  const createSlowHost = (): Machine => {
    const { sh } = host('a')

    const slowShell = async (script: string, options: RunOptions = {}) => {
      if (script === 'true' && (options.timeoutMs ?? 60_000) < 20_000) throw new Error('late')
      return sh(script, options)
    }

    return { name: 'a', sh: slowShell } as Partial<Machine> as Machine
  }

  const lock = await takeHostLock([createSlowHost()], { verb: 'apply', path: path() })
  await expect(
    takeHostLock([createSlowHost()], { verb: 'up', path: path() }),
  ).rejects.toMatchObject({
    problem: { code: 'Q4002' },
  })

  await lock.release()
})

it('is taken by exactly one of many callers', async () => {
  const attempts = await Promise.allSettled(
    Array.from({ length: 12 }, () => takeHostLock([host('a')], { verb: 'apply', path: path() })),
  )
  const winners = attempts.filter((attempt) => attempt.status === 'fulfilled')

  expect(winners).toHaveLength(1)

  await Promise.all(winners.map((attempt) => attempt.value.release()))
})

it('of a dead owner is taken by exactly one of many callers', async () => {
  const staleLock = await takeHostLock([host('a')], { verb: 'apply', path: path() })
  const past = new Date(Date.now() - 120_000)
  utimesSync(path(), past, past)

  const attempts = await Promise.allSettled(
    Array.from({ length: 12 }, () => takeHostLock([host('a')], { verb: 'apply', path: path() })),
  )
  const winners = attempts.filter((attempt) => attempt.status === 'fulfilled')

  expect(winners).toHaveLength(1)

  await Promise.all(
    [staleLock, ...winners.map((attempt) => attempt.value)].map((lock) => lock.release()),
  )
})

// The clock of a host can have been in the future when the owner died.
it.each([-120_000, 120_000])(
  'of a dead quorate process is free after a while, and not before (%i ms)',
  async (ms) => {
    const staleLock = await takeHostLock([host('a')], { verb: 'apply', path: path() })
    await expect(takeHostLock([host('a')], { verb: 'up', path: path() })).rejects.toMatchObject({
      problem: { code: 'Q4002' },
    })

    const modifiedAt = new Date(Date.now() + ms)
    utimesSync(path(), modifiedAt, modifiedAt)
    await (await takeHostLock([host('a')], { verb: 'up', path: path() })).release()
    await staleLock.release()
  },
)

it('of a killed process is free at once for the next command on the same computer', async () => {
  const orphanedLock = await takeHostLock([host('a')], {
    verb: 'apply',
    path: path(),
    computer: 'mine',
  })
  await expect(
    takeHostLock([host('a')], { verb: 'up', path: path(), computer: 'other' }),
  ).rejects.toMatchObject({
    problem: { code: 'Q4002' },
  })

  await (await takeHostLock([host('a')], { verb: 'up', path: path(), computer: 'mine' })).release()
  await orphanedLock.release()
})

it('is not taken on one host if another rejects it', async () => {
  const otherPath = join(dir, 'other')
  const remoteHost: Machine = {
    ...host('b'),
    sh: (script, options) => host('b').sh(script.replaceAll(path(), otherPath), options),
  } as Machine
  const firstLock = await takeHostLock([remoteHost], { verb: 'apply', path: path() })

  await expect(
    takeHostLock([host('a'), remoteHost], { verb: 'up', path: path() }),
  ).rejects.toMatchObject({ problem: { code: 'Q4002' } })
  expect(readdirSync(dir, { recursive: true }).filter((name) => name.includes('run/'))).toEqual([])

  await firstLock.release()
})

it('ignores a host that does not respond', async () => {
  const deadHost: Machine = {
    ...host('b'),
    sh: () => Promise.reject(new Error('no answer')),
  } as Machine
  await (await takeHostLock([deadHost, host('a')], { verb: 'apply', path: path() })).release()
})

it('stops a command if hosts respond but none takes it', async () => {
  writeFileSync(join(dir, 'run'), 'no directory')
  await expect(
    takeHostLock([host('a'), host('b')], { verb: 'apply', path: path() }),
  ).rejects.toMatchObject({
    problem: { code: 'Q4069', data: { reason: expect.stringContaining('File exists') } },
  })
})

it('is lost if another operator has taken it, and the work is notified', async () => {
  const reasons: ProblemError[] = []
  const advance = freezeWallClock()
  const lock = await takeHostLock([host('a')], {
    verb: 'apply',
    path: path(),
    staleMs: 60_000,
    onLost: (reason) => reasons.push(reason),
  })

  writeFileSync(
    path(),
    JSON.stringify({
      user: 'eve',
      host: 'far',
      pid: 7,
      verb: 'apply',
      since: new Date().toISOString(),
    }),
  )

  advance(30_000)
  await expect
    .poll(() => reasons.map((reason) => reason.problem), { timeout: 20_000 })
    .toMatchObject([{ code: 'Q4062', data: { reason: 'eve@far runs "quorate apply" now' } }])

  await lock.release()
  expect(readFileSync(path(), 'utf8'), 'the lock of the other stays').toContain('eve')
})

it('is lost if no host has confirmed it for the time that others wait', async () => {
  let isResponding = true
  const remoteHost: Machine = {
    ...host('a'),
    sh: (...args) => (isResponding ? host('a').sh(...args) : Promise.reject(new Error('asleep'))),
  } as Machine
  const reasons: ProblemError[] = []

  await takeHostLock([remoteHost], {
    verb: 'apply',
    path: path(),
    staleMs: 2000,
    onLost: (reason) => reasons.push(reason),
  })

  isResponding = false
  await expect
    .poll(() => reasons.map((reason) => reason.problem.code), { timeout: 20_000 })
    .toEqual(['Q4062'])
})

it.each([
  [['a'], []],
  [['a', 'b'], ['Q4062']],
])(
  'on the hosts %s, which are unreachable for a long time while host a reboots, ends with %j',
  async (names, codes) => {
    let isResponding = true
    const hosts = names.map((name) => ({
      ...host(name),
      sh: (...args) => (isResponding ? host(name).sh(...args) : Promise.reject(new Error('away'))),
    }))
    const advance = freezeWallClock()
    const reasons: ProblemError[] = []

    const lock = await takeHostLock(hosts, {
      verb: 'machine reboot',
      path: path(),
      onLost: (reason) => reasons.push(reason),
    })

    const checkLock = () => Promise.resolve().then(lock.check).catch(String)
    await lock.whileRebooting('a', async () => {
      isResponding = false
      advance(300_000)
      await checkLock()
    })

    await checkLock()
    expect(reasons.map((reason) => reason.problem.code)).toEqual(codes)

    advance(30_000)
    expect(await checkLock()).toContain('Error')
  },
)

it('has exactly one owner if two operators start at the same time on several hosts', async () => {
  const createDelayedHost = (name: string, delayMs: number): Machine =>
    ({
      ...host(name),
      sh: async (script: string, options: RunOptions) => {
        await new Promise((resolve) => setTimeout(resolve, delayMs))
        return host(name).sh(script.replaceAll(path(), join(dir, name)), options)
      },
    }) as Partial<Machine> as Machine

  // The first response comes from a different host for each of them.
  const attempts = await Promise.allSettled([
    takeHostLock([createDelayedHost('a', 10), createDelayedHost('b', 300)], {
      verb: 'apply',
      path: path(),
    }),
    takeHostLock([createDelayedHost('a', 300), createDelayedHost('b', 10)], {
      verb: 'apply',
      path: path(),
    }),
  ])

  expect(attempts.map((attempt) => attempt.status).sort()).toEqual(['fulfilled', 'rejected'])

  for (const attempt of attempts) if (attempt.status === 'fulfilled') await attempt.value.release()
})

it('is lost at once when this computer resumes from suspend, before any timer', async () => {
  const reasons: ProblemError[] = []
  const advance = freezeWallClock()
  const lock = await takeHostLock([host('a')], {
    verb: 'apply',
    path: path(),
    staleMs: 1000,
    onLost: (reason) => reasons.push(reason),
  })

  lock.check()
  advance(1100)
  expect(lock.check).toThrow(
    expect.objectContaining({ problem: expect.objectContaining({ code: 'Q4062' }) }),
  )
  expect(reasons).toHaveLength(1)
})
