import { type Problem, problem } from '../model/problem.js'
import { knownVersions, parseVersion } from './versions.js'

/** Positive if `a` is newer than `b`. */
export const compareVersions = (a: string, b: string): number => {
  const [one, other] = [parseVersion(a), parseVersion(b)]
  return one.minor - other.minor || one.patch - other.patch
}

/**
 * Returns the newest pinned version to which a cluster can change in one upgrade. Undefined if
 * there is none.
 */
export const nextVersion = (
  from: string,
  known: readonly string[] = knownVersions,
): string | undefined =>
  known
    .filter(
      (one) =>
        compareVersions(one, from) > 0 && parseVersion(one).minor <= parseVersion(from).minor + 1,
    )
    .sort(compareVersions)
    .at(-1)

/**
 * Returns the reason why a running cluster cannot change from one version to another. API servers
 * of adjacent minor versions can run at the same time and read each other's objects. With a larger
 * difference they cannot.
 */
export const versionChangeProblem = (
  from: string,
  to: string,
  back: boolean,
): Problem | undefined => {
  const [was, will] = [parseVersion(from), parseVersion(to)]
  const distance = will.minor - was.minor
  if (distance > 1 || distance < -1) {
    const between = `v1.${was.minor + Math.sign(distance)}`
    return problem('upgrade-skips-version', { from, to, between })
  }

  const older = compareVersions(to, from) < 0
  if (older && !back) return problem('upgrade-to-older-version', { from, to })
  if (back && !older && from !== to) return problem('upgrade-back-to-newer-version', { from, to })

  return undefined
}
