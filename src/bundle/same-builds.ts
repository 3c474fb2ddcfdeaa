import { memo } from '../base/memo.js'
import { pinsDir, readPins, select } from './pins.js'
import { contentKey } from './ready.js'
import { sameProgramsAs } from './same-programs.js'
import { optionalNames } from './wanted.js'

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
    listSubsets(optionalNames).map((optional) => contentKey(select(pins, { optional }), pinsDir)),
  )

  return digests.flatMap((digest) => [digest, sameProgramsAs[digest] ?? []].flat())
})
