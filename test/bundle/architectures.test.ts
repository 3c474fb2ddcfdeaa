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
import { otherArch, useTempDirectories } from '../image/support/images.js'
import { buildReleaseMirror } from './support/mirror.js'
import { startReleaseServer } from './support/release-server.js'

const newDirectory = useTempDirectories()
const { kubernetesVersion } = defaults
const optional = ['metallb', 'metrics-server', 'local-path', 'network-policies']
const emit = () => undefined
const cache = openCache(newDirectory())
const path = process.env.PATH

/** A layer with these files. /bin is a link, as in newer distributions. */
const buildLayer = (...paths: string[]) => {
  const root = newDirectory()
  for (const path of paths) {
    mkdirSync(dirname(join(root, path)), { recursive: true })
    writeFileSync(join(root, path), path)
  }

  symlinkSync('usr/bin', join(root, 'bin'))
  return execFileSync('tar', ['-cz', '-C', root, '.'])
}

/** A mirror in which each binary is a text file with its name and architecture. */
const startMirror = async (arch: string, tools: string[]) => {
  const dir = newDirectory()
  const names = (await readSelectedPins({ kubernetesVersion, optional })).releases.flatMap(
    ({ programs }) => programs,
  )
  for (const name of names) writeFileSync(join(dir, name), `${name} ${arch}`)

  const binaries = Object.fromEntries(names.map((name) => [name, join(dir, name)]))
  const bases = {
    kubernetes: buildLayer('usr/local/bin/kube-proxy', ...tools),
    agnhost: buildLayer(
      'usr/bin/sh',
      'usr/bin/mkdir',
      'usr/bin/rm',
      'usr/bin/sleep',
      'usr/bin/curl',
    ),
  }

  const { files, pinsDir } = await buildReleaseMirror(
    [{ kubernetesVersion, processor: arch, optional, binaries, bases }],
    dir,
    { isCompressed: true },
  )

  const server = await startReleaseServer(files)
  vi.stubEnv('QUORATE_RELEASES_URL', server.url)
  return { pinsDir, close: server.close }
}

const build = async (arch: string, tools = ['usr/bin/sh', 'usr/sbin/nft'], targetCache = cache) => {
  const { pinsDir, close } = await startMirror(arch, tools)
  // Neither Go nor apt nor a compiler.
  vi.stubEnv('PATH', '')

  const options = {
    kubernetesVersion,
    optional,
    processor: arch,
    source: 'auto',
    forLab: false,
    neededBytes: 0,
    cache: targetCache,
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
  for (const arch of [getLocalArch(), otherArch]) {
    bundles[arch] = await build(arch)
  }
})

afterAll(() => vi.unstubAllEnvs())

it.each([getLocalArch(), otherArch])(
  'a bundle for %s with all add-ons needs no local tools',
  async (arch) => {
    const { layer, images } = bundles[arch]
    expect(readFileSync(join(layer, 'usr/local/bin/kubelet'), 'utf8')).toBe(`kubelet ${arch}`)

    const unpackImage = async (name: string) => {
      const blobs = newDirectory()
      const [entry] = await readImageArchive(
        images.find(({ reference }) => reference.includes(name)).archive,
        blobs,
        {
          platform: `linux/${arch}`,
        },
      )

      const root = newDirectory()
      for (const { digest } of (await entry.read()).blobs.slice(1)) {
        execFileSync('tar', ['-xf', join(blobs, 'blobs', digest.replace(':', '/')), '-C', root])
      }
      return (...paths: string[]) => paths.map((path) => readFileSync(join(root, path), 'utf8'))
    }

    expect((await unpackImage('kube-proxy'))('usr/sbin/nft')).toEqual(['usr/sbin/nft'])
    expect((await unpackImage('network-policies'))('bin/sh', 'bin/netpol')).toEqual([
      'usr/bin/sh',
      `kube-network-policies ${arch}`,
    ])
    expect((await unpackImage('local-path'))('bin/rm', 'usr/bin/local-path-provisioner')).toEqual([
      'usr/bin/rm',
      `local-path-provisioner ${arch}`,
    ])
    expect((await unpackImage('metrics-server'))('metrics-server')).toEqual([
      `metrics-server ${arch}`,
    ])
  },
)

it('the bundles of both architectures have the same digest, and are exported in one archive', async () => {
  expect(bundles[otherArch].digest).toBe(bundles[getLocalArch()].digest)

  const [archive, otherCache] = [join(newDirectory(), 'bundle.tar'), openCache(newDirectory())]
  await exportBundle(archive, { cache, emit })
  await importBundle(archive, { cache: otherCache, emit, forLab: false })

  for (const arch of Object.keys(bundles)) {
    const options = {
      kubernetesVersion,
      optional,
      processor: arch,
      source: 'auto',
      forLab: false,
      cache: otherCache,
      emit,
      neededBytes: 2 ** 60,
    } as const

    expect(readFileSync((await ensureBundle(options)).binaries.etcd, 'utf8')).toBe(`etcd ${arch}`)
  }
})

it('fails if a required binary is missing from a base image', async () => {
  await expect(build(otherArch, ['usr/sbin/nft'], openCache(newDirectory()))).rejects.toMatchObject(
    {
      problem: { code: 'Q2018', data: { image: expect.stringContaining('network-policies') } },
    },
  )
})

it('refuses to compile for another architecture', async () => {
  const options = {
    kubernetesVersion,
    processor: otherArch,
    source: 'modules',
    forLab: false,
    cache: openCache(newDirectory()),
    emit,
  } as const

  await expect(ensureBundle(options)).rejects.toMatchObject({
    problem: { data: { remedy: 'use --source releases' } },
  })
})
