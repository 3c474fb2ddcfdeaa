import { memo } from '../base/memo.js'
import type { HeldVersions } from '../model/settings/component-versions.js'
import { type BundleSpec, optionalPartNames } from './bundle-spec.js'
import { type Pins, pinsDir, readPins, selectPins } from './pins.js'
import { contentKey } from './ready.js'
import { sameBinariesAs } from './same-binaries.js'

const listSubsets = (names: readonly string[]): string[][] =>
  names.reduce<string[][]>(
    (subsets, name) => subsets.flatMap((subset) => [subset, [...subset, name]]),
    [[]],
  )

/** Up to release 0.4.0, the image of local-path-provisioner had fewer commands. */
const withEarlierImages = (pins: Pins): Pins => ({
  ...pins,
  images: pins.images.map((image) =>
    image.only === 'local-path'
      ? { ...image, debian: ['/bin/sh', '/bin/mkdir', '/bin/rm'], packages: ['dash', 'coreutils'] }
      : image,
  ),
})

/**
 * The digests of all bundles for these versions that share the same core binaries. They differ only
 * in optional parts or image tags.
 */
export const digestsWithSameBuilds = (desired: BundleSpec): Promise<string[]> =>
  listDigests(JSON.stringify([desired.kubernetesVersion, desired.componentVersions ?? {}]))

const listDigests = memo(async (versions: string): Promise<string[]> => {
  const [kubernetesVersion, componentVersions] = JSON.parse(versions) as [string, HeldVersions]
  const pins = await readPins(kubernetesVersion, pinsDir, undefined, componentVersions)
  const digests = await Promise.all(
    listSubsets(optionalPartNames).flatMap((optional) =>
      (optional.includes('local-path') ? [pins, withEarlierImages(pins)] : [pins]).map((variant) =>
        contentKey(selectPins(variant, { optional }), pinsDir),
      ),
    ),
  )

  return digests.flatMap((digest) => [digest, sameBinariesAs[digest] ?? []].flat())
})
