import { execFileSync } from 'node:child_process'
import { mkdtempSync, readdirSync, readFileSync, rmdirSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { replaceFile } from '../../src/base/atomic-file.js'
import { openJournal, startRun } from '../../src/run/journal.js'
import { takeLock } from '../../src/run/lock.js'
import { asProblem } from '../../src/run/runner.js'
import { mayMount } from '../machine/support/may-mount.js'

describe.skipIf(!mayMount())('a full disk on this computer', () => {
  let disk: string
  const fillDisk = () =>
    expect(() => writeFileSync(join(disk, 'filler'), Buffer.alloc(1 << 20))).toThrow('ENOSPC')

  const diskFullProblem = () => ({
    code: 'Q3012',
    machine: 'this computer',
    data: { said: `the disk at ${disk} is full` },
  })

  beforeEach(() => {
    disk = mkdtempSync(join(tmpdir(), 'quorate-full-'))
    execFileSync('mount', ['-t', 'tmpfs', '-o', 'size=64k', 'tmpfs', disk])
  })
  afterEach(() => {
    execFileSync('umount', ['--lazy', disk])
    rmdirSync(disk)
  })

  it('leaves a file intact, and is reported as local even by a step for a machine', async () => {
    await replaceFile(join(disk, 'ca.key'), 'old')
    fillDisk()

    expect(
      asProblem(await replaceFile(join(disk, 'ca.key'), 'new').catch((error) => error), 'cp-1'),
    ).toMatchObject(diskFullProblem())
    expect([readFileSync(join(disk, 'ca.key'), 'utf8'), readdirSync(disk).sort()]).toEqual([
      'old',
      ['ca.key', 'filler'],
    ])
  })

  it('does not keep the lock that it could not record', async () => {
    const take = () => takeLock(join(disk, 'locks/demo'), 'apply', () => new Date())
    fillDisk()
    expect(asProblem(await take().catch((error) => error))).toMatchObject(diskFullProblem())

    rmSync(join(disk, 'filler'))
    await (await take()).release()
  })

  it('causes one warning if the journal cannot be written', async () => {
    const events = []
    const run = startRun((event) => events.push(event))
    const journal = await openJournal(join(disk, 'journal'), run)

    fillDisk()
    for (const text of ['one', 'two']) run.emit({ type: 'note', level: 'info', text })
    await journal.close()

    expect(events.filter(({ type }) => type === 'warned')).toMatchObject([
      { problem: { ...diskFullProblem(), severity: 'warning' } },
    ])
  })
})
