import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { expect, it, onTestFinished } from 'vitest'
import { sha256 } from '../../src/base/sha256.js'
import { useTempDirectories } from '../image/support/images.js'
import { likeAMac } from '../support/laptop/like-a-mac.js'

const env = { ...process.env, ...likeAMac(useTempDirectories()()) }
const key = randomUUID()

/** Starts a process that runs the call named by each input line, and prints its result. */
const start = () => {
  const script = `const { tryProcessLock, isProcessLockHeld } = await import(${JSON.stringify(new URL('../../dist/machine/process-lock.js', import.meta.url))})
let lock
const calls = { take: async () => !!(lock = await tryProcessLock('${key}')), ask: () => isProcessLockHeld('${key}'), release: () => lock.release() }
for await (const line of (await import('node:readline')).createInterface(process.stdin)) console.log(String(await calls[line]()))`
  const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
    env,
    stdio: ['pipe', 'pipe', 'inherit'],
  })

  onTestFinished(() => void child.kill('SIGKILL'))
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]()

  const call = async (name: string) => {
    child.stdin.write(`${name}\n`)
    return (await lines.next()).value
  }

  return { child, call }
}

it('on macOS, one process holds a lock until it releases it or is killed', async () => {
  onTestFinished(() => rmSync(`/tmp/quorate-lock-${sha256(key).slice(0, 40)}`))
  const [first, second] = [start(), start()]

  expect([await second.call('ask'), await first.call('take')]).toEqual(['false', 'true'])
  expect([await second.call('ask'), await second.call('take')]).toEqual(['true', 'false'])

  await first.call('release')
  expect([await second.call('take'), await first.call('take')]).toEqual(['true', 'false'])

  second.child.kill('SIGKILL')
  await once(second.child, 'exit')
  expect(await first.call('take')).toBe('true')
})
