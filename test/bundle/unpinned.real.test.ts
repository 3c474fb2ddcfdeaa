import { execFileSync } from 'node:child_process'
import { createHash } from 'node:crypto'
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import { join } from 'node:path'
import { afterAll, afterEach, describe, expect, it, vi } from 'vitest'
import { getLocalArch } from '../../src/base/architecture.js'
import { cacheRoot, openCache } from '../../src/bundle/cache.js'
import { prepareBundle } from '../../src/bundle/ensure.js'
import { listBundle } from '../../src/bundle/list.js'
import { readPins } from '../../src/bundle/pins.js'
import { findBundle, listReadyBundles, readyKey, writeReadyBundle } from '../../src/bundle/ready.js'
import { ensureUnpinned } from '../../src/bundle/unpinned.js'
import { defaults } from '../../src/config/defaults.js'
import { startReleaseServer } from './support/release-server.js'

const version = 'v1.37.99'
const { unpinned } = await readPins(version)
const dir = mkdtempSync('/var/tmp/quorate-unpinned-')
afterAll(() => rmSync(dir, { recursive: true, force: true }))
afterEach(() => vi.unstubAllEnvs())

const newDirectory = (): string => mkdtempSync(join(dir, 'folder-'))
const newCache = () => openCache(newDirectory())

/** A directory in which each Kubernetes binary prints this text. */
const compileFakeKubernetes = (text: string, ...flags: string[]): string => {
  const directory = join(newDirectory(), 'kubernetes/server/bin')
  mkdirSync(directory, { recursive: true })

  const input = `#include <stdio.h>\nint main(void) { puts("${text}"); return 0; }`
  execFileSync('gcc', ['-x', 'c', '-', '-o', join(directory, 'program'), ...flags], { input })
  for (const name of unpinned.release.programs) {
    cpSync(join(directory, 'program'), join(directory, name))
  }

  return directory
}

const [official, other] = [
  compileFakeKubernetes(`Kubernetes ${version}`),
  compileFakeKubernetes(`Another build of ${version}`),
]

const computeDigest = (cwd: string): string => {
  const output = execFileSync('sh', ['-c', 'LC_ALL=C; sha256sum kube* | sha256sum'], {
    cwd,
    encoding: 'utf8',
  })

  return `sha256:${output.slice(0, 64)}`
}

const path = `/dl.k8s.io/${version}/kubernetes-server-linux-${getLocalArch()}.tar.gz`

const packRelease = (directory: string): Record<string, Buffer> => {
  const archive = execFileSync('tar', ['-cz', '-C', join(directory, '../../..'), 'kubernetes'])
  return {
    [path]: archive,
    [`${path}.sha512`]: Buffer.from(createHash('sha512').update(archive).digest('hex')),
  }
}

const ensure = (request, cache = newCache()) =>
  ensureUnpinned(unpinned, { source: 'auto', ...request }, { cache, emit: () => {}, options: {} })

const withMirror = async <T>(files: Record<string, Buffer>, work: () => Promise<T>): Promise<T> => {
  const server = await startReleaseServer(files)
  vi.stubEnv('QUORATE_RELEASES_URL', server.url)
  return work().finally(server.close)
}

const problem = (code: string, data = {}) => ({ problem: { code, data } })

describe('a download', () => {
  it('has the digest of a directory with the same binaries', async () => {
    const downloaded = await withMirror(packRelease(official), () => ensure({}))
    const copied = await ensure({ folder: official })
    expect([downloaded.digest, copied.digest]).toEqual([
      computeDigest(official),
      computeDigest(official),
    ])
  })

  it.each([
    [
      'differs from the published checksum',
      { ...packRelease(official), [path]: packRelease(other)[path] },
      problem('Q2006'),
    ],
    [
      'has no checksum',
      { [path]: packRelease(official)[path] },
      problem('Q2014', { reason: expect.stringMatching(/\.sha512: .*404/) }),
    ],
    [
      'has a web page as its checksum',
      { ...packRelease(official), [`${path}.sha512`]: Buffer.from('<html>') },
      problem('Q2014'),
    ],
    [
      'contains another version',
      packRelease(compileFakeKubernetes('v1.37.98')),
      problem('Q2015', { reason: 'kube-apiserver reports v1.37.98' }),
    ],
  ])('is refused if it %s', async (_, files, expected) => {
    await expect(withMirror(files, () => ensure({}))).rejects.toMatchObject(expected)
  })

  it('is refused if the cluster has recorded other binaries, although its checksum is right', async () => {
    const failure = withMirror(packRelease(other), () =>
      ensure({ kubernetesDigest: computeDigest(official) }),
    )
    await expect(failure).rejects.toMatchObject(
      problem('Q2016', { expected: computeDigest(official), found: computeDigest(other) }),
    )
  })
})

describe('a directory', () => {
  const copyWithChange = (change: (kubelet: string) => void): string => {
    const directory = newDirectory()
    cpSync(official, directory, { recursive: true })
    change(join(directory, 'kubelet'))
    return directory
  }

  const setOtherArch = (file: string): void => {
    const bytes = readFileSync(file)
    bytes.writeUInt16LE(getLocalArch() === 'amd64' ? 183 : 62, 18)
    writeFileSync(file, bytes)
  }

  const compileWithSharedLibrary = (): string => {
    const directory = newDirectory()
    execFileSync('gcc', ['-x', 'c', '-', '-shared', '-o', join(directory, 'libown.so')], {
      input: 'int own;',
    })

    return compileFakeKubernetes(version, '-Wl,--no-as-needed', `-L${directory}`, '-lown')
  }

  const requireNewerGlibc = (file: string): void =>
    writeFileSync(
      file,
      readFileSync(file, 'latin1').replace(/GLIBC_2\.\d\d/, 'GLIBC_2.99'),
      'latin1',
    )

  it.each([
    ['there is no such directory', () => join(dir, 'nothing')],
    ['it has no kubelet', () => copyWithChange(rmSync)],
    [
      'kubelet is not a Linux binary',
      () => copyWithChange((file) => writeFileSync(file, `#!/bin/sh\necho ${version}\n`)),
    ],
    ['kubelet is for the architecture', () => copyWithChange(setOtherArch)],
    ['kubelet needs glibc 2.99', () => copyWithChange(requireNewerGlibc)],
    ['kube-apiserver needs libown.so', compileWithSharedLibrary],
    [`kube-apiserver reports ${version}+vendor`, () => compileFakeKubernetes(`${version}+vendor`)],
  ])('is refused: %s', async (reason, directory) => {
    await expect(ensure({ folder: directory() })).rejects.toMatchObject(
      problem('Q2015', { reason: expect.stringContaining(reason) }),
    )
  })

  it('may have static binaries', async () => {
    const directory = compileFakeKubernetes(version, '-static')
    expect((await ensure({ folder: directory })).digest).toBe(computeDigest(directory))
  })

  it('cannot replace a pinned version', async () => {
    const options = {
      kubernetesVersion: 'v1.37.3',
      folder: official,
      source: 'auto',
      emit: () => {},
      cache: newCache(),
    } as const

    await expect(prepareBundle(options)).rejects.toMatchObject(problem('Q2017'))
  })
})

const base = await findBundle({ kubernetesVersion: defaults.kubernetesVersion })

it.skipIf(!base?.rootfs)(
  'a bundle takes only Kubernetes from the directory, and each cluster finds its own binaries',
  async () => {
    const cache = newCache()
    mkdirSync(join(cache.root, 'objects'))
    for (const label of Object.keys(base.objects)) {
      symlinkSync(openCache().getPath(label), cache.getPath(label))
    }

    await writeReadyBundle(
      cache.root,
      await readyKey(base),
      JSON.parse(JSON.stringify(base).replaceAll(cacheRoot(), cache.root)),
    )

    vi.stubEnv('QUORATE_RELEASES_URL', 'http://127.0.0.1:1')
    const options = {
      kubernetesVersion: version,
      source: 'auto',
      forLab: false,
      neededBytes: 0,
      emit: () => {},
      cache,
    } as const

    const build = async (overrides = {}) =>
      (await prepareBundle({ ...options, ...overrides })).bundle

    const [first, second] = [await build({ folder: official }), await build({ folder: other })]
    expect(first.versions).toMatchObject({
      kubelet: version,
      etcd: base.versions.etcd,
      agnhost: base.versions.agnhost,
    })
    expect(first.digest).not.toBe(base.digest)
    expect(await build()).toEqual(second)
    expect(await build({ kubernetesDigest: computeDigest(official) })).toEqual(first)
    await expect(build({ kubernetesDigest: 'sha256:0', source: 'modules' })).rejects.toMatchObject(
      problem('Q2016'),
    )
    expect(await listReadyBundles(cache.root)).toHaveLength(3)

    const sources = Object.fromEntries(
      (await listBundle(cache, version)).map(({ name, source }) => [name, source]),
    )
    expect(sources).toMatchObject({ kubelet: 'folder', etcd: base.source })

    // A dynamically linked binary runs with only the files of its image.
    const root = newDirectory()
    const { archive } = second.images.find(({ reference }) =>
      reference.endsWith(`kube-scheduler:${version}`),
    )
    const [{ Layers }] = JSON.parse(
      execFileSync('tar', ['-xOf', archive, 'manifest.json'], { encoding: 'utf8' }),
    )

    execFileSync('sh', ['-c', 'tar -xOf "$1" "$2" | tar -xC "$3"', 'sh', archive, Layers[0], root])
    const argv = [
      ...(process.getuid() === 0 ? [] : ['--map-root-user']),
      `--root=${root}`,
      '/usr/local/bin/kube-scheduler',
    ]

    expect(execFileSync('unshare', argv, { encoding: 'utf8' })).toBe(
      `Another build of ${version}\n`,
    )
  },
)
