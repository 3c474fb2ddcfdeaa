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
import { releaseServer } from './release-server.js'

const version = 'v1.37.99'
const { unpinned } = await readPins(version)
const dir = mkdtempSync('/var/tmp/quorate-unpinned-')
afterAll(() => rmSync(dir, { recursive: true, force: true }))
afterEach(() => vi.unstubAllEnvs())

const newDirectory = (): string => mkdtempSync(join(dir, 'folder-'))
const newCache = () => openCache(newDirectory())

/** A directory in which each program of Kubernetes prints this text. */
const directoryOf = (text: string, ...flags: string[]): string => {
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
  directoryOf(`Kubernetes ${version}`),
  directoryOf(`Another build of ${version}`),
]

const digestIn = (cwd: string): string => {
  const printed = execFileSync('sh', ['-c', 'LC_ALL=C; sha256sum kube* | sha256sum'], {
    cwd,
    encoding: 'utf8',
  })

  return `sha256:${printed.slice(0, 64)}`
}

const path = `/dl.k8s.io/${version}/kubernetes-server-linux-${getLocalArch()}.tar.gz`

const releaseOf = (directory: string): Record<string, Buffer> => {
  const archive = execFileSync('tar', ['-cz', '-C', join(directory, '../../..'), 'kubernetes'])
  return {
    [path]: archive,
    [`${path}.sha512`]: Buffer.from(createHash('sha512').update(archive).digest('hex')),
  }
}

const ensure = (request, cache = newCache()) =>
  ensureUnpinned(unpinned, { source: 'auto', ...request }, { cache, emit: () => {}, options: {} })

const withMirror = async <T>(files: Record<string, Buffer>, work: () => Promise<T>): Promise<T> => {
  const server = await releaseServer(files)
  vi.stubEnv('QUORATE_RELEASES_URL', server.url)
  return work().finally(server.close)
}

const problem = (code: string, data = {}) => ({ problem: { code, data } })

describe('a download', () => {
  it('has the digest of a directory with the same programs', async () => {
    const downloaded = await withMirror(releaseOf(official), () => ensure({}))
    const copied = await ensure({ folder: official })
    expect([downloaded.digest, copied.digest]).toEqual([digestIn(official), digestIn(official)])
  })

  it.each([
    [
      'differs from the published checksum',
      { ...releaseOf(official), [path]: releaseOf(other)[path] },
      problem('Q2006'),
    ],
    [
      'has no checksum',
      { [path]: releaseOf(official)[path] },
      problem('Q2014', { reason: expect.stringMatching(/\.sha512: .*404/) }),
    ],
    [
      'has a web page as its checksum',
      { ...releaseOf(official), [`${path}.sha512`]: Buffer.from('<html>') },
      problem('Q2014'),
    ],
    [
      'contains another version',
      releaseOf(directoryOf('v1.37.98')),
      problem('Q2015', { reason: 'kube-apiserver reports v1.37.98' }),
    ],
  ])('is refused if it %s', async (_, files, expected) => {
    await expect(withMirror(files, () => ensure({}))).rejects.toMatchObject(expected)
  })

  it('is refused if the cluster has recorded other programs, although its checksum is right', async () => {
    const failure = withMirror(releaseOf(other), () =>
      ensure({ kubernetesDigest: digestIn(official) }),
    )
    await expect(failure).rejects.toMatchObject(
      problem('Q2016', { expected: digestIn(official), found: digestIn(other) }),
    )
  })
})

describe('a directory', () => {
  const changed = (change: (kubelet: string) => void): string => {
    const directory = newDirectory()
    cpSync(official, directory, { recursive: true })
    change(join(directory, 'kubelet'))
    return directory
  }

  const forOtherProcessor = (file: string): void => {
    const bytes = readFileSync(file)
    bytes.writeUInt16LE(getLocalArch() === 'amd64' ? 183 : 62, 18)
    writeFileSync(file, bytes)
  }

  const needingLibrary = (): string => {
    const directory = newDirectory()
    execFileSync('gcc', ['-x', 'c', '-', '-shared', '-o', join(directory, 'libown.so')], {
      input: 'int own;',
    })

    return directoryOf(version, '-Wl,--no-as-needed', `-L${directory}`, '-lown')
  }

  const needingNewerGlibc = (file: string): void =>
    writeFileSync(
      file,
      readFileSync(file, 'latin1').replace(/GLIBC_2\.\d\d/, 'GLIBC_2.99'),
      'latin1',
    )

  it.each([
    ['there is no such directory', () => join(dir, 'nothing')],
    ['it has no kubelet', () => changed(rmSync)],
    [
      'kubelet is not a program for Linux',
      () => changed((file) => writeFileSync(file, `#!/bin/sh\necho ${version}\n`)),
    ],
    ['kubelet is for the architecture', () => changed(forOtherProcessor)],
    ['kubelet needs glibc 2.99', () => changed(needingNewerGlibc)],
    ['kube-apiserver needs libown.so', needingLibrary],
    [`kube-apiserver reports ${version}+vendor`, () => directoryOf(`${version}+vendor`)],
  ])('is refused: %s', async (reason, directory) => {
    await expect(ensure({ folder: directory() })).rejects.toMatchObject(
      problem('Q2015', { reason: expect.stringContaining(reason) }),
    )
  })

  it('may have static programs', async () => {
    const folder = directoryOf(version, '-static')
    expect((await ensure({ folder })).digest).toBe(digestIn(folder))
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

const base = await findBundle({ kubernetesVersion: 'v1.37.3' })

it.skipIf(!base?.rootfs)(
  'a bundle takes only Kubernetes from the directory, and each cluster finds its own programs',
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

    const build = async (more = {}) => (await prepareBundle({ ...options, ...more })).bundle

    const [first, second] = [await build({ folder: official }), await build({ folder: other })]
    expect(first.versions).toMatchObject({
      kubelet: version,
      etcd: base.versions.etcd,
      agnhost: base.versions.agnhost,
    })
    expect(first.digest).not.toBe(base.digest)
    expect(await build()).toEqual(second)
    expect(await build({ kubernetesDigest: digestIn(official) })).toEqual(first)
    await expect(build({ kubernetesDigest: 'sha256:0', source: 'modules' })).rejects.toMatchObject(
      problem('Q2016'),
    )
    expect(await listReadyBundles(cache.root)).toHaveLength(3)

    const sources = Object.fromEntries(
      (await listBundle(cache, version)).map(({ name, source }) => [name, source]),
    )
    expect(sources).toMatchObject({ kubelet: 'folder', etcd: base.source })

    // A dynamic program runs with only the files of its image.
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
