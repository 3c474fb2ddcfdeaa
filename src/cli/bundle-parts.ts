import { getBundleEtcdMinor, optionalPartNames } from '../bundle/bundle-spec.js'
import { listPinnedVersions, toMinorVersion } from '../config/component-versions.js'
import { problemError } from '../model/problem.js'
import {
  componentVersionPattern,
  type HeldVersions,
  versionedComponents,
} from '../model/settings/component-versions.js'

const usageError = (what: string, remedy: string): Error =>
  problemError('invalid-usage', { command: 'bundle build', what, remedy })

const parseComponentVersion = (value: string, etcdMinor: string): [string, string] => {
  const [, key, version = ''] = /^(\w+)=(.*)$/.exec(value) ?? []
  const name = versionedComponents.find((candidate) => candidate === key)
  if (!name) {
    const values = [...optionalPartNames, ...versionedComponents.map((other) => `${other}=VERSION`)]
    throw usageError(`--with cannot be ${value}`, `use one of ${values.join(', ')}`)
  }

  const pinnedVersions = listPinnedVersions(name, etcdMinor)
  const isPatch = pinnedVersions.map(toMinorVersion).includes(toMinorVersion(version))
  if (!isPatch || !componentVersionPattern.test(version)) {
    throw usageError(
      `--with cannot be ${value}`,
      `name a patch such as ${name}=${pinnedVersions.at(-1)}`,
    )
  }

  return [name, version]
}

/** Reads the values of `bundle build --with`. Throws invalid-usage. */
export const parseBundleParts = (
  values: readonly string[],
): { optional: string[]; componentVersions?: HeldVersions } => {
  const optional = [...new Set(values.filter((value) => optionalPartNames.includes(value)))]
  if (optional.filter((name) => name.startsWith('etcd-')).length > 1) {
    throw usageError('a bundle has one etcd', 'build one bundle for each')
  }

  const versions = values
    .filter((value) => !optional.includes(value))
    .map((value) => parseComponentVersion(value, getBundleEtcdMinor({ optional })))

  return versions.length > 0
    ? { optional, componentVersions: Object.fromEntries(versions) }
    : { optional }
}
