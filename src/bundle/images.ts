// Builds the container image for one entry (`ImagePin`) of bundle.yaml. Apart from the binary, its
// content comes from an official base image or from Debian packages.

import { readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { BaseImage } from './base-layers.js'
import type { Bundle } from './bundle.js'
import { libraryClosure, listGlibcFiles, listIptablesFiles } from './libraries.js'
import type { Linkage } from './linkage.js'
import { type ImageSpec, writeImage } from './oci-image.js'
import type { ImagePin } from './pins.js'

type Image = Bundle['images'][number]

const descriptionName = 'image.json'

export const listImageBinaries = ({ program, also = [] }: ImagePin): string[] => [program, ...also]

/**
 * Collects an image's binaries and the files that it takes from the Debian tree `rootfs`. Pass
 * `linkage` if the binary may be dynamically linked.
 */
export const collectContentFromDebian = async (
  pin: ImagePin,
  getBinaryPath: (binary: string) => string,
  rootfs: string,
  linkage?: Linkage,
): Promise<ImageFilesAndLayers> => {
  const binaries = [
    { path: pin.path, source: getBinaryPath(pin.program), mode: 0o755 },
    ...(pin.also ?? []).map((name) => ({
      path: join(dirname(pin.path), name),
      source: getBinaryPath(name),
      mode: 0o755,
    })),
  ]

  const debianFiles = await Promise.all([
    ...(pin.debian ?? []).map((path) => libraryClosure(rootfs, path)),
    pin.iptables ? listIptablesFiles(rootfs) : [],
    linkage ? listGlibcFiles(rootfs, linkage) : [],
  ])

  const getMode = (path: string): number => (path.startsWith('/etc/') ? 0o644 : 0o755)
  const libraries = new Map(
    debianFiles.flat().map((file) => [file.path, { ...file, mode: getMode(file.path) }]),
  )
  return { files: [...binaries, ...libraries.values()] }
}

/** The files of an image, and the layers below them. */
export type ImageFilesAndLayers = Pick<ImageSpec, 'files' | 'layers'>

/**
 * Puts an image's binary on top of a base image. Returns undefined if the base is missing a
 * required file. If the base is the binary's own official image, nothing is added.
 */
export const collectContentOnBase = (
  pin: ImagePin,
  getBinaryPath: (binary: string) => string,
  base: BaseImage,
  linkage?: Linkage,
): ImageFilesAndLayers | undefined => {
  if (base.has(pin.path)) return { layers: base.layers, files: [] }
  if (linkage?.loader || !pin.debian?.every(base.has)) return undefined

  return {
    layers: base.layers,
    files: [{ path: base.resolvePath(pin.path), source: getBinaryPath(pin.program), mode: 0o755 }],
  }
}

/** Writes the archive of an image into `dir`, and its description. */
export const buildPinnedImage = async (
  dir: string,
  pin: ImagePin,
  architecture: string,
  content: ImageFilesAndLayers,
): Promise<void> => {
  const archive = `${pin.program}.tar`
  const digest = await writeImage(join(dir, archive), {
    reference: pin.reference,
    processor: architecture,
    ...content,
    ...(pin.entrypoint ? { entrypoint: pin.entrypoint } : {}),
    ...(pin.user ? { user: pin.user } : {}),
  })

  await writeFile(
    join(dir, descriptionName),
    JSON.stringify({ reference: pin.reference, archive, digest } satisfies Image),
  )
}

/** Reads the description that `buildPinnedImage` wrote, with an absolute path. */
export const readImageDescription = async (dir: string): Promise<Image> => {
  const image = JSON.parse(await readFile(join(dir, descriptionName), 'utf8')) as Image
  return { ...image, archive: join(dir, image.archive) }
}
