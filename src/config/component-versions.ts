// The versions of containerd, runc, etcd and CoreDNS. A new cluster gets the newest pinned ones. A
// running cluster holds its versions until an upgrade, or until its file names others.

import { isNewerVersion } from '../base/version.js'
import type { Cluster } from '../model/cluster.js'
import {
  type ComponentVersions,
  type HeldVersions,
  type VersionedComponent,
  versionedComponents,
} from '../model/settings/component-versions.js'
import { defaultEtcdMinor } from '../model/settings/etcd.js'
import { getEtcdMinor } from './etcd-versions.js'

/**
 * For each pinned version, oldest first, the directory in bundle/ with its go.mod. The versions of
 * earlier releases stay, with unchanged directories, because clusters still run them.
 */
export const pinnedModules: Readonly<Record<VersionedComponent, Record<string, string>>> = {
  containerd: { '2.4.2': 'runtime', '2.4.4': 'runtime-2.4.4' },
  runc: { '1.5.2': 'runtime', '1.5.4': 'runtime-2.4.4' },
  etcd: {
    '3.5.36': 'etcd-3.5',
    '3.5.37': 'etcd-3.5.37',
    '3.6.16': 'etcd',
    '3.6.18': 'etcd-3.6.18',
    '3.7.4': 'etcd-3.7',
    '3.7.5': 'etcd-3.7.5',
  },
  coredns: { '1.14.7': 'coredns', '1.15.0': 'coredns-1.15.0' },
}

type VersionedCluster = Pick<Cluster, 'etcd' | 'componentVersions' | 'heldVersions'>

/** Returns 2.4 for 2.4.4. */
export const toMinorVersion = (version: string): string => version.replace(/\.\d+$/, '')

/** The pinned versions that a cluster with this minor version of etcd can run, oldest first. */
export const listPinnedVersions = (name: VersionedComponent, etcdMinor: string): string[] =>
  Object.keys(pinnedModules[name]).filter(
    (version) => name !== 'etcd' || toMinorVersion(version) === etcdMinor,
  )

const mapComponents = (getVersion: (name: VersionedComponent) => string): ComponentVersions =>
  Object.fromEntries(
    versionedComponents.map((name) => [name, getVersion(name)]),
  ) as ComponentVersions

/** Completes `held` with the newest pinned versions. An etcd of another minor version is ignored. */
export const completeVersions = (
  held: HeldVersions = {},
  etcdMinor: string = defaultEtcdMinor,
): ComponentVersions =>
  mapComponents((name) => {
    const version = held[name]
    if (version && (name !== 'etcd' || toMinorVersion(version) === etcdMinor)) return version

    return listPinnedVersions(name, etcdMinor).at(-1) ?? `${etcdMinor}.0`
  })

/** The versions in releases up to 0.4.0, whose records and bundles do not list them. */
export const getUnrecordedVersions = (etcdMinor: string): ComponentVersions =>
  mapComponents((name) => listPinnedVersions(name, etcdMinor)[0] ?? `${etcdMinor}.0`)

export const getComponentVersions = (cluster: VersionedCluster): ComponentVersions =>
  completeVersions({ ...cluster.heldVersions, ...cluster.componentVersions }, getEtcdMinor(cluster))

/** All versions of a cluster, as a record or a bundle needs them. */
export const listAllVersions = (cluster: VersionedCluster): HeldVersions => ({
  ...cluster.heldVersions,
  ...getComponentVersions(cluster),
})

/**
 * Lets a cluster hold these versions, unless its file names others. Only the differences from the
 * pinned versions are listed, so that equal clusters compare as equal.
 */
export const withHeldVersions = (
  { heldVersions: _, ...cluster }: Cluster,
  held: HeldVersions | undefined,
): Cluster => {
  const pinned: Record<string, string> = completeVersions({}, getEtcdMinor(cluster))
  const differences = Object.entries(
    listAllVersions({ ...cluster, heldVersions: held ?? {} }),
  ).filter(([name, version]) => version !== pinned[name])

  if (differences.length === 0) return cluster
  return { ...cluster, heldVersions: Object.fromEntries(differences) }
}

export interface OutdatedComponent {
  name: VersionedComponent
  version: string
  pinned: string
}

export const listOutdatedComponents = (cluster: VersionedCluster): OutdatedComponent[] => {
  const versions = getComponentVersions(cluster)
  const pinned = completeVersions({}, getEtcdMinor(cluster))

  return versionedComponents
    .map((name) => ({ name, version: versions[name], pinned: pinned[name] }))
    .filter(({ version, pinned }) => isNewerVersion(pinned, version))
}

/**
 * Gives these components their pinned versions, unless they are newer or the file names them. The
 * result always has `heldVersions`, so that those of the record do not replace them again.
 */
export const withUpgradedComponents = (
  cluster: Cluster,
  names: readonly VersionedComponent[] = versionedComponents,
): Cluster => {
  const upgrades = listOutdatedComponents(cluster)
    .filter(({ name }) => names.includes(name))
    .map(({ name, pinned }) => [name, pinned])
  if (upgrades.length === 0) return cluster

  const held = { ...cluster.heldVersions, ...Object.fromEntries(upgrades) }
  return { heldVersions: {}, ...withHeldVersions(cluster, held) }
}
