// Only `upgrade` installs the newer versions that a release pins, so other commands point to it.

import { compareVersions } from '../../base/version.js'
import { listOutdatedComponents } from '../../config/component-versions.js'
import { isSupported, knownVersions, parseVersion } from '../../config/versions.js'
import { keepsComponents } from '../../features/takeover/model.js'
import type { Cluster } from '../../model/cluster.js'
import type { Emit } from '../../model/event.js'
import { hasCoredns } from '../../model/node.js'
import type { VersionedComponent } from '../../model/settings/component-versions.js'

const isInstalled = (cluster: Cluster, name: VersionedComponent): boolean => {
  if (name === 'etcd') return !cluster.etcd.external
  return name === 'coredns' ? hasCoredns(cluster) : !keepsComponents(cluster)
}

const findNewerPatch = (version: string): string | undefined =>
  knownVersions.find(
    (pinned) =>
      parseVersion(pinned).minor === parseVersion(version).minor &&
      compareVersions(pinned, version) > 0,
  )

/** Warns if this release pins a newer patch of Kubernetes, or a newer version of a component. */
export const warnOfNewerPins = (cluster: Cluster, emit: Emit): void => {
  const { kubernetesVersion } = cluster
  if (cluster.observed || !isSupported(kubernetesVersion)) return

  const patch = findNewerPatch(kubernetesVersion)
  const components = listOutdatedComponents(cluster).filter(({ name }) =>
    isInstalled(cluster, name),
  )
  const updates = [
    ...(patch ? [`Kubernetes ${patch} (now ${kubernetesVersion})`] : []),
    ...components.map(({ name, version, pinned }) => `${name} ${pinned} (now ${version})`),
  ]
  if (updates.length === 0) return

  const fields = components
    .filter(({ name }) => cluster.componentVersions?.[name])
    .map(({ name }) => `spec.componentVersions.${name}`)
  const edit = fields.length > 0 ? `remove ${fields.join(', ')}, and ` : ''

  emit({
    type: 'note',
    level: 'warning',
    text: `newer versions, which may have security fixes: ${updates.join(', ')}. To install them, ${edit}run quorate upgrade --to ${patch ?? kubernetesVersion}`,
  })
}
