import { execFileSync } from 'node:child_process'
import { mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { writeImage } from '../../src/bundle/oci-image.js'
import { hexDigest } from './support/release-server.js'

let dir: string

beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'quorate-image-'))
  await writeFile(join(dir, 'tool'), 'the program')
  await writeFile(join(dir, 'library'), 'a library')
})

afterEach(() => rm(dir, { recursive: true, force: true }))

const buildImage = async (name: string) => {
  const archive = join(dir, name)
  const digest = await writeImage(archive, {
    reference: 'registry.example/tool:1.0',
    files: [
      { path: '/usr/bin/tool', source: join(dir, 'tool'), mode: 0o755 },
      { path: '/lib/library', source: join(dir, 'library'), mode: 0o644 },
    ],
    entrypoint: ['/usr/bin/tool'],
    user: '65535:65535',
  })

  const readEntry = (path: string): Buffer => execFileSync('tar', ['-xOf', archive, path])
  return {
    archive,
    digest,
    readEntry,
    json: (path: string) => JSON.parse(readEntry(path).toString()),
  }
}

/**
 * Checks a descriptor of the OCI image specification: its content must have the given digest and
 * size.
 */
const readVerifiedBlob = (
  readEntry: (path: string) => Buffer,
  { digest, size }: { digest: string; size: number },
): Buffer => {
  const content = readEntry(`blobs/sha256/${digest.replace('sha256:', '')}`)
  expect(`sha256:${hexDigest(content)}`).toBe(digest)
  expect(content.length).toBe(size)
  return content
}

describe('writeImage', () => {
  it('writes an image layout with correct digests', async () => {
    const { digest, readEntry, json } = await buildImage('a.tar')
    expect(json('oci-layout')).toEqual({ imageLayoutVersion: '1.0.0' })

    const [entry] = json('index.json').manifests
    expect(entry).toMatchObject({
      digest,
      annotations: { 'io.containerd.image.name': 'registry.example/tool:1.0' },
    })

    const manifest = JSON.parse(readVerifiedBlob(readEntry, entry).toString())
    const config = JSON.parse(readVerifiedBlob(readEntry, manifest.config).toString())
    const layer = readVerifiedBlob(readEntry, manifest.layers[0])
    expect(config).toMatchObject({
      os: 'linux',
      config: { Entrypoint: ['/usr/bin/tool'], User: '65535:65535' },
    })
    expect(config.rootfs.diff_ids).toEqual([`sha256:${hexDigest(layer)}`])
    expect(json('manifest.json')).toEqual([
      {
        Config: `blobs/${manifest.config.digest.replace(':', '/')}`,
        RepoTags: ['registry.example/tool:1.0'],
        Layers: [`blobs/${manifest.layers[0].digest.replace(':', '/')}`],
      },
    ])
  })

  it('writes a layer that tar can unpack: parent directories first, with modes', async () => {
    const { readEntry, json } = await buildImage('a.tar')
    const manifest = json(`blobs/${json('index.json').manifests[0].digest.replace(':', '/')}`)
    const layer = readEntry(`blobs/${manifest.layers[0].digest.replace(':', '/')}`)
    const names = execFileSync('tar', ['-tf', '-'], { input: layer }).toString().trim().split('\n')

    expect(names).toEqual(['lib/', 'usr/', 'usr/bin/', 'lib/library', 'usr/bin/tool'])

    execFileSync('tar', ['-xf', '-', '-C', dir], { input: layer })
    expect(await readFile(join(dir, 'usr/bin/tool'), 'utf8')).toBe('the program')
    expect((await stat(join(dir, 'usr/bin/tool'))).mode & 0o777).toBe(0o755)
    expect((await stat(join(dir, 'lib/library'))).mode & 0o777).toBe(0o644)
  })

  it('writes the same bytes for the same files', async () => {
    const [first, second] = [await buildImage('a.tar'), await buildImage('b.tar')]
    expect(second.digest).toBe(first.digest)
    expect(hexDigest(await readFile(second.archive))).toBe(hexDigest(await readFile(first.archive)))
  })
})
