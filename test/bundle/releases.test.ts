import { createHash, randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, readdir, readFile, rm, stat } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { getLocalArch } from '../../src/base/architecture.js'
import { openCache } from '../../src/bundle/cache.js'
import { downloadReleases } from '../../src/bundle/from-releases.js'
import type { ReleasePin } from '../../src/bundle/pins.js'
import { tarEnd, tarHeader, tarPadding } from '../../src/bundle/tar-write.js'
import type { EventBody } from '../../src/model/event.js'
import { hexDigest, type RequestInterceptor, startReleaseServer } from './support/release-server.js'

const arch = getLocalArch()
const fakeBinary = (name: string) => Buffer.from(`#!/bin/sh\necho ${name}\n`.repeat(200))

const tar = (files: Record<string, Buffer>): Buffer =>
  Buffer.concat([
    ...Object.entries(files).flatMap(([path, body]) => [
      tarHeader(path, body.length, 0o755, '0'),
      body,
      tarPadding(body.length),
    ]),
    tarEnd(),
  ])

const etcdArchive = gzipSync(
  tar({
    [`etcd-${arch}/README`]: Buffer.from('x'),
    [`etcd-${arch}/etcd`]: fakeBinary('etcd'),
    [`./etcd-${arch}/etcdctl`]: fakeBinary('etcdctl'),
  }),
)

const base = gzipSync(
  tar({ 'etc/passwd': Buffer.from('root'), agnhost: Buffer.from('an older one') }),
)

const top = gzipSync(tar({ agnhost: fakeBinary('agnhost') }))
const json = (value: unknown) => Buffer.from(JSON.stringify(value))

const manifest = json({
  layers: [base, top].map((layer) => ({
    digest: `sha256:${hexDigest(layer)}`,
    size: layer.length,
  })),
})

const index = json({
  manifests: [
    { digest: `sha256:${'0'.repeat(64)}`, platform: { os: 'linux', architecture: 'none' } },
    { digest: `sha256:${hexDigest(manifest)}`, platform: { os: 'linux', architecture: arch } },
  ],
})

const filePin: ReleasePin = {
  name: 'runc',
  url: `https://dl.example/bin/runc.${arch}`,
  digest: `sha256:${hexDigest(fakeBinary('runc'))}`,
  programs: ['runc'],
}

const archivePin: ReleasePin = {
  name: 'etcd',
  url: `https://hub.example/etcd-${arch}.tar.gz`,
  digest: `sha512:${createHash('sha512').update(etcdArchive).digest('hex')}`,
  unpack: `etcd-${arch}/{program}`,
  programs: ['etcd', 'etcdctl'],
}

const imagePin: ReleasePin = {
  name: 'agnhost',
  image: 'registry.example/test/agnhost:1.0',
  digest: `sha256:${hexDigest(index)}`,
  unpack: 'agnhost',
  programs: ['agnhost'],
}

const runc = `/mirror/dl.example/bin/runc.${arch}`
const image = '/mirror/registry.example/v2/test/agnhost'

const files: Record<string, Buffer> = {
  [runc]: fakeBinary('runc'),
  [`/mirror/hub.example/etcd-${arch}.tar.gz`]: etcdArchive,
  [`${image}/manifests/sha256:${hexDigest(index)}`]: index,
  [`${image}/manifests/sha256:${hexDigest(manifest)}`]: manifest,
  [`${image}/blobs/sha256:${hexDigest(base)}`]: base,
  [`${image}/blobs/sha256:${hexDigest(top)}`]: top,
}

let root: string
let server: Awaited<ReturnType<typeof startReleaseServer>>
const events: EventBody[] = []

const serve = async (overrides: Record<string, Buffer> = {}, interceptor?: RequestInterceptor) => {
  server = await startReleaseServer({ ...files, ...overrides }, interceptor)
  vi.stubEnv('QUORATE_RELEASES_URL', `${server.url}/mirror/`)
}

const fetchAll = (...pins: ReleasePin[]) =>
  downloadReleases(openCache(root), pins, (event) => events.push(event), {
    retry: { stallMs: 5000, attempts: 2, pauseMs: 1 },
  })

beforeEach(async () => {
  root = await mkdtemp(join(tmpdir(), 'quorate-releases-'))
  events.length = 0
})

afterEach(async () => {
  vi.unstubAllEnvs()
  await server.close()
  await rm(root, { recursive: true, force: true })
})

describe('binaries from releases', () => {
  it('come from files, archives and images, and are downloaded once', async () => {
    await serve()
    const binaries = await fetchAll(filePin, archivePin, imagePin)
    expect(Object.keys(binaries).sort()).toEqual(['agnhost', 'etcd', 'etcdctl', 'runc'])

    for (const [name, path] of Object.entries(binaries)) {
      expect(await readFile(path)).toEqual(fakeBinary(name))
      expect((await stat(path)).mode & 0o777).toBe(0o755)
    }

    expect(await readdir(join(root, 'downloads'))).toEqual([])
    // The last layer contains the binary, so the first one is not downloaded.
    expect(server.requests.map((request) => request.path)).not.toContain(
      `${image}/blobs/sha256:${hexDigest(base)}`,
    )

    const requestCount = server.requests.length
    expect(await fetchAll(filePin, archivePin, imagePin)).toEqual(binaries)
    expect(server.requests).toHaveLength(requestCount)
  })

  it('report progress in bytes up to the total', async () => {
    await serve()
    await fetchAll(filePin, archivePin)

    const progress = events.filter((event) => event.type === 'step.progress')
    const totalBytes = fakeBinary('runc').length + etcdArchive.length
    expect(progress.at(-1)).toMatchObject({ done: totalBytes, total: totalBytes, unit: 'bytes' })
    // All sizes are requested before the first download, so the total does not change.
    expect(new Set(progress.slice(3).map((event) => event.total))).toEqual(new Set([totalBytes]))
  })

  it('come from an archive that continues after them', async () => {
    // More than the buffers of the streams hold, and random, so that its compressed form is as
    // long.
    const rest = {
      'kubernetes/LICENSES': randomBytes(6 << 20),
      'kubernetes/kubernetes-src.tar.gz': randomBytes(1 << 20),
    }
    const longArchive = gzipSync(
      tar({ 'kubernetes/server/bin/kubelet': fakeBinary('kubelet'), ...rest }),
      {
        level: 1,
      },
    )

    await serve({ '/mirror/dl.example/server.tar.gz': longArchive })
    const digest = `sha256:${hexDigest(longArchive)}`
    const unpack = 'kubernetes/server/bin/{program}'

    const { kubelet = '' } = await fetchAll({
      name: 'k8s',
      url: 'https://dl.example/server.tar.gz',
      digest,
      unpack,
      programs: ['kubelet'],
    })

    expect(await readFile(kubelet)).toEqual(fakeBinary('kubelet'))
  })

  it('are rejected if the digest differs, with both digests', async () => {
    await serve({ [runc]: Buffer.from('something else') })
    await expect(fetchAll(filePin)).rejects.toMatchObject({
      problem: {
        code: 'Q2006',
        data: {
          expected: `sha256:${hexDigest(fakeBinary('runc'))}`,
          found: `sha256:${hexDigest('something else')}`,
        },
      },
    })
    expect(await readdir(join(root, 'objects')).catch(() => [])).toEqual([])
    expect(events.at(-1)).toMatchObject({ type: 'step.failed', problem: { code: 'Q2006' } })
  })

  it('are never downloaded without a pinned digest', async () => {
    await serve()
    const { digest: _, ...pinWithoutDigest } = archivePin
    await expect(fetchAll(pinWithoutDigest)).rejects.toMatchObject({
      problem: { code: 'Q2007', data: { reason: expect.stringContaining('releases.sum') } },
    })
    expect(server.requests).toEqual([])
  })

  it('fail if the archive does not contain them', async () => {
    await serve()
    const failure = fetchAll({ ...archivePin, programs: ['etcd', 'etcdutl'] })
    await expect(failure).rejects.toMatchObject({
      problem: { code: 'Q2007', data: { reason: `no etcd-${arch}/etcdutl in it` } },
    })
  })

  it('fail if a manifest does not match its digest', async () => {
    await serve({ [`${image}/manifests/sha256:${hexDigest(manifest)}`]: json({ layers: [] }) })
    await expect(fetchAll(imagePin)).rejects.toMatchObject({ problem: { code: 'Q2006' } })
  })

  it('come from a registry that requires an anonymous token', async () => {
    await serve(
      { '/token?service=s&scope=pull': json({ token: 'anyone' }) },
      (request, response) => {
        if (!request.url?.startsWith(image) || request.headers.authorization === 'Bearer anyone') {
          return false
        }

        response
          .writeHead(401, {
            'www-authenticate': `Bearer realm="${server.url}/token",service="s",scope="pull"`,
          })
          .end()

        return true
      },
    )

    const { agnhost = '' } = await fetchAll(imagePin)
    expect(await readFile(agnhost)).toEqual(fakeBinary('agnhost'))
  })

  it('leave no running downloads after a failure', async () => {
    const pendingResponses: Promise<unknown>[] = []
    await serve(
      { [`/mirror/hub.example/etcd-${arch}.tar.gz`]: Buffer.from('something else') },
      async (request, response) => {
        if (request.method === 'HEAD') return false

        // The failure happens while the other download is running.
        while (request.url?.includes('etcd') && pendingResponses.length < 1) {
          await new Promise((done) => setTimeout(done, 5))
        }
        if (!request.url?.includes('runc')) return false

        pendingResponses.push(once(response, 'close'))
        return true
      },
    )

    await expect(fetchAll(archivePin, filePin)).rejects.toMatchObject({
      problem: { code: 'Q2006' },
    })

    // These requests are aborted before their own deadline of 30 s, and are not repeated.
    await Promise.all(pendingResponses)
    const requestCount = server.requests.length
    await new Promise((done) => setTimeout(done, 100))
    expect(server.requests).toHaveLength(requestCount)
  }, 25_000)
})
