import { basename } from 'node:path'
import { wrong } from '../../../config/finding.js'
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
import { isKubeadmInput, skippedPhases } from '../../../steps/static-pods/files.js'
import type { RunProgram, Validator } from './validator.js'

/** Why a dry run of kubeadm fails with these patches. It writes only to a temporary directory. */
const complaintWith = async (
  cluster: Cluster,
  machine: MachineSpec,
  patches: string[],
  run: RunProgram,
): Promise<string | undefined> => {
  const tried = { ...cluster, controlPlane: { ...cluster.controlPlane, patches } }
  const inputs = machineFiles(tried, machine, getTiming(tried), { lab: false, iface: '' }).filter(
    ({ path }) => isKubeadmInput(path),
  )

  // On a machine, the certificates add this annotation.
  inputs.push(renderFilesPatch('kube-controller-manager', []))

  const fileOf = ({ path, content }: (typeof inputs)[number]): [string, string] =>
    path === kubeadmConfigPath
      ? [
          'kubeadm.yaml',
          String(content).replace(`directory: ${kubeadmPatchesDir}`, 'directory: patches'),
        ]
      : [`patches/${basename(path)}`, String(content)]

  const args = [
    'init',
    '--dry-run',
    `--skip-phases=${skippedPhases},kubelet-start`,
    '--config=kubeadm.yaml',
  ]

  const result = await run('kubeadm', args, {
    files: Object.fromEntries(inputs.map(fileOf)),
    env: { KUBEADM_INIT_DRYRUN_DIR: '.' },
  })
  if (!result || result.exit === 0) return undefined

  // kubeadm quotes the whole manifest.
  const line = result.stderr
    .replace(/^To see the stack trace.*/m, '')
    .replace(/^.*?^error:? (error execution phase \S+ )?/ms, '')

  return hideSecrets(
    line
      .replace(/\{".*\}/, '...')
      .trim()
      .slice(-400),
  ).join(' ')
}

/** The first of the user's patches that kubeadm cannot apply. */
export const validatePatches: Validator = async (cluster, run) => {
  const patches = cluster.controlPlane?.patches ?? []
  const machine = controlPlanes(cluster).find(hasEtcdPod) ?? controlPlanes(cluster)[0]
  if (!machine || patches.length === 0 || !(await complaintWith(cluster, machine, patches, run))) {
    return []
  }

  const ordered = patches.toSorted((a, b) => (basename(a) < basename(b) ? -1 : 1))
  if (await complaintWith(cluster, machine, [], run)) return []

  for (const [i, path] of ordered.entries()) {
    const complaint = await complaintWith(cluster, machine, ordered.slice(0, i + 1), run)
    if (complaint) {
      return [
        wrong('patch-rejected', ['spec', 'controlPlane', 'patches', patches.indexOf(path)], {
          path,
          complaint,
        }),
      ]
    }
  }

  return []
}
