import { readdir } from 'node:fs/promises'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { installPackages, missingPackages } from '../../src/bundle/host-packages.js'
import { asDiskFull, requireSpace } from '../../src/bundle/space.js'
import { problemError } from '../../src/model/problem.js'
import { dir, ensure, newPinsForEachTest, pinsDir } from './support/ensure-fixture.js'
import { tinyBundle } from './support/tiny.js'

newPinsForEachTest()

describe('ensureBundle', () => {
  it('rejects an unknown version before it does anything', async () => {
    const failure = ensure({ kubernetesVersion: 'v1.99.0' })
    await expect(failure).rejects.toMatchObject({
      problem: { code: 'Q2009', data: { have: 'any patch of v1.31 to v1.38', want: 'v1.99.0' } },
    })
    expect(await readdir(dir)).toEqual(['pins'])
  })

  it('fails if modules are requested without Go', async () => {
    process.env.PATH = join(dir, 'nothing')
    await expect(ensure()).rejects.toMatchObject({ problem: { code: 'Q2001' } })
  })

  it('fails before any work without enough space', async () => {
    const failure = ensure({ source: 'releases', neededBytes: 2 ** 60 })
    await expect(failure).rejects.toMatchObject({
      problem: { code: 'Q2003', data: { where: expect.stringContaining(join(dir, 'cache')) } },
    })
  })

  it('finds a ready bundle without Go, space or output', async () => {
    await tinyBundle(join(dir, 'cache'), pinsDir)
    process.env.PATH = join(dir, 'nothing')

    const events: unknown[] = []
    await ensure()

    const bundle = await ensure({ neededBytes: 2 ** 60, emit: (event) => events.push(event) })
    expect(bundle.kubernetesVersion).toBe('v1.36.3')
    expect(events).toEqual([])
  })
})

describe('a full disk', () => {
  it('is reported as such for every kind of error', async () => {
    await expect(requireSpace(dir, 1)).resolves.toBeUndefined()

    const nodeError = Object.assign(new Error('write'), { code: 'ENOSPC' })
    const commandError = problemError('command-failed', {
      command: 'tar',
      exit: 2,
      stderr: 'tar: x: No space left on device',
    })

    for (const error of [nodeError, commandError]) {
      expect(asDiskFull(error, 'x')).toMatchObject({ problem: { code: 'Q2003' }, cause: error })
    }

    const unrelatedError = problemError('build-failed', { module: 'x', output: 'syntax error' })
    expect(asDiskFull(unrelatedError, 'x')).toBe(unrelatedError)
  })
})

describe('local packages', () => {
  it('are detected by their files', () => {
    expect(missingPackages('pause', () => true)).toEqual([])
    expect(missingPackages('pause', (file) => file !== '/usr/bin/gcc')).toEqual(['gcc'])
    expect(missingPackages('lab', (file) => file !== '/usr/sbin/ip')).toEqual([])
    expect(missingPackages('lab', (file) => !/\/(ip|sysctl)$/.test(file))).toEqual([
      'iproute2',
      'procps',
    ])
  })

  it('are listed in the error if they cannot be installed', async () => {
    const failure = installPackages(() => undefined, 'rootfs', ['mmdebstrap', 'gcc'], 1000)
    await expect(failure).rejects.toMatchObject({
      problem: { code: 'Q2004', data: { packages: 'mmdebstrap gcc' } },
    })
  })

  it('cause no output if all are installed', async () => {
    await expect(
      installPackages(() => expect.unreachable(), 'rootfs', [], 1000),
    ).resolves.toBeUndefined()
  })
})
