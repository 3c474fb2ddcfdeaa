import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, readdir, readFile, rm } from 'node:fs/promises'
import { createConnection } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { ProblemError } from '../../src/model/problem.js'
import { takeLock } from '../../src/run/lock.js'

let dir: string

beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'quorate-lock-'))
})

afterEach(() => rm(dir, { recursive: true, force: true }))

const now = () => new Date()

it('a lock reports its owner and age, and is free after its release', async () => {
  const lock = await takeLock(join(dir, 'lock'), 'apply', () => new Date(Date.now() - 90_000))
  const refusal = await takeLock(join(dir, 'lock'), 'up', now).catch((error) => error)
  expect(refusal).toBeInstanceOf(ProblemError)
  expect(refusal.problem).toMatchObject({
    code: 'Q4002',
    data: { pid: process.pid, verb: 'apply', ageS: 90 },
  })

  await lock.release()
  await (await takeLock(join(dir, 'lock'), 'up', now)).release()
  expect(await readdir(dir)).toEqual([])
})

it('a lock without its description suggests no process to stop', async () => {
  const lock = await takeLock(join(dir, 'lock'), 'apply', now)
  await rm(join(dir, 'lock'))
  await expect(takeLock(join(dir, 'lock'), 'up', now)).rejects.toMatchObject({
    problem: { code: 'Q4005' },
  })

  await lock.release()
})

it('exactly one of many callers gets the lock', async () => {
  const attempts = await Promise.allSettled(
    Array.from({ length: 20 }, () => takeLock(join(dir, 'lock'), 'up', now)),
  )
  const winners = attempts.filter((attempt) => attempt.status === 'fulfilled')

  expect(winners).toHaveLength(1)

  await Promise.all(winners.map((attempt) => attempt.value.release()))
})

it('the lock of a killed process is free at once, although its file still exists', async () => {
  const lockPath = join(dir, 'lock')
  const name = (await import('node:crypto'))
    .createHash('sha256')
    .update(lockPath)
    .digest('hex')
    .slice(0, 40)

  const script = `require('net').createServer().listen('\\0quorate-lock-${name}', () => { require('fs').writeFileSync('${lockPath}', '{"pid":1,"since":"2026-01-01T00:00:00Z"}'); console.log('held') }); setTimeout(() => {}, 60000)`
  const child = spawn(process.execPath, ['-e', script])
  await once(child.stdout, 'data')
  await expect(takeLock(lockPath, 'up', now)).rejects.toBeInstanceOf(ProblemError)

  child.kill('SIGKILL')
  await once(child, 'exit')

  const lock = await takeLock(lockPath, 'up', now)
  expect(JSON.parse(await readFile(lockPath, 'utf8')).pid).toBe(process.pid)

  await lock.release()
  const connection = createConnection(`\0quorate-lock-${name}`)
  const [error] = await once(connection, 'error')
  expect((error as NodeJS.ErrnoException).code).toBe('ECONNREFUSED')
})
