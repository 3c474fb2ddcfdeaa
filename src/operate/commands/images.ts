// Lists the container images that were added with `quorate image load`, and prunes the local image
// cache.

import { fallBackTo } from '../../base/trace.js'
import { imageCacheDirectory, pruneImageCache } from '../../image/cache.js'
import { type LoadedImage, readLoadedImages } from '../../image/loaded.js'
import { compareNodeImages } from '../../image/on-node.js'
import { nodes } from '../../model/cluster.js'
import { buildImageStoreAccess } from '../../steps/loaded-images.js'
import { createTarget, type Target, withCurrentAccess } from '../access/cluster-target.js'
import { findRunningTarget } from '../access/find-target.js'
import type { CommandOptions } from '../options.js'
import { readRunningSpec } from '../state/applied.js'

export interface ImageRow extends Omit<LoadedImage, 'parts'> {
  /** The nodes that have the image, that are missing it, and that did not respond. */
  present: string[]
  missing: string[]
  unknown: string[]
}

export const withoutParts = ({ parts: _, ...image }: LoadedImage): Omit<LoadedImage, 'parts'> =>
  image

/**
 * The cluster as it is running, without machines that exist only in the cluster file. Undefined
 * before the first build.
 */
export const findBuiltTarget = async ({ cluster, state }: Target): Promise<Target | undefined> => {
  const running = await readRunningSpec(state)
  return running && createTarget(withCurrentAccess(cluster, running), state.providerName)
}

interface NodeImages {
  name: string
  /** Undefined if the node is powered off or does not respond. */
  missingImages: string[] | undefined
}

const toImageRow = (image: LoadedImage, nodeImages: readonly NodeImages[]): ImageRow => {
  const row: ImageRow = { ...withoutParts(image), present: [], missing: [], unknown: [] }

  for (const { name, missingImages } of nodeImages) {
    if (!missingImages) row.unknown.push(name)
    else if (missingImages.includes(image.name)) row.missing.push(name)
    else row.present.push(name)
  }

  return row
}

/** The loaded images of a cluster, and which nodes have them. */
export const listImages = async (
  file: string | undefined,
  { emit }: CommandOptions,
): Promise<ImageRow[]> => {
  const target = await findRunningTarget(file, emit)
  const imageList = await readLoadedImages(target.state.images)
  const runningTarget = imageList.images.length > 0 ? await findBuiltTarget(target) : undefined
  if (!runningTarget) return imageList.images.map((image) => toImageRow(image, []))

  const { cluster, provider, fleet } = runningTarget
  const queryNode = async (name: string): Promise<NodeImages> => {
    if (await provider.isPoweredOff(name)) return { name, missingImages: undefined }

    const access = buildImageStoreAccess({ cluster, fleet }, name)
    const difference = await compareNodeImages(access, imageList).catch(fallBackTo(undefined))
    return { name, missingImages: difference?.missing.map((image) => image.name) }
  }

  const nodeImages = await Promise.all(nodes(cluster).map(({ name }) => queryNode(name)))
  await fleet.close()

  return imageList.images.map((image) => toImageRow(image, nodeImages))
}

/**
 * Deletes the images that this computer has pulled from registries. Machines and loaded images are
 * not affected.
 */
export const pruneImages = (options: { dryRun?: boolean } = {}): Promise<{ bytes: number }> =>
  pruneImageCache(imageCacheDirectory(), 0, options)
