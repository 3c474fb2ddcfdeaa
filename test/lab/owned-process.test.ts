import { spawn } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, describe, expect, it } from 'vitest'
import {
  isAlive,
  readProcessStartTime,
  readRunningProcess,
  recordProcess,
  renderRecordOwnPid,
} from '../../src/lab/owned-process.js'
import { labPaths } from '../../src/lab/paths.js'

describe('a process that quorate started', () => {
  const dir = mkdtempSync(join(tmpdir(), 'q-owned-'))
  const recordPath = join(dir, "it's a note.json")
  afterAll(() => rmSync(dir, { recursive: true, force: true }))

  it('is identified by its id and start time, and not confused with a later process with the same id', async () => {
    const record = await recordProcess(recordPath, process.pid)
    expect(await readRunningProcess(recordPath)).toEqual(record)
    expect(await isAlive({ ...record, start: '1' })).toBe(false)

    writeFileSync(recordPath, JSON.stringify({ ...record, start: '1' }))
    expect(await readRunningProcess(recordPath)).toBeUndefined()

    writeFileSync(recordPath, '{"pid":')
    expect(await readRunningProcess(recordPath)).toBeUndefined()
    expect(await readProcessStartTime(2 ** 30)).toBeUndefined()
  })

  it('records itself before it execs another command', async () => {
    const child = spawn('sh', ['-c', `${renderRecordOwnPid(recordPath)}\nexec sleep 20`], {
      stdio: 'ignore',
    })
    const exit = new Promise((done) => child.once('exit', done))
    try {
      for (
        let i = 0;
        i < 6000 && readFileSync(`/proc/${child.pid}/comm`, 'utf8') !== 'sleep\n';
        i++
      ) {
        await sleep(10)
      }

      expect(await readRunningProcess(recordPath)).toEqual({
        pid: child.pid,
        start: await readProcessStartTime(child.pid ?? 0),
      })
    } finally {
      child.kill('SIGKILL')
    }

    await exit
    expect(await readRunningProcess(recordPath)).toBeUndefined()
  })

  it('does not count as running if it has exited and waits to be reaped', async () => {
    // A shell that has called exec never reaps its child.
    const parent = spawn('sh', ['-c', 'sleep 0.3 & echo $!; exec sleep 20'], {
      stdio: ['ignore', 'pipe', 'ignore'],
    })

    try {
      const pid = Number(await new Promise((done) => parent.stdout.once('data', done)))
      const state = (): string =>
        readFileSync(`/proc/${pid}/stat`, 'utf8').split(') ')[1]?.[0] ?? ''

      for (let i = 0; i < 6000 && state() !== 'Z'; i++) await sleep(10)
      expect(state()).toBe('Z')
      expect(await readProcessStartTime(pid)).toBeUndefined()
    } finally {
      parent.kill('SIGKILL')
    }
  })
})

describe('the paths of a lab', () => {
  it('keep the relay socket short enough for the kernel, even for a long state directory', () => {
    expect(labPaths('/var/lib/quorate', 'demo').relaySocket).toBe(
      '/var/lib/quorate/labs/demo/relay.sock',
    )

    const deep = labPaths(`/srv/${'deep/'.repeat(30)}`, 'demo')
    expect(deep.relaySocket.length).toBeLessThan(108)
    expect(deep.relaySocket).not.toBe(labPaths(`/srv/${'deep/'.repeat(31)}`, 'demo').relaySocket)
    expect(labPaths('relative', 'demo').dir).toBe(join(process.cwd(), 'relative/labs/demo'))
  })
})
