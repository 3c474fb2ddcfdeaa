// The optional kubeadm static pod patches: the user's own, and those for etcd's disk and metrics.

import { basename } from 'node:path'
import { formatYaml } from '../base/format-yaml.js'
import { parsePatchName } from '../config/patch-name.js'
import { type Cluster, getLocalFileText, hasEtcdPod, type MachineSpec } from '../model/cluster.js'
import type { ManagedFile } from '../model/managed-file.js'
import { etcdDiskMarker, etcdMetricsUrls } from './etcd.js'
import { kubeadmPatchesDir } from './kubeadm.js'
import { optionalPatchMark } from './part-files.js'

/**
 * kubeadm applies patches in the order of their names. These names keep the user's order, and
 * follow those of quorate.
 */
const userPatches = (cluster: Cluster, machine: MachineSpec): ManagedFile[] =>
  (cluster.controlPlane?.patches ?? [])
    .toSorted((a, b) => (basename(a) < basename(b) ? -1 : 1))
    .flatMap((path, i) => {
      const name = parsePatchName(path)
      if (!name || (name.target === 'etcd' && !hasEtcdPod(machine))) return []

      const file = `${name.target}${optionalPatchMark}user-${String(i).padStart(3, '0')}+${name.type}.${name.extension}`
      return [
        {
          path: `${kubeadmPatchesDir}/${file}`,
          content: getLocalFileText(cluster, path),
          mode: 0o600,
        },
      ]
    })

/**
 * Keeps etcd from starting without its dedicated disk. The pod mounts a marker file that exists
 * only on that disk, and the kubelet does not start a pod whose hostPath file is missing.
 */
const etcdDiskFiles = (): ManagedFile[] => {
  const volumeMounts = [{ name: 'own-disk', mountPath: '/own-disk', readOnly: true }]
  const spec = {
    containers: [{ name: 'etcd', volumeMounts }],
    volumes: [{ name: 'own-disk', hostPath: { path: etcdDiskMarker, type: 'File' } }],
  }

  return [
    {
      path: etcdDiskMarker,
      content:
        '# Written by quorate. etcd starts only if this file exists. Do not copy it to another disk.\n',
      mode: 0o600,
    },
    {
      path: `${kubeadmPatchesDir}/etcd${optionalPatchMark}disk+strategic.yaml`,
      content: formatYaml({ spec }),
      mode: 0o600,
    },
  ]
}

/**
 * Appends --listen-metrics-urls; the last occurrence of a flag wins. It is not in the
 * ClusterConfiguration, because kubeadm stores that once for all machines.
 */
const etcdMetricsPatches = (cluster: Cluster, machine: MachineSpec): ManagedFile[] => {
  const urls = hasEtcdPod(machine) && etcdMetricsUrls(cluster, machine)
  if (!urls) return []

  const content = formatYaml([
    { op: 'add', path: '/spec/containers/0/command/-', value: `--listen-metrics-urls=${urls}` },
  ])

  return [
    {
      path: `${kubeadmPatchesDir}/etcd${optionalPatchMark}metrics+json.yaml`,
      content,
      mode: 0o600,
    },
  ]
}

/** The patches of one control plane, with the files that they need. */
export const optionalPatches = (cluster: Cluster, machine: MachineSpec): ManagedFile[] => [
  ...(cluster.etcd.ownDisk && hasEtcdPod(machine) ? etcdDiskFiles() : []),
  ...etcdMetricsPatches(cluster, machine),
  ...userPatches(cluster, machine),
]
