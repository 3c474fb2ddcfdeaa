// Synchronises a node's containerd with the cluster's "loaded" images, those that the user added
// with `quorate image load`.

import { stat } from 'node:fs/promises'
import { toGoArch } from '../base/architecture.js'
import { whileWaiting } from '../base/waiting.js'
import { requireSpace } from '../machine/free-space.js'
import { guestScript } from '../machine/guest-script.js'
import type { Machine } from '../machine/machine.js'
import { withUploadSlot } from '../machine/upload-slots.js'
import type { LoadedImage, LoadedImageList } from './loaded.js'
import { defaultPlatform } from './manifest.js'
import { withImageArchive } from './write-archive.js'

/** An image in containerd's store, as `ctr images ls` prints it. */
interface NodeImage {
  digest: string
  labels: string
}

/** What differs between a node and the list of loaded images. */
export interface NodeImageDiff {
  missing: LoadedImage[]
  /** Names of removed images that the node still has. */
  stale: string[]
}

export interface NodeAccess {
  machine: Machine
  isLab: boolean
  /** Directory with binaries that are uploaded, but not installed yet. */
  programs: string
  /**
   * The kubelet's eviction threshold, in free bytes, for the disk of this directory. The kubelet
   * cannot free space by deleting a pinned image.
   */
  getEvictionThreshold(directory: string): Promise<number>
}

const uploadPath = '/var/lib/quorate/install/loaded-image.tar'
/** A slow disk needs many minutes to unpack an image. */
const importTimeoutMs = 1_800_000
/**
 * containerd stores the layers and unpacks them. Compressed layers grow to about three times their
 * size.
 */
const copiesInContainerd = 4
/** Stays free, so that an etcd member on the same disk can write while the image arrives. */
const minFreeBytes = 1024 ** 3

/** Throws machine-disk-too-small. */
const requireImageSpace = async (
  { machine, getEvictionThreshold }: NodeAccess,
  { sizeBytes }: LoadedImage,
): Promise<void> => {
  await requireSpace(machine, {
    '/var/lib/quorate': { bytes: sizeBytes, reserveBytes: minFreeBytes },
    '/var/lib/containerd': {
      bytes: copiesInContainerd * sizeBytes,
      reserveBytes: Math.max(minFreeBytes, await getEvictionThreshold('/var/lib/containerd')),
    },
  })
}

/**
 * Renders the script that lists, imports or removes loaded images. It also works before
 * containerd's first start.
 */
export const renderLoadedImagesScript = (
  { programs }: Pick<NodeAccess, 'programs'>,
  action: { archive?: string; loaded?: string; remove?: string; platform?: string },
): string => {
  const noBundle = { archives: '', tags: '', pinned: '', owner: 'quorate-loaded', programs }
  const parameters = { platform: defaultPlatform(), archive: '', loaded: '', remove: '', ...action }
  return guestScript(
    'install/loaded-images.sh',
    { ...noBundle, ...parameters },
    'install/import-images.sh',
  )
}

/** The scripts print the architecture after the images. */
const parsePlatform = (listing: string): string => {
  const [, architecture] = /^processor (\S+)$/m.exec(listing) ?? []
  return architecture ? `linux/${toGoArch(architecture)}` : defaultPlatform()
}

/** Compares a node's listing with the loaded images that exist for its platform. */
const diffImages = (
  listing: string,
  { images: allImages, removed }: LoadedImageList,
  isLab: boolean,
  removing: readonly string[] = [],
): NodeImageDiff => {
  const platform = parsePlatform(listing)
  const images = allImages.filter(({ platforms }) => platforms.includes(platform))
  const rows = listing.split('\n').map((line) => line.trim().split(/\s+/))

  const nodeImages = new Map(
    rows.map(([name = '', , digest = '', ...rest]): [string, NodeImage] => [
      name,
      { digest, labels: rest.at(-1) ?? '' },
    ]),
  )

  // Never replace or delete quorate's own images. A later release may add one with the same name as
  // a loaded image.
  const isBundleImage = (name: string): boolean =>
    /quorate[^,=]*=bundle/.test(nodeImages.get(name)?.labels ?? '')

  // A pull replaces the containerd labels, so an unlabelled image is imported again. Labs skip
  // that, because their kubelets delete no images.
  const isLabelled = (name: string): boolean =>
    (nodeImages.get(name)?.labels ?? '').includes('quorate-loaded=')

  const isUpToDate = ({ name, digest }: LoadedImage): boolean =>
    (isLab || isLabelled(name)) && nodeImages.get(name)?.digest === digest
  const isRemovable = (name: string): boolean =>
    isLabelled(name) || (removing.includes(name) && nodeImages.has(name))

  return {
    missing: images.filter((image) => !isBundleImage(image.name) && !isUpToDate(image)),
    stale: removed.filter((name) => !isBundleImage(name) && isRemovable(name)),
  }
}

/** Compares a node with the loaded images, read-only. Undefined if containerd does not respond. */
export const compareNodeImages = async (
  { machine, isLab }: NodeAccess,
  loaded: LoadedImageList,
): Promise<NodeImageDiff | undefined> => {
  const command =
    'test -S /run/containerd/containerd.sock && PATH=/usr/local/bin:$PATH ctr --namespace k8s.io images ls && echo "processor $(uname -m)"'
  const { exit, stdout } = await machine.sh(command, { timeoutMs: 30_000, allowFailure: true })
  return exit === 0 ? diffImages(stdout, loaded, isLab) : undefined
}

export interface SendOptions {
  signal?: AbortSignal | undefined
  /**
   * Images that the user removes now. They are deleted even if a pull has replaced their labels.
   */
  removing?: readonly string[]
  onProgress?: ((image: LoadedImage, sentBytes: number) => void) | undefined
}

/** Uploads the archive of an image, when it is the machine's turn. containerd verifies it. */
const sendImage = (
  machine: Machine,
  directory: string,
  image: LoadedImage,
  {
    platform,
    mayCompress,
    signal,
    onProgress,
  }: SendOptions & { platform: string; mayCompress: boolean },
): Promise<void> =>
  withImageArchive(
    directory,
    image,
    async (path, compress) => {
      const waitsFor = `this computer to compress ${image.name}`
      const copy = mayCompress
        ? await whileWaiting({ waitsFor, withinMs: Infinity }, () => compress(signal))
        : undefined

      // Progress is shown as a share of the image's own size.
      const scale = copy ? copy.original.size / (await stat(copy.path)).size : 1
      const options = {
        mode: 0o600,
        onProgress: (bytes: number) => onProgress?.(image, Math.round(bytes * scale)),
        ...(copy ? { gunzip: true, expected: copy.original } : {}),
        ...(signal ? { signal } : {}),
      }

      await withUploadSlot(() => machine.upload(copy?.path ?? path, uploadPath, options), signal)
    },
    platform,
  )

/**
 * Imports the loaded images that a node is missing, and deletes those that were removed. Returns
 * what it changed.
 */
export const reconcileNodeImages = async (
  node: NodeAccess,
  directory: string,
  loaded: LoadedImageList,
  { signal, onProgress, removing }: SendOptions,
): Promise<NodeImageDiff> => {
  const { machine } = node
  const limits = { timeoutMs: importTimeoutMs, ...(signal ? { signal } : {}) }
  const { stdout: listing } = await machine.sh(renderLoadedImagesScript(node, {}), {
    ...limits,
    timeoutMs: 120_000,
  })
  const difference = diffImages(listing, loaded, node.isLab, removing)
  const platform = parsePlatform(listing)
  // A lab has no network to spare, and compresses and decompresses with the same processors.
  const mayCompress = !node.isLab && /^has gzip$/m.test(listing)

  if (difference.stale.length > 0) {
    await machine.sh(renderLoadedImagesScript(node, { remove: difference.stale.join(' ') }), limits)
  }

  for (const image of difference.missing) {
    await requireImageSpace(node, image)
    await sendImage(machine, directory, image, { platform, mayCompress, signal, onProgress })
    await machine.sh(
      renderLoadedImagesScript(node, { archive: uploadPath, loaded: image.name, platform }),
      limits,
    )
  }

  return difference
}
