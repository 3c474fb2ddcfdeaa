// Builds container image archives directly from files, without Docker or another image builder.

import { createHash } from 'node:crypto'
import { open, stat } from 'node:fs/promises'
import { posix } from 'node:path'
import { getDefaultArch } from '../base/architecture.js'
import { sha256 } from '../base/sha256.js'
import type { BaseLayer } from './base-layers.js'
import {
  createChunkWriter,
  tarEnd,
  tarHeader,
  tarPadding,
  type WriteChunk,
  writeTarFile,
  writeTarText,
} from './tar-write.js'

/** A file of an image: its path in the image, and the source of its content. */
export interface ImageFile {
  path: string
  source: string
  mode: number
}

export interface ImageSpec {
  reference: string
  /** Default: `getDefaultArch`. */
  processor?: string
  /** Base layers, below the layer with the files. */
  layers?: readonly BaseLayer[]
  files: readonly ImageFile[]
  entrypoint?: readonly string[]
  user?: string
}

/**
 * All parent directories, sorted, each once: an unpacker finds every directory before its content.
 */
const listParentDirectories = (files: readonly ImageFile[]): string[] => {
  const dirs = new Set<string>()
  for (const file of files) {
    for (let dir = posix.dirname(file.path); dir !== '/'; dir = posix.dirname(dir)) dirs.add(dir)
  }
  return [...dirs].sort()
}

const getBlobPath = ({ digest }: { digest: string }): string => `blobs/${digest.replace(':', '/')}`

const writeLayer = async (files: readonly ImageFile[], write: WriteChunk): Promise<void> => {
  for (const dir of listParentDirectories(files)) {
    await write(tarHeader(`${dir.slice(1)}/`, 0, 0o755, '5'))
  }
  for (const file of [...files].sort((a, b) => (a.path < b.path ? -1 : 1))) {
    await writeTarFile(
      write,
      file.path.slice(1),
      file.source,
      (await stat(file.source)).size,
      file.mode,
    )
  }
  await write(tarEnd())
}

/**
 * Writes an image as an archive in the OCI image layout, and adds the manifest.json of `docker
 * save` for older importers. The image ends with one uncompressed layer with the given files. The
 * same files produce the same bytes. Returns the digest of the manifest.
 */
export const writeImage = async (outPath: string, spec: ImageSpec): Promise<string> => {
  // Generate the layer once only to measure it: its digest and size precede it in the archive.
  const layerStats = { size: 0, hash: createHash('sha256') }
  await writeLayer(spec.files, async (chunk) => {
    layerStats.size += chunk.length
    layerStats.hash.update(chunk)
  })

  const layerDigest = layerStats.hash.digest('hex')
  const { layers: baseLayers = [] } = spec
  const topLayer = {
    digest: `sha256:${layerDigest}`,
    diffId: `sha256:${layerDigest}`,
    size: layerStats.size,
  }

  const layers = [...baseLayers, topLayer]
  const config = JSON.stringify({
    architecture: spec.processor ?? getDefaultArch(),
    os: 'linux',
    created: '1970-01-01T00:00:00Z',
    config: {
      Env: ['PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin'],
      ...(spec.entrypoint ? { Entrypoint: spec.entrypoint } : {}),
      ...(spec.user ? { User: spec.user } : {}),
    },
    rootfs: { type: 'layers', diff_ids: layers.map(({ diffId }) => diffId) },
    history: layers.map(() => ({ created: '1970-01-01T00:00:00Z', created_by: 'quorate' })),
  })

  const manifest = JSON.stringify({
    schemaVersion: 2,
    mediaType: 'application/vnd.oci.image.manifest.v1+json',
    config: {
      mediaType: 'application/vnd.oci.image.config.v1+json',
      digest: `sha256:${sha256(config)}`,
      size: Buffer.byteLength(config),
    },
    layers: layers.map(({ digest, diffId, size }) => ({
      mediaType: `application/vnd.oci.image.layer.v1.tar${digest === diffId ? '' : '+gzip'}`,
      digest,
      size,
    })),
  })

  const manifestDigest = `sha256:${sha256(manifest)}`
  const index = JSON.stringify({
    schemaVersion: 2,
    mediaType: 'application/vnd.oci.image.index.v1+json',
    manifests: [
      {
        mediaType: 'application/vnd.oci.image.manifest.v1+json',
        digest: manifestDigest,
        size: Buffer.byteLength(manifest),
        annotations: {
          'io.containerd.image.name': spec.reference,
          'org.opencontainers.image.ref.name': spec.reference.split(':').at(-1),
        },
      },
    ],
  })

  const file = await open(outPath, 'w', 0o644)
  try {
    const write = createChunkWriter(file)
    await writeTarText(write, 'oci-layout', '{"imageLayoutVersion":"1.0.0"}')
    await writeTarText(write, 'index.json', index)
    await writeTarText(write, `blobs/sha256/${sha256(manifest)}`, manifest)
    await writeTarText(write, `blobs/sha256/${sha256(config)}`, config)
    for (const layer of baseLayers) {
      await writeTarFile(write, getBlobPath(layer), layer.path, layer.size, 0o644)
    }
    await write(tarHeader(`blobs/sha256/${layerDigest}`, layerStats.size, 0o644, '0'))
    await writeLayer(spec.files, write)
    await write(tarPadding(layerStats.size))

    const dockerManifest = [
      {
        Config: `blobs/sha256/${sha256(config)}`,
        RepoTags: [spec.reference],
        Layers: layers.map(getBlobPath),
      },
    ]

    await writeTarText(write, 'manifest.json', JSON.stringify(dockerManifest))
    await write(tarEnd())
  } finally {
    await file.close()
  }

  return manifestDigest
}
