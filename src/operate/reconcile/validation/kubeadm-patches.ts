// Validates `controlPlane.patches` with `kubeadm init --dry-run`, before any machine changes.

import { basename } from 'node:path'
import { errorAt } from '../../../config/finding.js'
import { getTiming } from '../../../config/timing.js'
import {
  type Cluster,
  controlPlanes,
  hasEtcdPod,
  type MachineSpec,
} from '../../../model/cluster.js'
import { kubeadmConfigPath, kubeadmPatchesDir, renderFilesPatch } from '../../../render/kubeadm.js'
import { machineFiles } from '../../../render/machine-files.js'
import { hideSecrets } from '../../../steps/edits/hide-secrets.js'
import { isKubeadmInput, skippedKubeadmPhases } from '../../../steps/static-pods/files.js'
import type { RunBundleBinary, Validator } from './validator.js'

/** Returns the error of a kubeadm dry run with these patches. It writes only temporary files. */
const findDryRunError = async (
  cluster: Cluster,
  machine: MachineSpec,
  patches: string[],
  run: RunBundleBinary,
): Promise<string | undefined> => {
  const patchedCluster = { ...cluster, controlPlane: { ...cluster.controlPlane, patches } }
  const files = machineFiles(patchedCluster, machine, getTiming(patchedCluster), {
    lab: false,
    iface: '',
  })
  const inputs = files.filter(({ path }) => isKubeadmInput(path))

  // On a machine, this annotation patch comes with the certificates, so add a stand-in for it.
  inputs.push(renderFilesPatch('kube-controller-manager', []))

  const toScratchFile = ({ path, content }: (typeof inputs)[number]): [string, string] => {
    const text = String(content)
    if (path !== kubeadmConfigPath) return [`patches/${basename(path)}`, text]

    return ['kubeadm.yaml', text.replace(`directory: ${kubeadmPatchesDir}`, 'directory: patches')]
  }

  const args = [
    'init',
    '--dry-run',
    `--skip-phases=${skippedKubeadmPhases},kubelet-start`,
    '--config=kubeadm.yaml',
  ]

  const result = await run('kubeadm', args, {
    files: Object.fromEntries(inputs.map(toScratchFile)),
    env: { KUBEADM_INIT_DRYRUN_DIR: '.' },
  })
  if (!result || result.exit === 0) return undefined

  const message = result.stderr
    .replace(/^To see the stack trace.*/m, '')
    .replace(/^.*?^error:? (error execution phase \S+ )?/ms, '')

  // kubeadm quotes the whole manifest, so cut it out and keep the end of the message.
  const shortMessage = message
    .replace(/\{".*\}/, '...')
    .trim()
    .slice(-400)
  return hideSecrets(shortMessage).join(' ')
}

/** Finds the first of the user's patches that kubeadm cannot apply. */
export const validatePatches: Validator = async (cluster, run) => {
  const patches = cluster.controlPlane?.patches ?? []
  const machine = controlPlanes(cluster).find(hasEtcdPod) ?? controlPlanes(cluster)[0]
  if (!machine || patches.length === 0) return []

  // The patches are the cause only if the dry run fails with them and succeeds without them.
  if (!(await findDryRunError(cluster, machine, patches, run))) return []
  if (await findDryRunError(cluster, machine, [], run)) return []

  const sortedPatches = patches.toSorted((a, b) => (basename(a) < basename(b) ? -1 : 1))
  for (const [i, path] of sortedPatches.entries()) {
    const errorMessage = await findDryRunError(cluster, machine, sortedPatches.slice(0, i + 1), run)
    if (errorMessage) {
      const field = ['spec', 'controlPlane', 'patches', patches.indexOf(path)]
      return [errorAt('patch-rejected', field, { path, complaint: errorMessage })]
    }
  }

  return []
}
