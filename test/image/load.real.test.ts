import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { gzipSync } from 'node:zlib'
import { afterAll, beforeEach, describe, expect, it } from 'vitest'
import { getLocalArch } from '../../src/base/architecture.js'
import { sha256 } from '../../src/base/sha256.js'
import { packageFile } from '../../src/package.js'
import { pauseImage } from '../../src/render/containerd.js'
import { quorate } from '../support/lab/quorate.js'
import {
  buildTarArchive,
  createTestImage,
  otherArch,
  run,
  useTempDirectories,
} from './support/images.js'
import { freePort, startRegistry } from './support/registry.js'

const newDirectory = useTempDirectories()
const registry = await startRegistry(newDirectory())
afterAll(registry.stop)

// Nothing here needs machines: a cluster that is not built yet only stores its images.
let [state, cwd, env] = ['', '', {} as Record<string, string>]

beforeEach(() => {
  ;[state, cwd] = [newDirectory(), newDirectory()]

  const storage = `[storage]\ndriver = "vfs"\ngraphroot = "${cwd}/graph"\nrunroot = "${cwd}/run"\n`
  env = {
    QUORATE_FILE: packageFile('examples/single.yaml'),
    QUORATE_CACHE: newDirectory(),
    QUORATE_REGISTRIES: 'localhost',
    DOCKER_HOST: `unix://${cwd}/docker.sock`,
    CONTAINERS_STORAGE_CONF: file('storage.conf', storage),
    CONTAINERS_CONF: file(
      'containers.conf',
      `[engine]\ntmp_dir = "${cwd}/tmp"\nevents_logger = "none"\nlock_type = "file"\n`,
    ),
  }
})

const file = (name: string, content: Buffer | string) => {
  writeFileSync(join(cwd, name), content)
  return join(cwd, name)
}

const image = (...args: string[]) => quorate(['image', ...args], { state, cwd, env }).ended

const json = async (...args: string[]) => {
  const { exit, out, err } = await image(...args, '-o', 'json')
  expect(exit, err).toBe(0)
  return JSON.parse(out)
}

const listStoredBlobs = () =>
  readdirSync(join(state, 'labs/single/images/blobs/sha256')).map((name) => `sha256:${name}`)

const dockerArchive = async (name: string) => {
  const path = join(newDirectory(), 'saved.tar')
  await run(
    'skopeo',
    'copy',
    `oci-archive:${createTestImage(newDirectory()).archive}`,
    `docker-archive:${path}:${name}`,
  )

  return path
}

describe('image load reads', () => {
  it('an OCI archive with several platforms, and keeps only the one for the machines', async () => {
    const { archive, digest, layers } = createTestImage(cwd, {
      name: 'example.com/web:1',
      processors: [otherArch, getLocalArch()],
    })

    expect(await json('load', archive)).toMatchObject({
      images: [{ name: 'example.com/web:1', digest }],
      machines: [],
    })
    expect(Object.values(layers).map((layer) => listStoredBlobs().includes(layer))).toEqual([
      false,
      true,
    ])
  })

  it('a Docker archive, with the same digest if it is compressed', async () => {
    const archive = await dockerArchive('web:1')
    const { images } = await json('load', archive)
    expect(images).toMatchObject([{ name: 'docker.io/library/web:1' }])
    expect((await json('load', file('web.tgz', gzipSync(readFileSync(archive))))).images).toEqual(
      images,
    )
    expect(await json('list')).toMatchObject(images)
  })

  it('a Docker archive with compressed layers and two names', async () => {
    const layer = buildTarArchive({ file: 'text' })
    const config = JSON.stringify({
      os: 'linux',
      architecture: getLocalArch(),
      rootfs: { diff_ids: [`sha256:${sha256(layer)}`] },
    })

    const list = JSON.stringify([
      { Config: 'config', RepoTags: ['a:1', 'b:1'], Layers: ['layer.tar.gz'] },
    ])
    const archive = (content: Buffer) =>
      file(
        'web.tar',
        buildTarArchive({ config, 'layer.tar.gz': gzipSync(content), 'manifest.json': list }),
      )

    expect((await image('load', archive(layer), '-o', 'name')).out).toBe(
      'docker.io/library/a:1\ndocker.io/library/b:1\n',
    )
    expect((await image('load', archive(buildTarArchive({ file: 'other' })))).err).toContain(
      'layer 1 is missing or damaged',
    )
  })

  it('an image of podman, under the name that the user typed', async () => {
    const podman = (...args: string[]) =>
      run('env', ...Object.entries(env).map((entry) => entry.join('=')), 'podman', ...args)

    await podman('import', file('root.tar', buildTarArchive({ file: 'text' })), 'localhost/built:1')
    expect((await json('load', 'built:1')).images).toMatchObject([
      { name: 'docker.io/library/built:1' },
    ])
    expect(listStoredBlobs()).toContain(
      `sha256:${(await podman('image', 'inspect', '--format={{.Id}}', 'built:1')).trim()}`,
    )
  })

  it('an image of a registry, whose cache can be pruned without losing it', async () => {
    const { archive, digest, layer } = createTestImage(cwd, {
      processors: [otherArch, getLocalArch()],
    })
    await registry.push(archive, 'web:1')

    expect((await json('load', `${registry.host}/web:1`)).images).toMatchObject([
      { name: `${registry.host}/web:1`, digest },
    ])

    const { bytes } = await json('prune', '--dry-run')
    expect([bytes > 0, await json('prune'), await json('prune')]).toEqual([
      true,
      { bytes },
      { bytes: 0 },
    ])
    expect(listStoredBlobs()).toContain(layer)
  })
})

describe('image load gives one message, and stores nothing, for', () => {
  const createValidImage = () => createTestImage(cwd, { name: 'web:1' })
  const corruptAfter = (bytes: Buffer, text: string) =>
    bytes.fill(1, bytes.indexOf(text) + 20, bytes.indexOf(text) + 24)

  const cases: [string, () => string | Promise<string>, string][] = [
    [
      'a missing file',
      () => 'web.tar',
      'Q2501: web.tar is neither a file nor the name of an image',
    ],
    ['a text file', () => file('web.tar', 'text\n'.repeat(200)), 'Invalid tar header'],
    [
      'a file system',
      () => file('web.tar', buildTarArchive({ 'bin/sh': '' })),
      'neither index.json nor manifest.json',
    ],
    [
      'half an archive',
      () => file('web.tar', readFileSync(createValidImage().archive).subarray(0, 2000)),
      'Unexpected end of data',
    ],
    [
      'half a compressed archive',
      () => file('web.tgz', gzipSync(readFileSync(createValidImage().archive)).subarray(0, 400)),
      'unexpected end of file',
    ],
    [
      'another compression',
      () => file('web.tar.zst', Buffer.from('28b52ffd00', 'hex')),
      'compressed with zstd',
    ],
    [
      'a changed layer',
      () => file('web.tar', corruptAfter(readFileSync(createValidImage().archive), '\x1f')),
      'is missing or damaged',
    ],
    [
      'a changed layer of Docker',
      async () => file('web.tar', corruptAfter(readFileSync(await dockerArchive('web:1')), 'id\0')),
      'layer 1 is',
    ],
    [
      'a path as a digest',
      () =>
        file(
          'web.tar',
          buildTarArchive({ 'index.json': '{"manifests":[{"digest":"../x","size":1}]}' }),
        ),
      'unknown format',
    ],
    ['an archive without a name', () => createTestImage(cwd).archive, 'Q2503'],
    [
      'an archive with only a tag',
      () => createTestImage(cwd, { name: 'latest' }).archive,
      '--name web:1.0',
    ],
    [
      'another architecture',
      () => createTestImage(cwd, { name: 'web:1', processors: [otherArch] }).archive,
      `is for linux/${otherArch}, but`,
    ],
    [
      'other architectures',
      () => createTestImage(cwd, { name: 'web:1', processors: ['s390x', 'riscv64'] }).archive,
      'linux/s390x, linux/riscv64',
    ],
    ['an image of the cluster', () => createTestImage(cwd, { name: pauseImage }).archive, 'Q2507'],
    [
      'an unreachable registry',
      async () => `localhost:${await freePort()}/web`,
      'is unreachable: connection refused',
    ],
    ['an unknown image', () => `${registry.host}/unknown`, 'has no such image'],
    [
      'a registry that is not allowed',
      () => `127.0.0.1:${registry.port}/web:1`,
      'QUORATE_REGISTRIES does not allow',
    ],
  ]

  it.each(cases)('%s', async (_, source, message) => {
    const { exit, err } = await image('load', await source())
    expect(err.match(/Q25\d\d(?=[: ])/g), err).toHaveLength(1)
    expect(err).toContain(message)
    expect([
      exit === 0,
      existsSync(join(state, 'labs')),
      readdirSync(join(state, 'loading')),
    ]).toEqual([false, false, []])
  })
})

it('image load leaves out the images of the cluster, unless they get another name', async () => {
  const pause = createTestImage(cwd, { name: pauseImage }).archive
  const { out, err } = await image(
    'load',
    pause,
    createTestImage(cwd, { name: 'web:1' }).archive,
    '-o',
    'name',
  )

  expect([out, err]).toEqual(['docker.io/library/web:1\n', expect.stringContaining(pauseImage)])
  expect((await image('load', pause, '--name', 'mine', '-o', 'name')).out).toBe(
    'docker.io/library/mine:latest\n',
  )
})

it('the files of a replaced or removed image are deleted', async () => {
  const [first, second] = [
    createTestImage(cwd, { name: 'web:1' }),
    createTestImage(cwd, { name: 'web:1' }),
  ]
  await json('load', first.archive)
  await json('load', second.archive)
  expect([first.layer, second.layer].map((layer) => listStoredBlobs().includes(layer))).toEqual([
    false,
    true,
  ])
  expect((await image('remove', 'web:2')).err).toContain('Q2509')
  expect((await json('remove', 'web:1')).images).toMatchObject([{ digest: second.digest }])
  expect([listStoredBlobs(), await json('list'), (await json('remove', 'web:1')).images]).toEqual([
    [],
    [],
    [],
  ])
})
