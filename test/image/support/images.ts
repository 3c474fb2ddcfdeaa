import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { gzipSync } from 'node:zlib'
import { afterAll } from 'vitest'
import { getLocalArch } from '../../../src/base/architecture.js'
import { sha256 } from '../../../src/base/sha256.js'
import { tarEnd, tarHeader, tarPadding } from '../../../src/bundle/tar-write.js'

export const run = async (command: string, ...args: string[]) =>
  (await promisify(execFile)(command, args)).stdout

export const otherArch = getLocalArch() === 'amd64' ? 'arm64' : 'amd64'

/** Returns a function that creates directories. They are deleted after the tests of the file. */
export const useTempDirectories = (parent = tmpdir()) => {
  const root = mkdtempSync(join(parent, 'quorate-images-'))
  afterAll(() => rmSync(root, { recursive: true, force: true }))
  return () => mkdtempSync(join(root, 'f'))
}

export const buildTarArchive = (files: Record<string, Buffer | string>) =>
  Buffer.concat([
    ...Object.entries(files).flatMap(([path, content]) => {
      const bytes = Buffer.from(content)
      return [tarHeader(path, bytes.length, 0o755, '0'), bytes, tarPadding(bytes.length)]
    }),
    tarEnd(),
  ])

interface ImageOptions {
  /** The annotation org.opencontainers.image.ref.name. */
  name?: string
  /** With several, the image has an index. */
  processors?: string[]
  /** A static binary, which becomes the entrypoint. */
  program?: string
}

/** Writes an OCI archive of a new image with a compressed layer. */
export const createTestImage = (
  directory: string,
  { name, processors = [getLocalArch()], program }: ImageOptions = {},
) => {
  const files: Record<string, Buffer | string> = { 'oci-layout': '{"imageLayoutVersion":"1.0.0"}' }

  const add = (type: string, content: Buffer | object) => {
    const mediaType = `application/vnd.oci.image.${type}`
    const bytes = Buffer.isBuffer(content)
      ? content
      : Buffer.from(JSON.stringify({ schemaVersion: 2, mediaType, ...content }))
    files[`blobs/sha256/${sha256(bytes)}`] = bytes

    return { mediaType, digest: `sha256:${sha256(bytes)}`, size: bytes.length }
  }

  const layers: Record<string, string> = {}
  const manifests = processors.map((architecture) => {
    const plain = buildTarArchive({
      id: randomUUID(),
      ...(program ? { program: readFileSync(program) } : {}),
    })
    const platform = { os: 'linux', architecture }

    const settings = {
      ...platform,
      config: { Entrypoint: ['/program'] },
      rootfs: { type: 'layers', diff_ids: [`sha256:${sha256(plain)}`] },
    }

    const layer = add('layer.v1.tar+gzip', gzipSync(plain))
    layers[architecture] = layer.digest
    return {
      ...add('manifest.v1+json', {
        config: add('config.v1+json', Buffer.from(JSON.stringify(settings))),
        layers: [layer],
      }),
      platform,
    }
  })

  const { platform: _, ...top } = {
    platform: undefined,
    ...(manifests.length > 1 ? add('index.v1+json', { manifests }) : manifests[0]),
  }
  const annotations = name ? { 'org.opencontainers.image.ref.name': name } : {}

  files['index.json'] = JSON.stringify({ schemaVersion: 2, manifests: [{ ...top, annotations }] })
  mkdirSync(directory, { recursive: true })

  const archive = join(directory, `${randomUUID()}.tar`)
  writeFileSync(archive, buildTarArchive(files))
  return { archive, digest: String(top.digest), layer: layers[getLocalArch()] ?? '', layers, files }
}
