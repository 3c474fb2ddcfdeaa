import { compareVersions } from '../base/version.js'
import { type Problem, problem } from '../model/problem.js'
import { knownVersions, parseVersion } from './versions.js'

/**
 * Returns the newest pinned version to which a cluster can change in one upgrade. Undefined if
 * there is none.
 */
export const nextVersion = (
  from: string,
  candidates: readonly string[] = knownVersions,
): string | undefined =>
  candidates
    .filter(
      (version) =>
        compareVersions(version, from) > 0 &&
        parseVersion(version).minor <= parseVersion(from).minor + 1,
    )
    .sort(compareVersions)
    .at(-1)

/**
 * Returns the reason why a running cluster cannot change from one version to another. API servers
 * of adjacent minor versions can run at the same time and read each other's objects. With a larger
 * difference they cannot.
 */
export const findVersionChangeProblem = (
  from: string,
  to: string,
  isRollback: boolean,
): Problem | undefined => {
  const current = parseVersion(from)
  const target = parseVersion(to)
  const distance = target.minor - current.minor
  if (distance > 1 || distance < -1) {
    const between = `v1.${current.minor + Math.sign(distance)}`
    return problem('upgrade-skips-version', { from, to, between })
  }

  const isOlder = compareVersions(to, from) < 0
  if (isOlder && !isRollback) return problem('upgrade-to-older-version', { from, to })
  if (isRollback && !isOlder && from !== to) {
    return problem('upgrade-back-to-newer-version', { from, to })
  }

  return undefined
}
