import { fallBackTo } from '../../base/trace.js'
import { imageCache, pruneImageCache } from '../../image/cache.js'
import { type LoadedImage, readLoaded } from '../../image/loaded.js'
import { compareNode } from '../../image/on-node.js'
import { nodes } from '../../model/cluster.js'
import { nodeAccess } from '../../steps/loaded-images.js'
import { reachedAs, type Target, targetOf } from '../access/place.js'
import { findRunning } from '../access/target.js'
import type { CommandOptions } from '../options.js'
import { runningFile } from '../state/applied.js'

export interface ImageRow extends Omit<LoadedImage, 'parts'> {
  /** Nodes that have it, that lack it, and that did not answer. */
  present: string[]
  missing: string[]
  unknown: string[]
}

export const withoutParts = ({ parts: _, ...image }: LoadedImage): Omit<LoadedImage, 'parts'> =>
  image

/**
 * The cluster as it runs, without the machines that only its file has. Undefined before its first
 * build.
 */
export const builtTarget = async ({ cluster, state }: Target): Promise<Target | undefined> => {
  const running = await runningFile(state)
  return running && targetOf(reachedAs(cluster, running), state.place)
}

/** The loaded images of a cluster, and which nodes have them. */
export const listImages = async (
  file: string | undefined,
  { emit }: CommandOptions,
): Promise<ImageRow[]> => {
  const target = await findRunning(file, emit)
  const loaded = await readLoaded(target.state.images)
  const built = loaded.images.length > 0 ? await builtTarget(target) : undefined

  const query = async (
    { cluster, provider, fleet }: Target,
    machine: string,
  ): Promise<string[] | undefined> => {
    if (await provider.isPoweredOff(machine)) return undefined

    return (
      await compareNode(nodeAccess({ cluster, fleet }, machine), loaded).catch(
        fallBackTo(undefined),
      )
    )?.missing.map(({ name }) => name)
  }

  const seen = built
    ? await Promise.all(
        nodes(built.cluster).map(async ({ name }) => ({ name, lacks: await query(built, name) })),
      )
    : []

  await built?.fleet.close()
  const where = (image: string, lacking: boolean | undefined): string[] =>
    seen.filter(({ lacks }) => lacks?.includes(image) === lacking).map(({ name }) => name)

  return loaded.images.map((image) => ({
    ...withoutParts(image),
    present: where(image.name, false),
    missing: where(image.name, true),
    unknown: where(image.name, undefined),
  }))
}

/**
 * Deletes the images that this computer has pulled from registries. Machines and loaded images are
 * not affected.
 */
export const pruneImages = (options: { dryRun?: boolean } = {}): Promise<{ bytes: number }> =>
  pruneImageCache(imageCache(), 0, options)
