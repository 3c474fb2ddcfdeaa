import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { getPriority, tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { readClock } from '../../src/base/clock.js'
import { addToInstant } from '../../src/elect/clock.js'
import { Guard } from '../../src/elect/guard.js'
import { findOrphanPids, killOrphans } from '../../src/elect/orphans.js'
import { hasPidExited } from '../../src/elect/processes.js'
import '../support/compile.js'
import { neverMs } from '../support/never.js'
import { isAlive, signal } from './support/processes.js'

/** Deadlines in this many milliseconds. */
const buildDeadlines = (termMs: number, killMs = termMs + 300) => {
  const now = readClock()
  return { termAt: addToInstant(now, termMs), killAt: addToInstant(now, killMs) }
}

describe('a guard', () => {
  let guard: Guard
  let directory: string
  const file = (name: string) => join(directory, name)

  const waitForPidFile = async (name: string): Promise<number> => {
    await expect
      .poll(() => existsSync(file(name)) && readFileSync(file(name), 'utf8').trim())
      .toMatch(/^\d+$/)
    return Number(readFileSync(file(name), 'utf8'))
  }

  const env = { PATH: process.env.PATH, QUORATE_LOCK: 'guard-test' }

  beforeEach(() => {
    directory = mkdtempSync(join(tmpdir(), 'quorate-guard-'))
  })

  afterEach(() => {
    if (guard.pid) signal([guard.pid], 'SIGCONT')
    guard.kill()
    guard.close()
    rmSync(directory, { recursive: true, force: true })
  })

  /** The deadlines count from the start of the guard, which may take time on a busy machine. */
  const start = async (
    script: string,
    deadlines = () => buildDeadlines(neverMs),
    graceMs = 300,
  ) => {
    guard = new Guard()
    await guard.ready
    guard.start(['sh', '-c', script], env, graceMs, deadlines())
  }

  it('returns how COMMAND exited', async () => {
    await start('exit 7')
    expect(await guard.ended).toEqual({ code: 7, signal: null })
  })

  it('runs COMMAND with its normal priority', async () => {
    await start(`cut -d' ' -f19 /proc/self/stat > ${file('nice')}`)
    await guard.ended

    expect(readFileSync(file('nice'), 'utf8').trim()).toBe(String(getPriority()))
  })

  it('reports a command that does not start', async () => {
    guard = new Guard()
    guard.start(['/nowhere/at-all'], env, 100, buildDeadlines(neverMs))

    expect((await guard.ended).code).not.toBe(0)
  })

  it('starts nothing if the lease has expired', async () => {
    await start(`touch ${file('late')}`, () => buildDeadlines(-1))

    expect(await guard.ended).toMatchObject({ late: true })
    expect(existsSync(file('late'))).toBe(false)
  })

  it('sends SIGTERM at the deadline, and lets COMMAND exit on its own', async () => {
    await start(`trap "exit 3" TERM; echo $$ > ${file('ready')}; while :; do sleep 0.01; done`)
    await waitForPidFile('ready')
    guard.feed(buildDeadlines(200, neverMs))

    expect(await guard.ended).toEqual({ code: 3, signal: null })
  })

  it('kills COMMAND and its children if they do not exit, without another message', async () => {
    await start(
      `trap "" TERM; sleep 1000 & echo $! > ${file('below')}; while :; do sleep 0.01; done`,
    )

    const childPid = await waitForPidFile('below')
    guard.feed(buildDeadlines(200, 400))

    expect(await guard.ended).toEqual({ code: null, signal: 'SIGKILL' })
    expect(isAlive(childPid)).toBe(false)
  })

  it('lets COMMAND continue while the lease is renewed', async () => {
    await start(
      `echo $$ > ${file('ready')}; until [ -e ${file('go')} ]; do sleep 0.05; done; exit 5`,
    )
    await waitForPidFile('ready')
    guard.feed(buildDeadlines(3000))
    guard.feed(buildDeadlines(neverMs))
    await sleep(3500)
    writeFileSync(file('go'), '')

    expect(await guard.ended).toEqual({ code: 5, signal: null })
  })

  it('terminates processes that COMMAND left behind before it reports the exit, even in another session', async () => {
    await start(
      `setsid sh -c 'trap "" TERM; echo $$ > ${file('daemon')}; while :; do sleep 0.1; done' &
      while ! [ -s ${file('daemon')} ]; do sleep 0.01; done; exit 0`,
    )

    const signalsSent: string[] = []
    guard.on(
      'message',
      (message) =>
        message.say === 'signalled' && signalsSent.push(`${message.signal} ${message.why}`),
    )

    const daemon = await waitForPidFile('daemon')
    expect(await guard.ended).toEqual({ code: 0, signal: null })
    expect(isAlive(daemon)).toBe(false)
    // COMMAND itself exited without a signal.
    expect(signalsSent).toEqual(['SIGTERM leftover', 'SIGKILL leftover'])
  })

  it('kills COMMAND if the guard is killed', async () => {
    await start(`echo $$ > ${file('taken')}; sleep 1000 & wait`)
    const pid = await waitForPidFile('taken')
    signal([guard.pid ?? 0], 'SIGKILL')

    expect(await guard.ended).toEqual({ code: null, signal: 'SIGKILL' })
    expect(isAlive(pid)).toBe(false)
  })

  it('is replaced by the elector if it hangs: COMMAND stops by its deadline', async () => {
    await start(`echo $$ > ${file('hung')}; trap "" TERM; while :; do sleep 0.01; done`)
    const pid = await waitForPidFile('hung')
    signal([guard.pid ?? 0], 'SIGSTOP')
    guard.feed(buildDeadlines(100, 300))

    await expect.poll(() => isAlive(pid), { interval: 5 }).toBe(false)
    expect(await guard.ended).toEqual({ code: null, signal: 'SIGKILL' })
  })

  it('ignores signals to the whole process group', async () => {
    await start('sleep 1; exit 4')
    signal([guard.pid ?? 0], 'SIGTERM')
    signal([guard.pid ?? 0], 'SIGINT')

    expect(await guard.ended).toEqual({ code: 4, signal: null })
  })

  it('leaves processes if it dies together with its elector, and they are found by the name of the lock', async () => {
    await start(
      `setsid sh -c 'echo $$ > ${file('orphan')}; while :; do sleep 0.1; done' & sleep 1000`,
    )

    const orphan = await waitForPidFile('orphan')
    expect(findOrphanPids('guard-test')).not.toContain(orphan)

    // This process is the elector. It must not clean up, as if it had died at the same time.
    const { pid } = guard
    const { kill } = process
    process.kill = () => true

    try {
      kill.call(process, pid ?? 0, 'SIGKILL')
      // Its threads end one after another, and the process exists until the last one has ended.
      await expect.poll(() => hasPidExited(pid ?? 0)).toBe(true)
      expect(findOrphanPids('another-lock')).not.toContain(orphan)
      expect(findOrphanPids('guard-test')).toContain(orphan)
    } finally {
      process.kill = kill
    }

    killOrphans('guard-test')
    await expect.poll(() => isAlive(orphan)).toBe(false)
  })
})
