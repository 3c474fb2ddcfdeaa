import { memo } from '../base/memo.js'
import { optionalPartNames } from './bundle-spec.js'
import { pinsDir, readPins, selectPins } from './pins.js'
import { contentKey } from './ready.js'
import { sameBinariesAs } from './same-binaries.js'

const listSubsets = (names: readonly string[]): string[][] =>
  names.reduce<string[][]>(
    (subsets, name) => subsets.flatMap((subset) => [subset, [...subset, name]]),
    [[]],
  )

/**
 * The digests of all bundles for this version that share the same core binaries. They differ only
 * in optional parts or image tags.
 */
export const digestsWithSameBuilds = memo(async (kubernetesVersion: string): Promise<string[]> => {
  const pins = await readPins(kubernetesVersion)
  const digests = await Promise.all(
    listSubsets(optionalPartNames).map((optional) =>
      contentKey(selectPins(pins, { optional }), pinsDir),
    ),
  )

  return digests.flatMap((digest) => [digest, sameBinariesAs[digest] ?? []].flat())
})
