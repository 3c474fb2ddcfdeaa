import { compareVersions, nextVersion, versionChangeProblem } from '../../config/version-change.js'
import { parseVersion, supportedMinors } from '../../config/versions.js'
import { ProblemError, problemError } from '../../model/problem.js'

/** The last change of the Kubernetes version. Until it has ended, machines run either version. */
export interface VersionRecord {
  from: string
  to: string
  ended: boolean
}

export const isOlder = (one: string, other: string): boolean => compareVersions(one, other) < 0

/**
 * The version that machines may run before a change to `to`. `applied` is that of the last
 * completed change. After an interrupted change, it is the other one of its two versions, so that a
 * return from it counts as a downgrade.
 */
export const versionBefore = (
  applied: string,
  last: VersionRecord | undefined,
  to: string,
): string => {
  if (!last || last.ended) return applied
  return last.to === to ? last.from : last.to
}

/**
 * Whether a change to `to` continues an interrupted one, or returns from it. Then the checks before
 * the change have already passed.
 */
export const isContinued = (
  last: VersionRecord | undefined,
  to: string,
  back: boolean,
): boolean => {
  if (!last || last.ended) return false
  const isReturn = back && !isOlder(last.to, last.from)
  return last.to === to || (isReturn && last.from === to)
}

/** The newest minor version that an upgrade reaches, such as v1.35. */
const nextMinor = (from: string): string =>
  `v1.${supportedMinors.findLast((minor) => minor <= parseVersion(from).minor + 1)}`

export interface VersionChange {
  from: string
  to: string
  /** See `isContinued`. */
  continues: boolean
}

/**
 * Chooses the version for a request. Without `to`, an interrupted change in the same direction
 * continues. Otherwise, `back` means the version before the last upgrade, and an upgrade means the
 * newest possible pinned version. Throws the reason if the cluster cannot change to it.
 */
export const chooseVersion = (
  applied: string,
  last: VersionRecord | undefined,
  { to, back }: { to?: string | undefined; back: boolean },
): VersionChange => {
  const open = last && !last.ended ? last : undefined
  const goesOn = open !== undefined && isOlder(open.to, open.from) === back
  const runs = open?.to ?? applied
  const chosen = to ?? (goesOn ? open.to : back ? last?.from : nextVersion(runs))
  if (chosen === undefined) {
    throw problemError('upgrade-nothing-newer', { from: runs, next: nextMinor(runs) })
  }

  const continues = isContinued(last, chosen, back)
  const running = open ? [open.to, open.from] : [applied]
  const problem = running
    .map((from) => versionChangeProblem(from, chosen, back))
    .find((one) => one !== undefined)
  if (problem && !continues) throw new ProblemError(problem)

  return { from: versionBefore(applied, last, chosen), to: chosen, continues }
}
