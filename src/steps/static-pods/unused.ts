import { dirname } from 'node:path'
import { guestScript } from '../../machine/guest-script.js'
import type { Machine } from '../../machine/machine.js'
import type { FileSpec } from '../../model/managed-file.js'
import { etcdDiskMarker } from '../../render/etcd.js'
import { kubeadmPatchesDir } from '../../render/kubeadm.js'
import { partsDir } from '../../render/part.js'
import { mountedDir, optionalPatchMark } from '../../render/part-files.js'
import { recordPath } from '../edits/last-written.js'
import { getStaticPodPath } from './files.js'

/**
 * Removes the kubeadm patches and files of settings that are no longer in the cluster file.
 * `desiredFiles` must list all of the machine's files.
 */
export const removeUnusedParts = async (
  machine: Machine,
  desiredFiles: readonly FileSpec[],
): Promise<void> => {
  const parameters = {
    wanted: desiredFiles.map(({ path }) => path).join('\n'),
    patches: kubeadmPatchesDir,
    mark: optionalPatchMark,
    files: partsDir,
    mounted: mountedDir,
    manifests: dirname(getStaticPodPath('etcd')),
    records: recordPath(''),
    marker: etcdDiskMarker,
  }

  await machine.sh(guestScript('steps/remove-unused-parts.sh', parameters), { timeoutMs: 30_000 })
}

/** Reads the patches for optional settings that are on a machine, but not among `knownFiles`. */
export const readLeftoverPatches = async (
  machine: Machine,
  knownFiles: readonly FileSpec[],
): Promise<FileSpec[]> => {
  const { stdout } = await machine.exec(['ls', kubeadmPatchesDir], { allowFailure: true })
  const paths = stdout
    .split('\n')
    .filter((name) => name.includes(optionalPatchMark))
    .map((name) => `${kubeadmPatchesDir}/${name}`)
    .filter((path) => !knownFiles.some((file) => file.path === path))

  return Promise.all(
    paths.map(async (path) => ({ path, content: (await machine.read(path)) ?? '' })),
  )
}
