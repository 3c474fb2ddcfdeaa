import coerce from 'semver/functions/coerce.js'
import compare from 'semver/functions/compare.js'

/**
 * Positive if `a` is newer than `b`. Only the first three numbers count, as in `v3.6.0-rc.1` or
 * `5.15.0-130-generic`. A text without a number is older than every version.
 */
export const compareVersions = (a: string, b: string): number => {
  const parse = (text: string) => coerce(text, { loose: true }) ?? '0.0.0'
  return compare(parse(a), parse(b))
}

export const isOlderVersion = (version: string, other: string): boolean =>
  compareVersions(version, other) < 0

export const isNewerVersion = (version: string, other: string): boolean =>
  compareVersions(version, other) > 0
