import { formatYaml } from '../base/format-yaml.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import type { ManagedFile } from '../model/managed-file.js'
import { kubeadmPatchesDir } from './kubeadm.js'
import { mergeKubeletParts } from './kubelet-parts.js'

/** kubeadm applies patches in the order of their names, so those of users come after this one. */
export const kubeletPatchPath = `${kubeadmPatchesDir}/kubeletconfiguration-quorate-0+merge.yaml`

/**
 * The settings of one control plane's kubelet. They are a patch, because kubeadm stores its
 * KubeletConfiguration once for all machines.
 */
export const kubeletPatchFiles = (cluster: Cluster, machine: MachineSpec): ManagedFile[] => {
  const { config } = mergeKubeletParts(cluster, machine)
  return Object.keys(config).length > 0
    ? [{ path: kubeletPatchPath, content: formatYaml(config), mode: 0o600 }]
    : []
}
