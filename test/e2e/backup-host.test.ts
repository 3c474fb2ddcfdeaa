import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { openBackupLocation } from '../../src/backup/location.js'
import { type Lab, openLab } from '../../src/lab/lab.js'
import { buildNsenterPrefix } from '../../src/lab/network.js'
import { formatShellCommand } from '../../src/machine/process.js'
import { labImage, labState, machinesOnly } from './support.js'

const cluster = machinesOnly('t-backup-host', 1, '10.97.6.0/24')
const host = `root@${cluster.machines[0]?.address}`
const mebibyte = 1024 ** 2
const content = randomBytes(12 * mebibyte + 7)

async function* pieces(fail = false): AsyncGenerator<Uint8Array> {
  for (let at = 0; at < content.length; at += mebibyte) yield content.subarray(at, at + mebibyte)
  if (fail) throw new Error('the source ended early')
}

const describeError = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => 'no error',
    (error) => error.problem?.data.reason ?? String(error),
  )

describe('a directory for backups on another host', () => {
  let state: ReturnType<typeof labState>
  let lab: Lab
  const sh = async (script: string): Promise<string> =>
    (await lab.fleet.machine('m-1').sh(script)).stdout

  beforeAll(async () => {
    state = labState(cluster.name)
    lab = openLab(cluster, state.root)
    await lab.prepare()
    await lab.boot('m-1', await labImage())

    // In place of the user's ssh_config.
    const { identity, knownHosts } = lab.paths
    const ssh = [
      ...buildNsenterPrefix(lab.paths),
      '/usr/bin/ssh',
      '-i',
      identity,
      '-o',
      `UserKnownHostsFile=${knownHosts}`,
    ]

    const programs = join(state.root, 'programs')
    mkdirSync(programs)
    writeFileSync(join(programs, 'ssh'), `#!/bin/sh\nexec ${formatShellCommand(ssh)} "$@"\n`, {
      mode: 0o755,
    })
    vi.stubEnv('PATH', `${programs}:${process.env.PATH}`)
  })

  afterAll(async () => {
    vi.unstubAllEnvs()
    await lab?.fleet.close()
    await state?.clean()
  })

  it('keeps complete backups, which only their owner can read', async () => {
    const place = openBackupLocation(`${host}:/srv/it's here`)
    await place.prepare()
    expect(await place.list()).toEqual([])
    expect(await place.write('one.age', pieces())).toBe(content.length)
    expect(await place.list()).toEqual([{ name: 'one.age', bytes: content.length }])
    expect(await sh(`stat -c %a "/srv/it's here" "/srv/it's here/one.age"`)).toBe('700\n600\n')

    const read: Uint8Array[] = []
    for await (const part of place.read('one.age')) read.push(part)
    expect(Buffer.concat(read).equals(content)).toBe(true)

    await place.remove('one.age')
    expect(await place.list()).toEqual([])
  })

  it('has no part of a backup that failed', async () => {
    await sh('mkdir /srv/small && mount -t tmpfs -o size=5m tmpfs /srv/small')
    const small = openBackupLocation(`${host}:/srv/small`)
    expect(await describeError(small.write('two.age', pieces()))).toContain(
      'No space left on device',
    )
    expect(await small.list()).toEqual([])

    const place = openBackupLocation(`${host}:copies`)
    await place.prepare()
    expect(await describeError(place.write('three.age', pieces(true)))).toBe(
      'the source ended early',
    )
    expect(await sh('ls /root/copies')).toBe('')
  })

  it('names the reason if it cannot be used', async () => {
    expect(await describeError(openBackupLocation(`${host}:/proc/none`).prepare())).toMatch(
      /cannot create directory/,
    )
    expect(
      await describeError(openBackupLocation(`${host.replace('root', 'nobody')}:x`).prepare()),
    ).toMatch(/Permission denied/)
    expect(
      await describeError(
        openBackupLocation(`${host}:/srv`).read('none.age')[Symbol.asyncIterator]().next(),
      ),
    ).toMatch(/No such file/)
  })
})
