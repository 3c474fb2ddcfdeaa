// A lab image is the equivalent of a VM image for lab machines. It is not a container image.

import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { fallBackTo } from '../base/trace.js'

/** The part of a bundle that the machines of a lab are created from. */
export interface LabImage {
  /** Debian root file system. */
  rootfs: string
  /** Directory tree that is mounted over it: binaries, units, settings. */
  layer: string
  /** A /var/lib/containerd with all images unpacked. */
  containerd: string
  digest: string
}

/** The file in a machine's directory that records which image it was created from. */
export const imagePath = (dir: string): string => join(dir, 'image.json')

export const readImage = async (dir: string): Promise<LabImage> =>
  JSON.parse(await readFile(imagePath(dir), 'utf8')) as LabImage

/** The images of all lab machines on this computer, running or not. */
export const listLabImagesInUse = async (stateRoot: string): Promise<LabImage[]> => {
  const listPaths = async (dir: string): Promise<string[]> =>
    (await readdir(dir).catch(fallBackTo([]))).map((name) => join(dir, name))

  const labs = await listPaths(join(stateRoot, 'labs'))
  const machines = (await Promise.all(labs.map((lab) => listPaths(join(lab, 'machines'))))).flat()
  const texts = await Promise.all(
    machines.map((dir) => readFile(imagePath(dir), 'utf8').catch(fallBackTo(undefined))),
  )

  return texts.filter((text) => text !== undefined).map((text) => JSON.parse(text) as LabImage)
}
