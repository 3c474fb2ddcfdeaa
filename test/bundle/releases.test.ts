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
import { digestOf, releaseServer, type Trouble } from './release-server.js'

const arch = getLocalArch()
const program = (name: string) => Buffer.from(`#!/bin/sh\necho ${name}\n`.repeat(200))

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
    [`etcd-${arch}/etcd`]: program('etcd'),
    [`./etcd-${arch}/etcdctl`]: program('etcdctl'),
  }),
)

const base = gzipSync(
  tar({ 'etc/passwd': Buffer.from('root'), agnhost: Buffer.from('an older one') }),
)

const top = gzipSync(tar({ agnhost: program('agnhost') }))
const json = (value: unknown) => Buffer.from(JSON.stringify(value))

const manifest = json({
  layers: [base, top].map((l) => ({ digest: `sha256:${digestOf(l)}`, size: l.length })),
})

const index = json({
  manifests: [
    { digest: `sha256:${'0'.repeat(64)}`, platform: { os: 'linux', architecture: 'none' } },
    { digest: `sha256:${digestOf(manifest)}`, platform: { os: 'linux', architecture: arch } },
  ],
})

const plain: ReleasePin = {
  name: 'runc',
  url: `https://dl.example/bin/runc.${arch}`,
  digest: `sha256:${digestOf(program('runc'))}`,
  programs: ['runc'],
}

const archived: ReleasePin = {
  name: 'etcd',
  url: `https://hub.example/etcd-${arch}.tar.gz`,
  digest: `sha512:${createHash('sha512').update(etcdArchive).digest('hex')}`,
  unpack: `etcd-${arch}/{program}`,
  programs: ['etcd', 'etcdctl'],
}

const imaged: ReleasePin = {
  name: 'agnhost',
  image: 'registry.example/test/agnhost:1.0',
  digest: `sha256:${digestOf(index)}`,
  unpack: 'agnhost',
  programs: ['agnhost'],
}

const runc = `/mirror/dl.example/bin/runc.${arch}`
const image = '/mirror/registry.example/v2/test/agnhost'

const files: Record<string, Buffer> = {
  [runc]: program('runc'),
  [`/mirror/hub.example/etcd-${arch}.tar.gz`]: etcdArchive,
  [`${image}/manifests/sha256:${digestOf(index)}`]: index,
  [`${image}/manifests/sha256:${digestOf(manifest)}`]: manifest,
  [`${image}/blobs/sha256:${digestOf(base)}`]: base,
  [`${image}/blobs/sha256:${digestOf(top)}`]: top,
}

let root: string
let server: Awaited<ReturnType<typeof releaseServer>>
const events: EventBody[] = []

const serve = async (changed: Record<string, Buffer> = {}, trouble?: Trouble) => {
  server = await releaseServer({ ...files, ...changed }, trouble)
  vi.stubEnv('QUORATE_RELEASES_URL', `${server.url}/mirror/`)
}

const fetchAll = (...pins: ReleasePin[]) =>
  downloadReleases(openCache(root), pins, (e) => events.push(e), {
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

describe('programs from releases', () => {
  it('come from files, archives and images, and are downloaded once', async () => {
    await serve()
    const programs = await fetchAll(plain, archived, imaged)
    expect(Object.keys(programs).sort()).toEqual(['agnhost', 'etcd', 'etcdctl', 'runc'])

    for (const [name, path] of Object.entries(programs)) {
      expect(await readFile(path)).toEqual(program(name))
      expect((await stat(path)).mode & 0o777).toBe(0o755)
    }

    expect(await readdir(join(root, 'downloads'))).toEqual([])
    // The last layer contains the program, so the first one is not downloaded.
    expect(server.asked.map((a) => a.path)).not.toContain(`${image}/blobs/sha256:${digestOf(base)}`)

    const asked = server.asked.length
    expect(await fetchAll(plain, archived, imaged)).toEqual(programs)
    expect(server.asked).toHaveLength(asked)
  })

  it('report progress in bytes up to the total', async () => {
    await serve()
    await fetchAll(plain, archived)

    const amounts = events.filter((event) => event.type === 'step.progress')
    const all = program('runc').length + etcdArchive.length
    expect(amounts.at(-1)).toMatchObject({ done: all, total: all, unit: 'bytes' })
    // All sizes are requested before the first download, so the total does not change.
    expect(new Set(amounts.slice(3).map((a) => a.total))).toEqual(new Set([all]))
  })

  it('come from an archive that continues after them', async () => {
    // More than the buffers of the streams hold, and random, so that its compressed form is as
    // long.
    const rest = {
      'kubernetes/LICENSES': randomBytes(6 << 20),
      'kubernetes/kubernetes-src.tar.gz': randomBytes(1 << 20),
    }
    const long = gzipSync(tar({ 'kubernetes/server/bin/kubelet': program('kubelet'), ...rest }), {
      level: 1,
    })

    await serve({ '/mirror/dl.example/server.tar.gz': long })
    const digest = `sha256:${digestOf(long)}`
    const unpack = 'kubernetes/server/bin/{program}'

    const { kubelet = '' } = await fetchAll({
      name: 'k8s',
      url: 'https://dl.example/server.tar.gz',
      digest,
      unpack,
      programs: ['kubelet'],
    })

    expect(await readFile(kubelet)).toEqual(program('kubelet'))
  })

  it('are rejected if the digest differs, with both digests', async () => {
    await serve({ [runc]: Buffer.from('something else') })
    await expect(fetchAll(plain)).rejects.toMatchObject({
      problem: {
        code: 'Q2006',
        data: {
          expected: `sha256:${digestOf(program('runc'))}`,
          found: `sha256:${digestOf('something else')}`,
        },
      },
    })
    expect(await readdir(join(root, 'objects')).catch(() => [])).toEqual([])
    expect(events.at(-1)).toMatchObject({ type: 'step.failed', problem: { code: 'Q2006' } })
  })

  it('are never downloaded without a pinned digest', async () => {
    await serve()
    const { digest: _, ...unknown } = archived
    await expect(fetchAll(unknown)).rejects.toMatchObject({
      problem: { code: 'Q2007', data: { reason: expect.stringContaining('releases.sum') } },
    })
    expect(server.asked).toEqual([])
  })

  it('fail if the archive does not contain them', async () => {
    await serve()
    const failure = fetchAll({ ...archived, programs: ['etcd', 'etcdutl'] })
    await expect(failure).rejects.toMatchObject({
      problem: { code: 'Q2007', data: { reason: `no etcd-${arch}/etcdutl in it` } },
    })
  })

  it('fail if a manifest does not match its digest', async () => {
    await serve({ [`${image}/manifests/sha256:${digestOf(manifest)}`]: json({ layers: [] }) })
    await expect(fetchAll(imaged)).rejects.toMatchObject({ problem: { code: 'Q2006' } })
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

    const { agnhost = '' } = await fetchAll(imaged)
    expect(await readFile(agnhost)).toEqual(program('agnhost'))
  })

  it('leave no running downloads after a failure', async () => {
    const held: Promise<unknown>[] = []
    await serve(
      { [`/mirror/hub.example/etcd-${arch}.tar.gz`]: Buffer.from('something else') },
      async (request, response) => {
        if (request.method === 'HEAD') return false

        // The failure happens while the other download is running.
        while (request.url?.includes('etcd') && held.length < 1) {
          await new Promise((done) => setTimeout(done, 5))
        }
        if (!request.url?.includes('runc')) return false

        held.push(once(response, 'close'))
        return true
      },
    )

    await expect(fetchAll(archived, plain)).rejects.toMatchObject({ problem: { code: 'Q2006' } })

    // These requests are aborted before their own deadline of 30 s, and are not repeated.
    await Promise.all(held)
    const asked = server.asked.length
    await new Promise((done) => setTimeout(done, 100))
    expect(server.asked).toHaveLength(asked)
  }, 25_000)
})
