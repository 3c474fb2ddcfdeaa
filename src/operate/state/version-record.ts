// Chooses the Kubernetes version for an upgrade or a downgrade, taking an interrupted version
// change into account. Pinned versions are those that this quorate release lists.

import { isOlderVersion } from '../../base/version.js'
import { findVersionChangeProblem, nextVersion } from '../../config/version-change.js'
import { parseVersion, supportedMinors } from '../../config/versions.js'
import { ProblemError, problemError } from '../../model/problem.js'

/** The last change of the Kubernetes version. Until it has ended, machines run either version. */
export interface VersionRecord {
  from: string
  to: string
  ended: boolean
}

/**
 * The version that machines may run before a change to `to`. Normally that is the version of the
 * last completed change. After an interrupted change it is the other of that change's two versions,
 * so that a rollback counts as a downgrade.
 */
export const getVersionBefore = (
  appliedVersion: string,
  lastChange: VersionRecord | undefined,
  to: string,
): string => {
  if (!lastChange || lastChange.ended) return appliedVersion
  return lastChange.to === to ? lastChange.from : lastChange.to
}

/**
 * Whether a change to `to` resumes an interrupted change, or rolls it back. In both cases, the
 * checks before the change have already passed.
 */
export const resumesVersionChange = (
  lastChange: VersionRecord | undefined,
  to: string,
  isDowngrade: boolean,
): boolean => {
  if (!lastChange || lastChange.ended) return false

  const isRollback = isDowngrade && !isOlderVersion(lastChange.to, lastChange.from)
  return lastChange.to === to || (isRollback && lastChange.from === to)
}

/** The newest minor version that an upgrade reaches, such as v1.35. */
const getNextMinor = (from: string): string =>
  `v1.${supportedMinors.findLast((minor) => minor <= parseVersion(from).minor + 1)}`

export interface VersionChange {
  from: string
  to: string
  /** See `resumesVersionChange`. */
  continues: boolean
}

/**
 * Resumes an interrupted change in the same direction. Otherwise, a downgrade returns to the
 * version before the last upgrade, and an upgrade goes to the newest possible pinned version.
 */
const findDefaultVersion = (
  currentVersion: string,
  lastChange: VersionRecord | undefined,
  isDowngrade: boolean,
): string | undefined => {
  const isInterrupted = lastChange !== undefined && !lastChange.ended
  if (isInterrupted && isOlderVersion(lastChange.to, lastChange.from) === isDowngrade) {
    return lastChange.to
  }

  return isDowngrade ? lastChange?.from : nextVersion(currentVersion)
}

/**
 * Chooses the version for an upgrade, or with `back` a downgrade. Throws if the cluster cannot
 * change to it.
 */
export const chooseVersion = (
  appliedVersion: string,
  lastChange: VersionRecord | undefined,
  { to, back: isDowngrade }: { to?: string | undefined; back: boolean },
): VersionChange => {
  const unfinished = lastChange?.ended ? undefined : lastChange
  const currentVersion = unfinished?.to ?? appliedVersion
  const targetVersion = to ?? findDefaultVersion(currentVersion, lastChange, isDowngrade)
  if (targetVersion === undefined) {
    throw problemError('upgrade-nothing-newer', {
      from: currentVersion,
      next: getNextMinor(currentVersion),
    })
  }

  const continues = resumesVersionChange(lastChange, targetVersion, isDowngrade)
  const runningVersions = unfinished ? [unfinished.to, unfinished.from] : [appliedVersion]
  const problem = runningVersions
    .map((from) => findVersionChangeProblem(from, targetVersion, isDowngrade))
    .find((result) => result !== undefined)
  if (problem && !continues) throw new ProblemError(problem)

  return {
    from: getVersionBefore(appliedVersion, lastChange, targetVersion),
    to: targetVersion,
    continues,
  }
}
