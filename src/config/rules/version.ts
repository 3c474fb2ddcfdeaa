import { isHardened } from '../../features/hardening/model.js'
import { doubtful, type Finding, pathText, wrong } from '../finding.js'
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
export const unknownVersion = (
  found: string,
): { found: string; versions: string; hint: string } => {
  const [, minor, patch] = /^v?1\.(\d+)(?:\.(\d+))?/.exec(found) ?? []
  const meant =
    patch === undefined
      ? knownVersions.find((version) => version.startsWith(`v1.${minor}.`))
      : `v1.${minor}.${Number(patch)}`
  const hint = isSupported(`v1.${minor}.0`)
    ? (meant ?? `v1.${minor}.PATCH, with the number of a patch`)
    : knownVersions.at(-1)

  return { found, versions: supportedVersions, hint: hint ?? '' }
}

const path = ['spec', 'kubernetesVersion']

export const knownVersion: Rule = ({ cluster }) => {
  const found = cluster.kubernetesVersion
  if (!isSupported(found)) return [wrong('unknown-kubernetes-version', path, unknownVersion(found))]

  const { minor } = parseVersion(found)

  const needs = (field: string[], value: string, needed: string, remedy: string): Finding[] => [
    wrong('setting-needs-other-version', field, {
      setting: `${pathText(field)}: ${value}`,
      needed,
      found,
      remedy,
    }),
  ]

  const etcd = ['spec', 'etcd', 'version']
  if (minor >= firstCurrentMinor) {
    return cluster.etcd.version === '3.5' && minor > firstCurrentMinor
      ? needs(
          etcd,
          '3.5',
          `v1.${firstCurrentMinor} or older`,
          'remove the field, so that etcd becomes 3.6',
        )
      : []
  }

  const later = [`v1.${firstCurrentMinor} or later`, 'upgrade the cluster first'] as const
  return [
    ...(cluster.etcd.version === '3.7' ? needs(etcd, '3.7', ...later) : []),
    ...(isHardened(cluster) ? needs(['spec', 'security', 'profile'], 'hardened', ...later) : []),
    doubtful('old-kubernetes-version', path, {
      found,
      current: firstCurrentMinor,
      next: `v1.${minor + 1}`,
    }),
  ]
}
