import { mkdir, mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { openCache } from '../../src/bundle/cache.js'
import { type BundleOptions, ensureBundle } from '../../src/bundle/ensure.js'
import { pruneCache } from '../../src/bundle/prune.js'
import { findBinaries } from '../../src/bundle/ready.js'
import { completeVersions, pinnedModules } from '../../src/config/component-versions.js'
import { defaults } from '../../src/config/defaults.js'
import { problemCodes } from '../../src/model/problem-codes.js'
import { hexDigest, startReleaseServer } from './support/release-server.js'

const pinned = completeVersions()
const pinsText = `
modules:
- { name: runc, module: {runcModule}, programs: [{ tool: runc, as: runc, version: {runc} }] }
- name: others
  module: {corednsModule}
  programs: [{ tool: a, as: containerd, version: {coredns} }, { tool: b, as: ctr, version: {coredns} }]
releases:
- name: runc
  url: https://dl.example/v{runc}/runc.bin
  checksums: https://dl.example/v{runc}/runc.sha256sum
  programs: [runc]
- { name: containerd, url: 'https://dl.example/other', programs: [containerd] }
- { name: ctr, url: 'https://dl.example/other', programs: [ctr] }
- { name: pause, url: 'https://dl.example/other', programs: [pause] }
install: { /usr/local/bin: [runc] }
images: []
debian: { suite: none, packages: [], disable: [], mask: [] }
`

let dir: string
let files: Record<string, Buffer>
let server: Awaited<ReturnType<typeof startReleaseServer>>

/** Publishes runc as its project does, with a signed list of the checksums of all files. */
const publish = (version: string, content: string, checksum = hexDigest(content)): void => {
  files[`/dl.example/v${version}/runc.bin`] = Buffer.from(content)
  files[`/dl.example/v${version}/runc.sha256sum`] = Buffer.from(
    `-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA256\n\n${hexDigest('other')}  runc.bin.asc\n${checksum}  runc.bin\n-----BEGIN PGP SIGNATURE-----\n`,
  )
}

const ensure = (runc?: string, options: Partial<BundleOptions> = {}) =>
  ensureBundle({
    kubernetesVersion: defaults.kubernetesVersion,
    componentVersions: runc ? { runc } : {},
    source: 'releases',
    forLab: false,
    neededBytes: 0,
    emit: () => {},
    cache: openCache(join(dir, 'cache')),
    pinsDir: join(dir, 'pins'),
    ...options,
  })

const takeRequests = (): string[] => server.requests.splice(0).map(({ path }) => path)
const patchUrl = 'https://dl.example/v1.5.90/runc.bin'
const mismatch = { problem: { code: problemCodes['digest-mismatch'] } }

beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'quorate-components-'))
  for (const module of [pinnedModules.runc[pinned.runc], pinnedModules.coredns[pinned.coredns]]) {
    await mkdir(join(dir, 'pins', module), { recursive: true })
  }

  await writeFile(join(dir, 'pins/bundle.yaml'), pinsText)
  await writeFile(
    join(dir, 'pins/releases.sum'),
    `https://dl.example/v${pinned.runc}/runc.bin sha256:${hexDigest('pinned')}\n` +
      `https://dl.example/other sha256:${hexDigest('other')}\n`,
  )

  files = { '/dl.example/other': Buffer.from('other') }
  publish(pinned.runc, 'pinned')
  publish('1.5.90', 'patch')
  server = await startReleaseServer(files)
  vi.stubEnv('QUORATE_RELEASES_URL', server.url)
})

afterEach(async () => {
  vi.unstubAllEnvs()
  await server.close()
  await rm(dir, { recursive: true, force: true })
})

it('a pinned digest decides, whatever the server publishes', async () => {
  publish(pinned.runc, 'replaced')
  await expect(ensure()).rejects.toMatchObject(mismatch)
})

it('another patch is verified with its published checksum, and nothing else is fetched', async () => {
  const pinnedBundle = await ensure()
  expect(pinnedBundle.downloadDigests).toBeUndefined()
  takeRequests()

  const bundle = await ensure('1.5.90', { source: 'auto' })
  expect(await readFile(join(bundle.layer, 'usr/local/bin/runc'), 'utf8')).toBe('patch')
  expect(bundle).toMatchObject({
    versions: { runc: 'v1.5.90' },
    downloadDigests: { [patchUrl]: `sha256:${hexDigest('patch')}` },
  })
  expect(bundle.digest).not.toBe(pinnedBundle.digest)
  expect(takeRequests()).toEqual([
    '/dl.example/v1.5.90/runc.sha256sum',
    '/dl.example/v1.5.90/runc.bin',
  ])

  await ensure('1.5.90', { downloadDigests: bundle.downloadDigests })
  expect(takeRequests()).toEqual([])
})

it('a patch that differs from its published checksum is refused', async () => {
  publish('1.5.90', 'damaged', hexDigest('patch'))
  await expect(ensure('1.5.90')).rejects.toMatchObject(mismatch)
})

it('a patch that does not exist is reported with its address', async () => {
  await ensure()
  await expect(ensure('1.5.91')).rejects.toMatchObject({
    problem: {
      code: problemCodes['download-failed'],
      data: { url: expect.stringContaining('v1.5.91/runc.sha256sum') },
    },
  })
})

it('a recorded digest refuses another file, from the server and from the cache', async () => {
  const downloadDigests = { [patchUrl]: `sha256:${hexDigest('patch')}` }
  publish('1.5.90', 'replaced')
  await expect(ensure('1.5.90', { downloadDigests })).rejects.toMatchObject(mismatch)

  await ensure('1.5.90')
  await expect(ensure('1.5.90', { downloadDigests })).rejects.toMatchObject(mismatch)

  publish('1.5.90', 'patch')
  const { binaries } = await ensure('1.5.90', { downloadDigests })
  expect(await readFile(binaries.runc, 'utf8')).toBe('patch')
})

it('the bundle of an earlier release survives pruning, and needs no download', async () => {
  const { digest } = await ensure('1.5.90')
  const pinsDir = join(dir, 'pins')
  await writeFile(join(pinsDir, 'bundle.yaml'), `# A later release.${pinsText}`)

  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 24 * 3_600_000 })
  const pruning = pruneCache(openCache(join(dir, 'cache')), { used: [], pinsDir })
  expect((await pruning.finally(() => vi.useRealTimers())).names).toEqual([])

  takeRequests()
  expect(await ensure('1.5.90')).toMatchObject({ digest })
  expect(takeRequests()).toEqual([])
})

it.each([
  { kubernetesVersion: 'v1.60.0' },
  { kubernetesVersion: defaults.kubernetesVersion, componentVersions: { etcd: '3.20.1' } },
])('a cluster of a later release has no cached binaries, and gets none: %j', async (desired) => {
  expect(await findBinaries(desired)).toBeUndefined()
  await expect(ensure(undefined, desired)).rejects.toMatchObject({
    problem: { code: problemCodes['version-not-in-bundle'] },
  })
})
