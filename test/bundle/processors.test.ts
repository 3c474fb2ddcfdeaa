import { execFileSync } from 'node:child_process'
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { afterAll, beforeAll, expect, it, vi } from 'vitest'
import { getLocalArch } from '../../src/base/architecture.js'
import { openCache } from '../../src/bundle/cache.js'
import { ensureBundle } from '../../src/bundle/ensure.js'
import { exportBundle } from '../../src/bundle/export.js'
import { importBundle } from '../../src/bundle/import.js'
import { readSelectedPins } from '../../src/bundle/pins.js'
import { defaults } from '../../src/config/defaults.js'
import { readImageArchive } from '../../src/image/read-archive.js'
import { directories, otherProcessor } from '../image/images.js'
import { mirrorOf } from './mirror.js'
import { releaseServer } from './release-server.js'

const directory = directories()
const { kubernetesVersion } = defaults
const optional = ['metallb', 'metrics-server', 'local-path', 'network-policies']
const emit = () => undefined
const cache = openCache(directory())
const path = process.env.PATH

/** A layer with these files. /bin is a link, as in newer distributions. */
const layerWith = (...paths: string[]) => {
  const root = directory()
  for (const path of paths) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), path)
  }

  symlinkSync('usr/bin', join(root, 'bin'))
  return execFileSync('tar', ['-cz', '-C', root, '.'])
}

/** A mirror in which each program is a text with its name and architecture. */
const mirror = async (processor: string, tools: string[]) => {
  const dir = directory()
  const names = (await readSelectedPins({ kubernetesVersion, optional })).releases.flatMap(
    ({ programs }) => programs,
  )
  for (const name of names) writeFileSync(join(dir, name), `${name} ${processor}`)

  const binaries = Object.fromEntries(names.map((name) => [name, join(dir, name)]))
  const bases = {
    kubernetes: layerWith('usr/local/bin/kube-proxy', ...tools),
    agnhost: layerWith('usr/bin/sh', 'usr/bin/mkdir', 'usr/bin/rm'),
  }

  const { files, pinsDir } = await mirrorOf(
    [{ kubernetesVersion, processor, optional, binaries, bases }],
    dir,
    { isCompressed: true },
  )

  const server = await releaseServer(files)
  vi.stubEnv('QUORATE_RELEASES_URL', server.url)
  return { pinsDir, close: server.close }
}

const build = async (processor: string, tools = ['usr/bin/sh', 'usr/sbin/nft'], into = cache) => {
  const { pinsDir, close } = await mirror(processor, tools)
  // Neither Go nor apt nor a compiler.
  vi.stubEnv('PATH', '')

  const options = {
    kubernetesVersion,
    optional,
    processor,
    source: 'auto',
    forLab: false,
    neededBytes: 0,
    cache: into,
    pinsDir,
    emit,
  } as const

  return ensureBundle(options).finally(() => {
    vi.stubEnv('PATH', path)
    return close()
  })
}

const bundles = {}

beforeAll(async () => {
  for (const processor of [getLocalArch(), otherProcessor]) {
    bundles[processor] = await build(processor)
  }
})

afterAll(() => vi.unstubAllEnvs())

it.each([getLocalArch(), otherProcessor])(
  'a bundle for %s with all add-ons needs no program of this computer',
  async (processor) => {
    const { layer, images } = bundles[processor]
    expect(readFileSync(join(layer, 'usr/local/bin/kubelet'), 'utf8')).toBe(`kubelet ${processor}`)

    const filesOf = async (name: string) => {
      const blobs = directory()
      const [entry] = await readImageArchive(
        images.find(({ reference }) => reference.includes(name)).archive,
        blobs,
        {
          platform: `linux/${processor}`,
        },
      )

      const root = directory()
      for (const { digest } of (await entry.read()).blobs.slice(1)) {
        execFileSync('tar', ['-xf', join(blobs, 'blobs', digest.replace(':', '/')), '-C', root])
      }
      return (...paths: string[]) => paths.map((path) => readFileSync(join(root, path), 'utf8'))
    }

    expect((await filesOf('kube-proxy'))('usr/sbin/nft')).toEqual(['usr/sbin/nft'])
    expect((await filesOf('network-policies'))('bin/sh', 'bin/netpol')).toEqual([
      'usr/bin/sh',
      `kube-network-policies ${processor}`,
    ])
    expect((await filesOf('local-path'))('bin/rm', 'usr/bin/local-path-provisioner')).toEqual([
      'usr/bin/rm',
      `local-path-provisioner ${processor}`,
    ])
    expect((await filesOf('metrics-server'))('metrics-server')).toEqual([
      `metrics-server ${processor}`,
    ])
  },
)

it('both have the same digest, and travel in one archive', async () => {
  expect(bundles[otherProcessor].digest).toBe(bundles[getLocalArch()].digest)

  const [archive, other] = [join(directory(), 'bundle.tar'), openCache(directory())]
  await exportBundle(archive, { cache, emit })
  await importBundle(archive, { cache: other, emit, forLab: false })

  for (const processor of Object.keys(bundles)) {
    const options = {
      kubernetesVersion,
      optional,
      processor,
      source: 'auto',
      forLab: false,
      cache: other,
      emit,
      neededBytes: 2 ** 60,
    } as const

    expect(readFileSync((await ensureBundle(options)).binaries.etcd, 'utf8')).toBe(
      `etcd ${processor}`,
    )
  }
})

it('an image whose base lacks a program is not made without it', async () => {
  await expect(
    build(otherProcessor, ['usr/sbin/nft'], openCache(directory())),
  ).rejects.toMatchObject({
    problem: { code: 'Q2018', data: { image: expect.stringContaining('network-policies') } },
  })
})

it('refuses to compile for another architecture', async () => {
  const options = {
    kubernetesVersion,
    processor: otherProcessor,
    source: 'modules',
    forLab: false,
    cache: openCache(directory()),
    emit,
  } as const

  await expect(ensureBundle(options)).rejects.toMatchObject({
    problem: { data: { remedy: 'use --source releases' } },
  })
})
