// Keeps the layers of official images in the bundle cache, so that quorate can build its images on
// top of them.

import { createHash } from 'node:crypto'
import { existsSync } from 'node:fs'
import { readFile, rm, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { computeFileDigest } from '../base/file-digest.js'
import { readTar } from './tar-read.js'
import { normalizeArchivePath, unpackFiles, withDecompressedContent } from './unpack.js'

/** A layer of an official image, as it was published. */
export interface BaseLayer {
  path: string
  size: number
  digest: string
  /** The digest of its uncompressed content. */
  diffId: string
}

/** An official image on which other images are built, so that they need no Debian packages. */
export interface BaseImage {
  layers: BaseLayer[]
  has(path: string): boolean
  /**
   * Returns the path at which to add a file. /bin can be a link into /usr, which a directory in a
   * later layer would hide.
   */
  resolvePath(path: string): string
}

/** Path of a layer in a release's artefact. The lowest layer has index 0. */
export const layerPath = (dir: string, index: number): string => join(dir, `layer-${index}`)

/** Replaces an archive of `docker save` with its layers. */
export const splitIntoLayers = async (
  archive: string,
  dir: string,
  signal?: AbortSignal,
): Promise<void> => {
  const manifestPath = join(dir, 'layers.json')
  await unpackFiles(archive, new Map([['manifest.json', manifestPath]]), signal)

  const [{ Layers }] = JSON.parse(await readFile(manifestPath, 'utf8')) as [{ Layers: string[] }]
  // The same layer can occur twice.
  for (const [index, path] of Layers.entries()) {
    const extracted = await unpackFiles(archive, new Map([[path, layerPath(dir, index)]]), signal)
    if (extracted.size === 0) throw new Error(`${archive} is missing its layer ${path}`)
  }

  await Promise.all([rm(manifestPath), rm(archive)])
}

/**
 * Reads the base image in an artefact. Returns undefined if it has no layers, for example because
 * its binaries were compiled.
 */
export const readBaseImage = async (dir: string): Promise<BaseImage | undefined> => {
  const layers: BaseLayer[] = []
  const paths = new Set<string>()
  const links = new Set<string>()

  while (existsSync(layerPath(dir, layers.length))) {
    const path = layerPath(dir, layers.length)
    const hash = createHash('sha256')
    await withDecompressedContent(path, async (content) => {
      for await (const chunk of content) hash.update(chunk)
    })

    await withDecompressedContent(path, async (content) => {
      for await (const entry of readTar(content)) {
        paths.add(normalizeArchivePath(entry.path).replace(/^usr\//, ''))
        if (entry.type === 'symlink') links.add(normalizeArchivePath(entry.path))
      }
    })

    const { size } = await stat(path)
    layers.push({
      path,
      size,
      digest: `sha256:${await computeFileDigest(path)}`,
      diffId: `sha256:${hash.digest('hex')}`,
    })
  }

  if (layers.length === 0) return undefined

  const resolvePath = (path: string): string =>
    links.has(path.split('/')[1] ?? '') ? `/usr${path}` : path

  return { layers, has: (path) => paths.has(path.replace(/^\/(usr\/)?/, '')), resolvePath }
}
