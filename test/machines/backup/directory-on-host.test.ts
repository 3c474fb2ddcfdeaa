import { randomBytes } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { openBackupLocation } from '../../../src/backup/location.js'
import { type Lab, openLab } from '../../../src/lab/lab.js'
import { buildNsenterPrefix } from '../../../src/lab/network.js'
import { formatShellCommand } from '../../../src/machine/process.js'
import { labImage, labState, machinesOnly } from '../../support/lab/lab-state.js'

const cluster = machinesOnly('t-backup-host', 1, '10.97.6.0/24')
const host = `root@${cluster.machines[0]?.address}`
const mebibyte = 1024 ** 2
const content = randomBytes(12 * mebibyte + 7)

async function* streamChunks(fail = false): AsyncGenerator<Uint8Array> {
  for (let offset = 0; offset < content.length; offset += mebibyte) {
    yield content.subarray(offset, offset + mebibyte)
  }
  if (fail) throw new Error('the source ended early')
}

const getFailureReason = (work: Promise<unknown>): Promise<string> =>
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

    const binDirectory = join(state.root, 'programs')
    mkdirSync(binDirectory)
    writeFileSync(join(binDirectory, 'ssh'), `#!/bin/sh\nexec ${formatShellCommand(ssh)} "$@"\n`, {
      mode: 0o755,
    })
    vi.stubEnv('PATH', `${binDirectory}:${process.env.PATH}`)
  })

  afterAll(async () => {
    vi.unstubAllEnvs()
    await lab?.fleet.close()
    await state?.clean()
  })

  it('keeps complete backups, which only their owner can read', async () => {
    const location = openBackupLocation(`${host}:/srv/it's here`)
    await location.prepare()
    expect(await location.list()).toEqual([])
    expect(await location.write('one.age', streamChunks())).toBe(content.length)
    expect(await location.list()).toEqual([{ name: 'one.age', bytes: content.length }])
    expect(await sh(`stat -c %a "/srv/it's here" "/srv/it's here/one.age"`)).toBe('700\n600\n')

    const chunks: Uint8Array[] = []
    for await (const part of location.read('one.age')) chunks.push(part)
    expect(Buffer.concat(chunks).equals(content)).toBe(true)

    await location.remove('one.age')
    expect(await location.list()).toEqual([])
  })

  it('leaves no partial file after a failed backup', async () => {
    await sh('mkdir /srv/small && mount -t tmpfs -o size=5m tmpfs /srv/small')
    const small = openBackupLocation(`${host}:/srv/small`)
    expect(await getFailureReason(small.write('two.age', streamChunks()))).toContain(
      'No space left on device',
    )
    expect(await small.list()).toEqual([])

    const location = openBackupLocation(`${host}:copies`)
    await location.prepare()
    expect(await getFailureReason(location.write('three.age', streamChunks(true)))).toBe(
      'the source ended early',
    )
    expect(await sh('ls /root/copies')).toBe('')
  })

  it('reports the reason if it cannot be used', async () => {
    expect(await getFailureReason(openBackupLocation(`${host}:/proc/none`).prepare())).toMatch(
      /cannot create directory/,
    )
    expect(
      await getFailureReason(openBackupLocation(`${host.replace('root', 'nobody')}:x`).prepare()),
    ).toMatch(/Permission denied/)
    expect(
      await getFailureReason(
        openBackupLocation(`${host}:/srv`).read('none.age')[Symbol.asyncIterator]().next(),
      ),
    ).toMatch(/No such file/)
  })
})
