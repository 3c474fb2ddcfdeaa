import { joinNames } from '../../base/join-names.js'
import { isHardened } from '../../features/hardening/model.js'
import { versionedComponents } from '../../model/settings/component-versions.js'
import { listPinnedVersions, toMinorVersion } from '../component-versions.js'
import { getEtcdMinor } from '../etcd-versions.js'
import { errorAt, type Finding, formatConfigPath, warningAt } from '../finding.js'
import {
  firstCurrentMinor,
  isSupported,
  knownVersions,
  parseVersion,
  supportedVersions,
} from '../versions.js'
import type { Rule } from './rule.js'

/**
 * Values for the message unknown-kubernetes-version. The hint keeps the minor version if it is
 * supported.
 */
export const describeUnknownVersion = (
  requestedVersion: string,
): { found: string; versions: string; hint: string } => {
  const [, minor, patch] = /^v?1\.(\d+)(?:\.(\d+))?/.exec(requestedVersion) ?? []
  const closestVersion =
    patch === undefined
      ? knownVersions.find((version) => version.startsWith(`v1.${minor}.`))
      : `v1.${minor}.${Number(patch)}`
  const hint = isSupported(`v1.${minor}.0`)
    ? (closestVersion ?? `v1.${minor}.PATCH, with the number of a patch`)
    : knownVersions.at(-1)

  const lacksPatch = patch === undefined && isSupported(`v1.${minor}.0`)
  const found = lacksPatch ? `${requestedVersion} without a patch number` : requestedVersion

  return { found, versions: supportedVersions, hint: hint ?? '' }
}

const path = ['spec', 'kubernetesVersion']

/**
 * The Kubernetes version must be supported, and compatible with the etcd version and the security
 * profile. Versions before `firstCurrentMinor` get a warning: they are meant only for upgrading
 * clusters taken over from kubeadm.
 */
export const knownVersion: Rule = ({ cluster }) => {
  const requestedVersion = cluster.kubernetesVersion
  if (!isSupported(requestedVersion)) {
    return [errorAt('unknown-kubernetes-version', path, describeUnknownVersion(requestedVersion))]
  }

  const { minor } = parseVersion(requestedVersion)

  const reportRequirement = (
    field: string[],
    value: string,
    requiredVersion: string,
    hint: string,
  ): Finding[] => [
    errorAt('setting-needs-other-version', field, {
      setting: `${formatConfigPath(field)}: ${value}`,
      needed: requiredVersion,
      found: requestedVersion,
      remedy: hint,
    }),
  ]

  const etcdPath = ['spec', 'etcd', 'version']
  if (minor >= firstCurrentMinor) {
    if (cluster.etcd.version !== '3.5' || minor === firstCurrentMinor) return []

    return reportRequirement(
      etcdPath,
      '3.5',
      `v1.${firstCurrentMinor} or older`,
      'remove the field, so that etcd becomes 3.6',
    )
  }

  const upgradeFirst = [`v1.${firstCurrentMinor} or later`, 'upgrade the cluster first'] as const
  return [
    ...(cluster.etcd.version === '3.7' ? reportRequirement(etcdPath, '3.7', ...upgradeFirst) : []),
    ...(isHardened(cluster)
      ? reportRequirement(['spec', 'security', 'profile'], 'hardened', ...upgradeFirst)
      : []),
    warningAt('old-kubernetes-version', path, {
      found: requestedVersion,
      current: firstCurrentMinor,
      next: `v1.${minor + 1}`,
    }),
  ]
}

/** quorate's configuration of a component fits only the minor versions that it pins. */
export const knownComponentVersions: Rule = ({ cluster }) =>
  versionedComponents.flatMap((name) => {
    const version = cluster.componentVersions?.[name]
    const minors = new Set(listPinnedVersions(name, getEtcdMinor(cluster)).map(toMinorVersion))
    if (version === undefined || minors.has(toMinorVersion(version))) return []

    const field = ['spec', 'componentVersions', name]
    const reason = name === 'etcd' ? ', the minor version in spec.etcd.version' : ''
    return [
      errorAt('value-out-of-range', field, {
        field: formatConfigPath(field),
        generic: formatConfigPath(field),
        found: version,
        limit: `be a patch of ${joinNames([...minors], 'or')}${reason}`,
      }),
    ]
  })
