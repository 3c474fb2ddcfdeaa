import { existsSync } from 'node:fs'
import { appliedName, intendedName } from '../../backup/manifest.js'
import type { Unpacked } from '../../backup/unpack.js'
import { compareVersions } from '../../config/version-change.js'
import { isSupported, knownVersions } from '../../config/versions.js'
import type { Cluster, MachineSpec } from '../../model/cluster.js'
import { newestVersion, openChange } from './applied.js'
import { type Applied, parseChange } from './change-record.js'

/**
 * The key files named there are those of the computer that made the backup. With a missing one, ssh
 * would not try any other key.
 */
const withFilesHere = (machine: MachineSpec): MachineSpec => {
  const isHere = ([field, value]: [string, unknown]): boolean =>
    !field.endsWith('File') || existsSync(String(value))

  return machine.ssh
    ? { ...machine, ssh: Object.fromEntries(Object.entries(machine.ssh).filter(isHere)) }
    : machine
}

/** The last completed change. */
export const appliedIn = ({ texts }: Unpacked): Applied => {
  const applied = parseChange(texts[appliedName] ?? '', `${appliedName} in the backup`)
  return {
    ...applied,
    cluster: { ...applied.cluster, machines: applied.cluster.machines.map(withFilesHere) },
  }
}

/** A change that had begun when the backup was made, and was not completed. */
export const begunIn = (contents: Unpacked): Applied | undefined => {
  const begun = contents.texts[intendedName]
  return openChange(
    appliedIn(contents),
    begun === undefined ? undefined : parseChange(begun, `${intendedName} in the backup`),
  )
}

/**
 * The version of Kubernetes that wrote the data. Parts of the cluster may have had a newer one than
 * the last completed change.
 */
export const versionIn = (contents: Unpacked): string => {
  const [last, saved] = [
    newestVersion(appliedIn(contents), begunIn(contents)),
    contents.manifest.versions.kubernetes,
  ]

  return compareVersions(last, saved) < 0 ? saved : last
}

/**
 * The cluster to build from a backup alone: that of the last completed change, because it has
 * worked, with the version of Kubernetes that wrote the data. If that is not supported, with the
 * first pinned one that can read it.
 */
export const clusterIn = (contents: Unpacked): Cluster => {
  const written = versionIn(contents)
  const pinned =
    knownVersions.find((version) => compareVersions(version, written) >= 0) ?? knownVersions.at(-1)
  const kubernetesVersion = isSupported(written) ? written : (pinned ?? written)

  return { ...appliedIn(contents).cluster, kubernetesVersion }
}
