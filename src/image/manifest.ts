// Parses OCI and Docker image manifests, and resolves a multi-platform index to one platform.

import { getDefaultArch } from '../base/architecture.js'
import { inputLimits } from '../base/input-limits.js'
import { sha256 } from '../base/sha256.js'
import { isDigest } from './reference.js'

/** Refers to a part of an image by its content (OCI Image Format Specification, descriptor.md). */
export interface Descriptor {
  mediaType: string
  digest: string
  size: number
  platform?: Platform
  annotations?: Record<string, string>
}

export interface Platform {
  os?: string
  architecture?: string
  variant?: string
}

/**
 * An index has `manifests`, one for each platform. The manifest of one platform has `blobs`: its
 * configuration, then its layers.
 */
export interface Manifest extends Descriptor {
  bytes: Buffer
  manifests?: Descriptor[]
  blobs: Descriptor[]
}

export const indexType = 'application/vnd.oci.image.index.v1+json'
export const manifestType = 'application/vnd.oci.image.manifest.v1+json'

/** containerd accepts no larger manifest. */
export const maxManifestBytes = inputLimits.indexBytes

const isDescriptor = (value: Partial<Descriptor> | undefined): value is Descriptor =>
  isDigest(value?.digest) && Number.isSafeInteger(value.size)

/**
 * Reads a manifest or an index, in the format of OCI or Docker. Throws an Error if it is neither.
 * Digests in the result are safe as paths.
 */
export const parseManifest = (bytes: Buffer): Manifest => {
  const { mediaType, manifests, config, layers } = JSON.parse(bytes.toString('utf8')) ?? {}
  const isIndex = Array.isArray(manifests)
  const parts: Partial<Descriptor>[] = isIndex
    ? manifests
    : [config, ...(Array.isArray(layers) ? layers : [])]
  if (!parts.every(isDescriptor)) throw new Error('a manifest has an unknown format')

  const defaultType = isIndex ? indexType : manifestType
  const hasValidType = typeof mediaType === 'string' && /^[\w.+/-]+$/.test(mediaType)
  const type = hasValidType ? mediaType : defaultType

  const common = { mediaType: type, digest: `sha256:${sha256(bytes)}`, size: bytes.length, bytes }
  return isIndex ? { ...common, manifests: parts, blobs: [] } : { ...common, blobs: parts }
}

export const toDescriptor = ({ mediaType, digest, size }: Descriptor): Descriptor => ({
  mediaType,
  digest,
  size,
})

/** The platform of lab machines. */
export const defaultPlatform = (): string => `linux/${getDefaultArch()}`

/** Formats `os/architecture[/variant]`. Omits the baseline variant, which every CPU supports. */
export const platformName = ({ os = 'linux', architecture, variant }: Platform): string =>
  [
    os,
    architecture,
    ...(variant && !/^(amd64v1|arm64v?8)$/.test(`${architecture}${variant}`) ? [variant] : []),
  ].join('/')

/** Thrown for an image that does not run on the machines. */
export class PlatformMismatchError extends Error {
  constructor(
    readonly has: string,
    readonly needs: string,
  ) {
    super(`the image is for ${has}, but the machines need ${needs}`)
  }
}

/** The entry of an index that runs on the machines. Throws PlatformMismatchError. */
const findPlatformEntry = (manifests: readonly Descriptor[], platform: string): Descriptor => {
  const entry =
    manifests.find(
      (manifest) => manifest.platform && platformName(manifest.platform) === platform,
    ) ?? manifests.find((manifest) => !manifest.platform)
  if (entry) return entry

  // Attestations have the platform unknown/unknown.
  const availablePlatforms = manifests
    .map((manifest) => platformName(manifest.platform ?? {}))
    .filter((name) => !name.startsWith('unknown/'))
  throw new PlatformMismatchError(
    [...new Set(availablePlatforms)].join(', ') || 'no platform',
    platform,
  )
}

/**
 * Throws PlatformMismatchError if an image's configuration names another platform. An OCI
 * artifact's configuration names none.
 */
export const requirePlatform = (config: Buffer, platform = defaultPlatform()): void => {
  const { os = 'linux', architecture } = (JSON.parse(config.toString('utf8')) ?? {}) as Platform
  if (architecture && `${os}/${architecture}` !== platform) {
    throw new PlatformMismatchError(`${os}/${architecture}`, platform)
  }
}

/**
 * An image resolved for one platform: the chain of manifests from the top index down to that
 * platform, and the blobs of the last manifest.
 */
export interface Image {
  top: Manifest
  manifests: Manifest[]
  blobs: Descriptor[]
}

const maxIndexDepth = 4

/**
 * Follows the indexes to the platform of the machines. Throws PlatformMismatchError, and the errors
 * of `read`.
 */
export const followIndexes = async (
  top: Manifest,
  read: (entry: Descriptor) => Promise<Manifest>,
  platform = defaultPlatform(),
): Promise<Image> => {
  const manifests = [top]
  let last = top
  while (last.manifests) {
    if (manifests.length > maxIndexDepth) throw new Error('an index is nested too deeply')
    last = await read(findPlatformEntry(last.manifests, platform))
    manifests.push(last)
  }

  return { top, manifests, blobs: last.blobs }
}

/** Each file of an image once. An image can contain the same layer twice. */
export const listImageParts = ({ manifests, blobs }: Image): Descriptor[] => [
  ...new Map([...manifests, ...blobs].map((part) => [part.digest, part])).values(),
]
