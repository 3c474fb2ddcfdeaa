// Reads image archives (OCI layout or `docker save`) for `quorate image load`, and stores their
// files as blobs named by digest.

import { createHash } from 'node:crypto'
import { createReadStream, createWriteStream } from 'node:fs'
import { mkdir, open, readFile, rename } from 'node:fs/promises'
import { dirname, join, posix } from 'node:path'
import { PassThrough, pipeline as pipe, type Readable } from 'node:stream'
import { pipeline } from 'node:stream/promises'
import { createGunzip } from 'node:zlib'
import { sha256 } from '../base/sha256.js'
import { readTar } from '../bundle/tar-read.js'
import { blobPath, findFileSize, readImage, writeBlob } from './blobs.js'
import {
  type Descriptor,
  type Image,
  manifestType,
  maxManifestBytes,
  parseManifest,
  requirePlatform,
} from './manifest.js'
import { isDigest, normalizeImageName } from './reference.js'

/** An image in an archive. It has several entries if it has several names. */
export interface ArchiveEntry {
  /** Undefined if the archive has no name for it, or only a tag. */
  name: string | undefined
  /** Throws PlatformMismatchError, or an Error if a part is missing. */
  read(): Promise<Image>
}

export interface ReadOptions {
  /** Default: `defaultPlatform`. */
  platform?: string | undefined
  signal?: AbortSignal
  onProgress?(bytes: number): void
}

const magicNumbers = { gzip: '1f8b', zstd: '28b52ffd', xz: 'fd377a58', bzip2: '425a68' } as const

const detectCompression = async (path: string): Promise<string | undefined> => {
  const file = await open(path)
  const { buffer } = await file.read(Buffer.alloc(4), 0, 4, 0).finally(() => file.close())
  return Object.entries(magicNumbers).find(([, magic]) =>
    buffer.toString('hex').startsWith(magic),
  )?.[0]
}

/** The content of a file, without its compression. */
const openDecompressed = (
  path: string,
  isGzip: boolean,
  { signal, onProgress }: ReadOptions,
): Readable => {
  const source = createReadStream(path, { highWaterMark: 1 << 20, ...(signal ? { signal } : {}) })
  // The reader of the last stream gets the error.
  const content = pipe(
    source,
    isGzip ? createGunzip({ chunkSize: 1 << 18 }) : new PassThrough(),
    () => undefined,
  )

  source.on('data', () => onProgress?.(source.bytesRead))
  return content
}

/**
 * Stores each file under its digest, so paths in the archive never reach the disk. Returns the
 * digests by path.
 */
const unpack = async (content: Readable, directory: string): Promise<Map<string, string>> => {
  const digests = new Map<string, string>()
  for await (const { path, type, body } of readTar(content)) {
    if (type !== 'file') continue

    const hash = createHash('sha256')

    const readAndHash = async function* (): AsyncGenerator<Buffer> {
      for await (const chunk of body) {
        hash.update(chunk)
        yield chunk
      }
    }

    await pipeline(readAndHash, createWriteStream(join(directory, 'unfinished'), { mode: 0o600 }))
    const digest = `sha256:${hash.digest('hex')}`
    await mkdir(dirname(blobPath(directory, digest)), { recursive: true })
    await rename(join(directory, 'unfinished'), blobPath(directory, digest))
    digests.set(posix.normalize(path), digest)
  }

  return digests
}

const readSmallBlob = async (
  directory: string,
  digest: string | undefined,
  description: string,
): Promise<Buffer> => {
  const size = digest === undefined ? undefined : await findFileSize(blobPath(directory, digest))
  if (digest === undefined || size === undefined || size > maxManifestBytes) {
    throw new Error(`${description} is missing or damaged`)
  }
  return readFile(blobPath(directory, digest))
}

/**
 * containerd and Docker store the name in their own annotation. podman and skopeo use the OCI
 * annotation, which may hold only a tag.
 */
const getImageName = ({ annotations = {} }: Descriptor): string | undefined => {
  const ociName = annotations['org.opencontainers.image.ref.name'] ?? ''
  return normalizeImageName(
    annotations['io.containerd.image.name'] ?? (/[:/]/.test(ociName) ? ociName : ''),
  )
}

/** An entry of the manifest.json that `docker save` writes. */
interface DockerSaveEntry {
  Config: string
  RepoTags?: string[] | null
  Layers: string[]
}

/**
 * Generates a manifest for an image from `docker save`, which has none, and returns its digest. The
 * layers are verified against the uncompressed digests in the image configuration.
 */
const writeOciManifest = async (
  directory: string,
  files: Map<string, string>,
  entry: DockerSaveEntry,
  options: ReadOptions,
): Promise<string> => {
  const config = await readSmallBlob(
    directory,
    files.get(posix.normalize(entry.Config)),
    'the configuration',
  )

  const digestInName = /[0-9a-f]{64}/.exec(entry.Config)?.[0]
  if (digestInName && digestInName !== sha256(config)) {
    throw new Error('the configuration is damaged')
  }

  const diffIds: unknown[] = JSON.parse(config.toString('utf8')).rootfs.diff_ids
  const layers: Descriptor[] = []
  for (const [i, diffId] of diffIds.entries()) {
    const damagedError = new Error(`layer ${i + 1} is missing or damaged`)
    // A repeated layer is only a link in the archive, so find it by its diff ID instead.
    const digest = files.get(posix.normalize(entry.Layers[i] ?? '')) ?? diffId
    const size = isDigest(digest) ? await findFileSize(blobPath(directory, digest)) : undefined
    if (!isDigest(digest) || size === undefined) throw damagedError

    if (digest !== diffId) {
      if ((await detectCompression(blobPath(directory, digest))) !== 'gzip') throw damagedError

      const hash = createHash('sha256')
      for await (const chunk of openDecompressed(blobPath(directory, digest), true, options)) {
        hash.update(chunk)
      }
      if (`sha256:${hash.digest('hex')}` !== diffId) throw damagedError
    }

    layers.push({
      mediaType: `application/vnd.oci.image.layer.v1.tar${digest === diffId ? '' : '+gzip'}`,
      digest,
      size,
    })
  }

  const configDescriptor = {
    mediaType: 'application/vnd.oci.image.config.v1+json',
    digest: `sha256:${sha256(config)}`,
    size: config.length,
  }

  const manifest = parseManifest(
    Buffer.from(
      JSON.stringify({
        schemaVersion: 2,
        mediaType: manifestType,
        config: configDescriptor,
        layers,
      }),
    ),
  )
  await writeBlob(directory, manifest)

  return manifest.digest
}

/**
 * Unpacks an archive in the format of OCI or of `docker save` into a directory for blobs. Throws an
 * Error if it is damaged or neither.
 */
export const readImageArchive = async (
  archive: string,
  directory: string,
  options: ReadOptions = {},
): Promise<ArchiveEntry[]> => {
  const compression = await detectCompression(archive)
  if (compression && compression !== 'gzip') {
    throw new Error(`it is compressed with ${compression}, and only gzip is supported`)
  }

  const content = openDecompressed(archive, compression === 'gzip', options)
  const files = await unpack(content, directory).finally(() => content.destroy())

  const read = async (digest: string): Promise<Image> => {
    const image = await readImage(directory, digest, options.platform)
    requirePlatform(
      await readSmallBlob(directory, image.blobs[0]?.digest, 'the configuration'),
      options.platform,
    )

    return image
  }

  if (files.has('index.json')) {
    const { manifests = [] } = parseManifest(
      await readSmallBlob(directory, files.get('index.json'), 'index.json'),
    )
    return manifests.map((manifest) => ({
      name: getImageName(manifest),
      read: () => read(manifest.digest),
    }))
  }

  if (!files.has('manifest.json')) {
    throw new Error(
      'it contains neither index.json nor manifest.json, so it is not an archive of images',
    )
  }

  const entries: DockerSaveEntry[] = JSON.parse(
    (await readSmallBlob(directory, files.get('manifest.json'), 'manifest.json')).toString('utf8'),
  )
  if (
    !Array.isArray(entries) ||
    !entries.every((entry) => typeof entry?.Config === 'string' && Array.isArray(entry.Layers))
  ) {
    throw new Error('manifest.json has an unknown format')
  }

  const optionsWithoutProgress = options.signal ? { signal: options.signal } : {}
  return entries.flatMap((entry) =>
    (entry.RepoTags?.length ? entry.RepoTags : ['']).map((tag) => ({
      name: normalizeImageName(tag),
      read: async () =>
        read(await writeOciManifest(directory, files, entry, optionsWithoutProgress)),
    })),
  )
}
