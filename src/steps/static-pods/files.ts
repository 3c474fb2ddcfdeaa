// The paths of the files that kubeadm reads and writes on a control plane. A file's "record" is a
// copy as last written, and a "stamp" is a marker file that a step leaves on the machine.

import { sha256 } from '../../base/sha256.js'
import { controlPlanes, hasEtcdPod } from '../../model/cluster.js'
import type { MachineFacts } from '../../model/observed.js'
import { kubeadmConfigPath, kubeadmPatchesDir } from '../../render/kubeadm.js'
import { kubeletConfigPath, kubeletFlagsPath } from '../../render/worker-kubelet.js'
import type { StepContext } from '../context.js'
import { recordPath } from '../edits/last-written.js'
import { stampPath } from '../stamp.js'

/**
 * Phases of `kubeadm init` that are skipped: quorate creates the certificates, and the others run
 * once for the cluster.
 */
export const skippedKubeadmPhases = [
  'preflight',
  'certs',
  'kubeconfig',
  'wait-control-plane',
  'upload-config',
  'upload-certs',
  'mark-control-plane',
  'bootstrap-token',
  'kubelet-finalize',
  'addon',
  'show-join-command',
].join(',')

/** The control plane components, in dependency order. */
export const staticPods = [
  'etcd',
  'kube-apiserver',
  'kube-controller-manager',
  'kube-scheduler',
] as const

export type StaticPod = (typeof staticPods)[number]

export const getStaticPodPath = (component: StaticPod): string =>
  `/etc/kubernetes/manifests/${component}.yaml`

export const findStaticPodByPath = (path: string): StaticPod | undefined =>
  staticPods.find((component) => getStaticPodPath(component) === path)

export const kubeletFiles = [
  kubeletConfigPath,
  kubeletFlagsPath,
  '/var/lib/kubelet/instance-config.yaml',
]

export const runsEtcdStaticPod = ({ cluster }: StepContext, machine: string): boolean =>
  controlPlanes(cluster).some((candidate) => candidate.name === machine && hasEtcdPod(candidate))

export const listStaticPodPaths = (ctx: StepContext, machine: string): string[] =>
  staticPods
    .filter((component) => component !== 'etcd' || runsEtcdStaticPod(ctx, machine))
    .map(getStaticPodPath)

/** The files that kubeadm writes on a control plane. */
export const listKubeadmOutputPaths = (ctx: StepContext, machine: string): string[] => [
  ...listStaticPodPaths(ctx, machine),
  ...kubeletFiles,
]

export const isKubeadmInput = (path: string): boolean =>
  path === kubeadmConfigPath || path.startsWith(`${kubeadmPatchesDir}/`)

/**
 * Output of sha256sum for the manifests. Earlier versions of quorate wrote it in place of records.
 */
export const manifestDigestsPath = stampPath('manifests')

/** Whether the digests alone show that nobody has edited these files. */
export const looksUnedited = (
  paths: readonly string[],
  { files }: Pick<MachineFacts, 'files'>,
): boolean => {
  const existingPaths = paths.filter((path) => files[path] !== undefined)
  const recordedPaths = existingPaths.filter((path) => files[recordPath(path)] !== undefined)
  if (recordedPaths.length > 0) {
    return recordedPaths.every((path) => files[path] === files[recordPath(path)])
  }

  const sha256sumLines = existingPaths
    .filter(findStaticPodByPath)
    .map((path) => `${files[path]}  ${path}\n`)
  return (
    files[manifestDigestsPath] === undefined ||
    files[manifestDigestsPath] === sha256(sha256sumLines.join(''))
  )
}

/** The content of the `control-plane` stamp while the static pods restart. */
export const unfinishedRestartStamp = 'unfinished\n'

/** Whether a restart of the static pods of a machine was interrupted, or has failed. */
export const isRestartUnfinished = ({ files }: Pick<MachineFacts, 'files'>): boolean =>
  files[stampPath('control-plane')] === sha256(unfinishedRestartStamp)
