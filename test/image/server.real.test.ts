import { once } from 'node:events'
import {
  mkdirSync,
  readdirSync,
  readFileSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { afterAll, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { getLocalArch } from '../../src/base/architecture.js'
import { sha256 } from '../../src/base/sha256.js'
import { blobPath } from '../../src/image/blobs.js'
import { imageRetentionMs, pruneImageCache } from '../../src/image/cache.js'
import { addLoadedImages } from '../../src/image/loaded.js'
import { openPuller } from '../../src/image/pull.js'
import { readImageArchive } from '../../src/image/read-archive.js'
import { createImageServer } from '../../src/image/server.js'
import { mayUnshare } from '../support/real/inside.js'
import { createTestImage, otherArch, run, useTempDirectories } from './support/images.js'
import { freePort, serve, startRegistry } from './support/registry.js'

const newDirectory = useTempDirectories()
const plainRegistry = await startRegistry(newDirectory())
afterAll(plainRegistry.stop)

beforeEach(() => {
  vi.unstubAllEnvs()
  for (const name of Object.keys(process.env)) {
    if (/_proxy$|^(SUDO_UID|DOCKER_CONFIG|XDG_CONFIG_HOME)$/i.test(name)) {
      vi.stubEnv(name, undefined)
    }
  }

  vi.stubEnv('HOME', newDirectory())
  vi.stubEnv('REGISTRY_AUTH_FILE', join(newDirectory(), 'auth.json'))
})

const startServer = async ({
  cache = newDirectory(),
  allowed = 'localhost',
  prefix = [] as string[],
  responseTimeoutMs = 60_000,
} = {}) => {
  const labs = newDirectory()
  const pull = openPuller({ directory: cache, prefix, allowed, onOffline: () => {} })
  const server = createImageServer({
    cache,
    pull,
    getLoadedDirectory: (lab) => join(labs, lab),
    log: () => {},
    responseTimeoutMs,
  }).listen(0, '127.0.0.1')

  await once(server, 'listening')
  onTestFinished(() => void server.close().closeAllConnections())

  const base = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  const request = (registry: string, path: string, init: RequestInit = {}, lab = 'demo') =>
    fetch(`${base}/${lab}/v2/${path}?ns=${registry}`, init)

  /**
   * Like containerd: resolves the name, then reads each part by its digest. Returns the digest of
   * the image, or the status line.
   */
  const pullAs = async (registry: string, version: string, lab = 'demo') => {
    const head = await request(registry, `web/manifests/${version}`, { method: 'HEAD' }, lab)
    if (!head.ok) return `${head.status} ${head.statusText}`

    const read = async (kind: string, digest: string) => {
      const bytes = Buffer.from(
        await (await request(registry, `web/${kind}/${digest}`, {}, lab)).arrayBuffer(),
      )
      expect(`sha256:${sha256(bytes)}`).toBe(digest)

      return bytes.toString()
    }

    const digest = String(head.headers.get('docker-content-digest'))
    let manifest = JSON.parse(await read('manifests', digest))
    expect(head.headers.get('content-type')).toBe(manifest.mediaType)

    const localManifest = manifest.manifests?.find(
      (candidate: { platform: { architecture: string } }) =>
        candidate.platform.architecture === getLocalArch(),
    )
    if (localManifest) manifest = JSON.parse(await read('manifests', localManifest.digest))
    for (const blob of [manifest.config, ...manifest.layers]) await read('blobs', blob.digest)

    return digest
  }

  return { base, cache, labs, request, pull: pullAs }
}

const pushImage = async (tag: string, architectures?: string[], registry = plainRegistry) => {
  const image = createTestImage(newDirectory(), architectures ? { processors: architectures } : {})
  await registry.push(image.archive, `web:${tag}`)
  return image
}

describe('a pull', () => {
  it('keeps the digest with a skopeo that has no --preserve-digests', async () => {
    const [bin, image] = [newDirectory(), createTestImage(newDirectory())]
    const name = `docker://${plainRegistry.host}/web:old`
    await run(
      'skopeo',
      'copy',
      '--format=v2s2',
      '--dest-tls-verify=false',
      `oci-archive:${image.archive}`,
      name,
    )

    const digest = `sha256:${sha256(await run('skopeo', 'inspect', '--raw', '--tls-verify=false', name))}`
    const refuse = `case "$*" in *--preserve-digests*) echo 'time="now" level=fatal msg="unknown flag: --preserve-digests"' >&2; exit 1 ;; esac`
    writeFileSync(join(bin, 'skopeo'), `#!/bin/sh\n${refuse}\nexec /usr/bin/skopeo "$@"\n`, {
      mode: 0o755,
    })
    vi.stubEnv('PATH', `${bin}:${process.env.PATH}`)

    expect(await (await startServer()).pull(plainRegistry.host, 'old')).toBe(digest)
  })

  it('downloads the layers of one platform once for all machines, and keeps the digest of the index', async () => {
    const [server, image] = await Promise.all([
      startServer(),
      pushImage('multi', [otherArch, getLocalArch()]),
    ])
    const versions = ['multi', 'multi', 'multi', image.digest, image.digest]

    expect(
      await Promise.all(versions.map((version) => server.pull(plainRegistry.host, version))),
    ).toEqual(versions.map(() => image.digest))
    expect(Object.values(image.layers).map(plainRegistry.downloads)).toEqual([0, 1])
  })

  it('keeps the digest of a manifest in the format of Docker', async () => {
    await plainRegistry.push(
      createTestImage(newDirectory(), { processors: [otherArch, getLocalArch()] }).archive,
      'web:docker',
      '--format=v2s2',
    )

    const raw = await run(
      'skopeo',
      'inspect',
      '--raw',
      '--tls-verify=false',
      `docker://${plainRegistry.host}/web:docker`,
    )

    expect(raw).toContain('vnd.docker.distribution.manifest.list')
    expect(await (await startServer()).pull(plainRegistry.host, 'docker')).toBe(
      `sha256:${sha256(raw)}`,
    )
  })

  it('follows a tag that moves, and does not hide that it was deleted', async () => {
    const server = await startServer()
    for (const _ of [1, 2]) {
      const { digest } = await pushImage('moves')
      expect(await server.pull(plainRegistry.host, 'moves')).toBe(digest)
    }

    await run('skopeo', 'delete', '--tls-verify=false', `docker://${plainRegistry.host}/web:moves`)
    expect(await server.pull(plainRegistry.host, 'moves')).toBe(
      `404 ${plainRegistry.host} has no such image`,
    )
  })

  it('resumes a layer from an offset', async () => {
    const [server, image] = await Promise.all([startServer(), pushImage('range')])
    await server.pull(plainRegistry.host, 'range')

    const rest = await server.request(plainRegistry.host, `web/blobs/${image.layer}`, {
      headers: { range: 'bytes=10-' },
    })
    expect([rest.status, Buffer.from(await rest.arrayBuffer())]).toEqual([
      206,
      readFileSync(blobPath(server.cache, image.layer)).subarray(10),
    ])
  })

  it('responds before a slow download has finished', async () => {
    const { digest, layer } = await pushImage('slow')
    let release = () => {}
    const released = new Promise<void>((done) => {
      release = done
    })

    const slowProxy = createServer((client) => {
      const registry = connect(plainRegistry.port, '127.0.0.1').on('error', () => {})
      registry.pipe(client.on('error', () => {}))
      client.on('data', async (chunk) => {
        if (chunk.includes(layer)) await released
        registry.write(chunk)
      })
    }).listen(0, '127.0.0.1')

    await once(slowProxy, 'listening')
    onTestFinished(() => void slowProxy.close())

    const [server, host] = [
      await startServer({ responseTimeoutMs: 100 }),
      `localhost:${(slowProxy.address() as AddressInfo).port}`,
    ]

    expect(
      (await server.request(host, 'web/manifests/slow')).headers.get('docker-content-digest'),
    ).toBe(digest)

    const response = await server.request(host, `web/blobs/${layer}`)
    release()
    expect(`sha256:${sha256(Buffer.from(await response.arrayBuffer()))}`).toBe(layer)
  })

  it('prefers the loaded images of its own lab', async () => {
    const [server, scratch, registryImage] = [
      await startServer(),
      newDirectory(),
      await pushImage('loaded'),
    ]
    const loadedImage = createTestImage(newDirectory(), { processors: [otherArch, getLocalArch()] })
    const [entry] = await readImageArchive(loadedImage.archive, scratch)

    await addLoadedImages(
      join(server.labs, 'guest'),
      scratch,
      entry ? [{ name: `${plainRegistry.host}/web:loaded`, image: await entry.read() }] : [],
    )

    expect(await server.pull(plainRegistry.host, 'loaded', 'guest')).toBe(loadedImage.digest)
    expect(await server.pull(plainRegistry.host, 'loaded', 'host')).toBe(registryImage.digest)
  })
})

describe('the cache', () => {
  it('serves a later server while the registry hangs or is gone, until it is pruned', async () => {
    const registry = await startRegistry(newDirectory())
    onTestFinished(registry.stop)

    const [first, image] = [
      await startServer(),
      await pushImage('1', [otherArch, getLocalArch()], registry),
    ]
    await first.pull(registry.host, '1')

    const laterServer = await startServer({ cache: first.cache })
    process.kill(registry.pid, 'SIGSTOP')
    expect(await laterServer.pull(registry.host, '1')).toBe(image.digest)

    await registry.stop()

    const backdateCache = () => {
      for (const name of readdirSync(first.cache, { recursive: true })) {
        utimesSync(join(first.cache, String(name)), 1, 1)
      }
    }

    backdateCache()
    expect([
      await laterServer.pull(registry.host, '1'),
      await laterServer.pull(registry.host, image.digest),
    ]).toEqual([image.digest, image.digest])
    expect(await pruneImageCache(first.cache, imageRetentionMs)).toEqual({ bytes: 0 })

    backdateCache()
    expect((await pruneImageCache(first.cache, imageRetentionMs)).bytes).toBeGreaterThan(0)
    expect(await laterServer.pull(registry.host, '1')).toBe(
      `502 ${registry.host} is unreachable: connection refused`,
    )
  })

  it('replaces a truncated layer', async () => {
    const [server, image] = await Promise.all([startServer(), pushImage('cut')])
    await server.pull(plainRegistry.host, 'cut')
    truncateSync(blobPath(server.cache, image.layer), 5)
    expect(await server.pull(plainRegistry.host, 'cut')).toBe(image.digest)
  })
})

describe('the cause of a failure is in the status line', () => {
  it.each([[[otherArch]], [[otherArch, 'riscv64']]])('an image for %s', async (architectures) => {
    await pushImage(`other-${architectures.length}`, architectures)
    expect(
      await (await startServer()).pull(plainRegistry.host, `other-${architectures.length}`),
    ).toBe(
      `403 the image is for ${architectures.map((arch) => `linux/${arch}`).join(', ')}, but the machines need linux/${getLocalArch()}`,
    )
  })

  it('a damaged layer in the registry', async () => {
    const data = newDirectory()
    const registry = await startRegistry(data)
    onTestFinished(registry.stop)

    const hex = (await pushImage('1', undefined, registry)).layer.slice(7)
    const path = join(data, 'data/docker/registry/v2/blobs/sha256', hex.slice(0, 2), hex, 'data')
    writeFileSync(path, readFileSync(path).fill(0, 30, 40))
    expect(await (await startServer()).pull(registry.host, '1')).toBe(
      `502 ${registry.host} sent content that does not match its digest`,
    )
  })

  it.skipIf(!mayUnshare())('a computer without a network', async () => {
    const server = await startServer({ prefix: ['unshare', '--net'], allowed: 'registry.test' })
    expect(await server.pull('registry.test', '1')).toBe(
      '502 the name registry.test cannot be resolved: check DNS or set HTTPS_PROXY',
    )
  })

  it('a computer without skopeo', async () => {
    const server = await startServer({ prefix: ['env', `PATH=${newDirectory()}`] })
    expect(await server.pull(plainRegistry.host, '1')).toContain('skopeo is not installed')
  })
})

it('lets nothing reach a registry but pulls from those that are allowed', async () => {
  const registry = await startRegistry(newDirectory())
  onTestFinished(registry.stop)

  const { host } = registry
  const server = await startServer()
  const requests = [
    ...['PUT', 'DELETE'].map((method) => server.request(host, 'web/manifests/1', { method })),
    server.request(host, 'web/blobs/uploads/', { method: 'POST' }),
    ...[
      '_catalog',
      'web/tags/list',
      'web/blobs/latest',
      'web/manifests/--help',
      'a%2f..%2fb/manifests/1',
    ].map((path) => server.request(host, path)),
    server.request(`127.0.0.1:${registry.port}`, 'web/manifests/1'),
  ]

  expect((await Promise.all(requests)).map(({ status }) => status)).toEqual([
    405, 405, 405, 404, 404, 404, 404, 404, 403,
  ])

  const tunnel = connect(Number(new URL(server.base).port), '127.0.0.1').end(
    `CONNECT ${host} HTTP/1.1\r\nHost: ${host}\r\n\r\n`,
  )
  expect((await tunnel.toArray()).join('')).toBe('')
  expect(registry.log()).not.toContain('HTTP/1.1')
})

describe.skipIf(!mayUnshare())('a registry with a private CA and a login', async () => {
  const keys = newDirectory()
  const [certificate, key, htpasswd] = [
    join(keys, 'ca.crt'),
    join(keys, 'key.pem'),
    join(keys, 'htpasswd'),
  ]

  const subject = ['-subj', '/CN=test', '-addext', 'subjectAltName=DNS:registry.test']
  await run(
    'openssl',
    'req',
    '-x509',
    '-newkey',
    'rsa:2048',
    '-nodes',
    '-days',
    '2',
    ...subject,
    '-keyout',
    key,
    '-out',
    certificate,
  )

  await run('htpasswd', '-Bbc', htpasswd, 'ada', 'secret')
  const registry = await startRegistry(newDirectory(), {
    tls: { certificate, key },
    auth: { htpasswd: { realm: 'test', path: htpasswd } },
  })

  afterAll(registry.stop)
  const image = createTestImage(newDirectory())
  await registry.push(image.archive, 'web:1', '--dest-creds=ada:secret')

  const host = `registry.test:${registry.port}`
  const auth = Buffer.from('ada:secret').toString('base64')

  // Names of loopback are exempt from TLS and from proxies, so the registry has another name, in a
  // private /etc/hosts.
  writeFileSync(join(keys, 'hosts'), '127.0.0.1 localhost registry.test\n')
  const prefix = [
    'unshare',
    '--mount',
    'sh',
    '-c',
    'mount --bind "$0" /etc/hosts && exec "$@"',
    join(keys, 'hosts'),
  ]

  const pull = async () => (await startServer({ allowed: 'registry.test', prefix })).pull(host, '1')

  const write = (path: string, content: object | string) => {
    mkdirSync(join(path, '..'), { recursive: true })
    writeFileSync(path, typeof content === 'string' ? content : JSON.stringify(content), {
      mode: 0o700,
    })
  }

  const writeDockerConfig = (content: object | string) =>
    write(join(String(process.env.HOME), '.docker/config.json'), content)

  beforeEach(() => void vi.stubEnv('SSL_CERT_FILE', certificate))

  it('is not trusted without the CA', async () => {
    vi.stubEnv('SSL_CERT_FILE', undefined)
    expect(await pull()).toBe(
      `502 the certificate of ${host} has an unknown authority: add it as /etc/docker/certs.d/${host}/ca.crt`,
    )
  })

  it('denies access without a login, or with a wrong one', async () => {
    expect(await pull()).toContain(`403 ${host} denies access`)

    writeDockerConfig({ auths: { [host]: { auth: Buffer.from('ada:wrong').toString('base64') } } })
    expect(await pull()).toContain(`docker login ${host}`)

    writeDockerConfig(`{"auths": ${auth}`)
    expect(await pull()).toBe(
      `403 ${host} requires a login, but ${process.env.HOME}/.docker/config.json is not valid JSON`,
    )
  })

  it('accepts the login of podman', async () => {
    write(String(process.env.REGISTRY_AUTH_FILE), {
      auths: { [`${host}/web`]: { auth }, [host]: { auth: 'b3RoZXI6eA==' } },
    })
    expect(await pull()).toBe(image.digest)
  })

  it.each([
    ['auths', { auths: { [`https://${host}/v1/`]: { auth } } }],
    ['credHelpers', { credHelpers: { [host]: 'test' } }],
    ['credsStore', { auths: { [host]: {} }, credsStore: 'test' }],
  ])('accepts the login of Docker in %s', async (_, config) => {
    const binDir = newDirectory()
    write(
      join(binDir, 'docker-credential-test'),
      `#!/bin/sh\n[ "$1 $(cat)" = 'get ${host}' ] && echo '{"Username":"ada","Secret":"secret"}'\n`,
    )
    vi.stubEnv('PATH', `${binDir}:${process.env.PATH}`)
    writeDockerConfig(config)

    expect(await pull()).toBe(image.digest)
  })

  it('is reached through the proxy, unless NO_PROXY names it', async () => {
    writeDockerConfig({ auths: { [host]: { auth } } })
    const port = await freePort()
    write(
      join(keys, 'proxy.conf'),
      `Port ${port}\nListen 127.0.0.1\nTimeout 60\nMaxClients 20\nLogLevel Connect\nConnectPort ${registry.port}\n`,
    )

    const proxy = await serve(
      ['env', ...prefix, 'stdbuf', '-oL', 'tinyproxy', '-d', '-c', join(keys, 'proxy.conf')],
      port,
    )
    onTestFinished(proxy.stop)
    vi.stubEnv('HTTPS_PROXY', `http://127.0.0.1:${port}`)

    expect(await pull()).toBe(image.digest)
    expect(proxy.log()).toContain(`CONNECT ${host}`)

    await proxy.stop()
    expect(await pull()).toBe('502 the proxy in HTTPS_PROXY is unreachable: connection refused')

    vi.stubEnv('NO_PROXY', 'registry.test')
    expect(await pull()).toBe(image.digest)
  })
})
