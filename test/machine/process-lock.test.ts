import { spawn } from 'node:child_process'
import { describe, expect, it } from 'vitest'
import { tryProcessLock } from '../../src/machine/process-lock.js'
import { packageFile } from '../../src/package.js'
import '../support/compile.js'
import { killChildProcess } from '../support/kill-child.js'

const key = `/tmp/t-lock-${process.pid}`
const compiledModule = packageFile('dist/machine/process-lock.js')

describe('a process lock', () => {
  it('is exclusive, independent for each key, and free after its release', async () => {
    const lock = await tryProcessLock(key)
    expect(lock).toBeDefined()
    expect(await tryProcessLock(key)).toBeUndefined()

    const other = await tryProcessLock(`${key}/other`)
    expect(other).toBeDefined()

    await Promise.all([lock?.release(), other?.release()])
    const secondLock = await tryProcessLock(key)
    expect(secondLock).toBeDefined()

    await secondLock?.release()
  })

  it('is taken by exactly one of several callers', async () => {
    const locks = await Promise.all(Array.from({ length: 20 }, () => tryProcessLock(key)))
    const heldLocks = locks.filter((lock) => lock !== undefined)
    expect(heldLocks).toHaveLength(1)
    await heldLocks[0]?.release()
  })

  it('is released when its process exits, even after kill -9', async () => {
    const script = `import { tryProcessLock } from ${JSON.stringify(compiledModule)}
await tryProcessLock(${JSON.stringify(key)})
console.log('held')
setInterval(() => {}, 1000)`
    const child = spawn(process.execPath, ['--input-type=module', '-e', script], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })

    try {
      await new Promise((done) => child.stdout.once('data', done))
      expect(await tryProcessLock(key)).toBeUndefined()
    } finally {
      await killChildProcess(child)
    }

    const lock = await tryProcessLock(key)
    expect(lock).toBeDefined()

    await lock?.release()
  })
})
