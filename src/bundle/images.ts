import { readFile, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import type { Base } from './base-layers.js'
import type { Bundle } from './bundle.js'
import { glibcFor, iptablesFiles, libraryClosure } from './libraries.js'
import type { Linkage } from './linkage.js'
import { type ImageSpec, writeImage } from './oci-image.js'
import type { ImagePin } from './pins.js'

type Image = Bundle['images'][number]

const descriptionName = 'image.json'

export const programsOfImage = ({ program, also = [] }: ImagePin): string[] => [program, ...also]

/** `rootfs` has the files of Debian. `linkage` is that of the program, if it may be dynamic. */
export const contentWithDebian = async (
  pin: ImagePin,
  pathOf: (program: string) => string,
  rootfs: string,
  linkage?: Linkage,
): Promise<Content> => {
  const own = [
    { path: pin.path, source: pathOf(pin.program), mode: 0o755 },
    ...(pin.also ?? []).map((name) => ({
      path: join(dirname(pin.path), name),
      source: pathOf(name),
      mode: 0o755,
    })),
  ]

  const debian = await Promise.all([
    ...(pin.debian ?? []).map((path) => libraryClosure(rootfs, path)),
    pin.iptables ? iptablesFiles(rootfs) : [],
    linkage ? glibcFor(rootfs, linkage) : [],
  ])

  const mode = (path: string): number => (path.startsWith('/etc/') ? 0o644 : 0o755)
  const libraries = new Map(debian.flat().map((f) => [f.path, { ...f, mode: mode(f.path) }]))
  return { files: [...own, ...libraries.values()] }
}

/** The files of an image, and the layers below them. */
export type Content = Pick<ImageSpec, 'files' | 'layers'>

/**
 * Undefined if the base lacks a file that the image needs. The official image of the program itself
 * has all.
 */
export const contentOnBase = (
  pin: ImagePin,
  pathOf: (program: string) => string,
  base: Base,
  linkage?: Linkage,
): Content | undefined => {
  if (base.has(pin.path)) return { layers: base.layers, files: [] }
  if (linkage?.loader || !pin.debian?.every(base.has)) return undefined

  return {
    layers: base.layers,
    files: [{ path: base.placeOf(pin.path), source: pathOf(pin.program), mode: 0o755 }],
  }
}

/** Writes the archive of an image into `dir`, and its description. */
export const makeImage = async (
  dir: string,
  pin: ImagePin,
  processor: string,
  content: Content,
): Promise<void> => {
  const archive = `${pin.program}.tar`
  const digest = await writeImage(join(dir, archive), {
    reference: pin.reference,
    processor,
    ...content,
    ...(pin.entrypoint ? { entrypoint: pin.entrypoint } : {}),
    ...(pin.user ? { user: pin.user } : {}),
  })

  await writeFile(
    join(dir, descriptionName),
    JSON.stringify({ reference: pin.reference, archive, digest } satisfies Image),
  )
}

/** Reads the description that `makeImage` wrote, with an absolute path. */
export const readImage = async (dir: string): Promise<Image> => {
  const image = JSON.parse(await readFile(join(dir, descriptionName), 'utf8')) as Image
  return { ...image, archive: join(dir, image.archive) }
}
