// Assembles all files that quorate writes on a machine, by role. A file's `unit` is the systemd
// unit to restart or reload when it changes. `machine.keep` marks a node taken over from kubeadm,
// which keeps its own containerd and kubelet binaries.

import { getNodePodCidr, listPodCidrs } from '../config/pod-cidr.js'
import { fastFailoverFiles } from '../features/fast-failover/render/service.js'
import { metricsFiles } from '../features/metrics/render/services.js'
import { getPodMtu } from '../features/pod-network/model.js'
import { listensEverywhere } from '../features/takeover/render.js'
import {
  type Cluster,
  controlPlanes,
  etcdMachines,
  hasEtcdPod,
  isNode,
  type MachineSpec,
} from '../model/cluster.js'
import type { ManagedFile } from '../model/managed-file.js'
import { getProxyKind } from '../model/proxy.js'
import type { Timing } from '../model/timing.js'
import { guestFile } from '../package.js'
import { getVipManager } from '../virtual-ip/managers.js'
import { apiGateFiles, needsApiGate } from './api-health-gate.js'
import { apiSocketFiles } from './api-socket.js'
import { backupFiles, backupTimer } from './backup.js'
import { balancerWatchFiles } from './balancer-watches.js'
import { certificateRenewalFiles, certificatesTimer } from './certificates.js'
import { cniConfigPath, renderCniConfig } from './cni.js'
import { containerdFiles } from './containerd.js'
import { defragmentFiles, defragmentTimer } from './defragment.js'
import { getProxyBinding, nodeLocalPort } from './endpoint.js'
import { etcdConfigPath, etcdUnitPath, renderEtcdConfig, renderEtcdUnit } from './etcd.js'
import { etcdChecksFiles, needsEtcdChecks } from './etcd-checks.js'
import { etcdGateFiles, etcdGateUnit, needsEtcdGate } from './etcd-health-gate.js'
import { haproxyConfigPath, haproxySessionsPath, renderHaproxy } from './haproxy.js'
import { hostsBlockPath, renderHostsBlock } from './hosts.js'
import {
  etcdPatchPath,
  kubeadmConfigPath,
  kubeadmPatchesDir,
  renderApiServerAddress,
  renderApiServerPatch,
  renderEtcdPatch,
  renderKubeadmConfig,
} from './kubeadm.js'
import { labResolvPath, renderLabResolv } from './kubelet.js'
import { mergeKubeletParts } from './kubelet-parts.js'
import { kubeletPatchFiles } from './kubelet-patch.js'
import { needrestartFile } from './needrestart.js'
import { nginxConfigPath, renderNginx } from './nginx.js'
import { renderNodeLocal } from './node-local.js'
import type { RenderOptions } from './options.js'
import { optionalPatches } from './patches.js'
import { networkFiles, networkUnit } from './routes.js'
import { shutdownWatchFiles, watchesShutdown } from './shutdown-watch.js'
import { renderSysctl, sysctlPath } from './sysctl.js'
import {
  kubeletLinkScriptPath,
  kubeletSliceFile,
  kubeletUnitPath,
  renderKubeletDropIn,
  renderKubeletUnit,
  renderProxyDropIn,
} from './systemd.js'
import {
  kubeletConfigPath,
  kubeletFlagsPath,
  renderKubeletFlags,
  renderWorkerKubeletConfig,
} from './worker-kubelet.js'

export type { ManagedFile } from '../model/managed-file.js'

export interface MachineFilesOptions extends RenderOptions {
  /** Interface of this machine whose subnet contains the virtual IP. */
  iface: string
}

const script = (path: string, content: string): ManagedFile => ({ path, content, mode: 0o755 })

const networkSetupFiles = (cluster: Cluster, machine: MachineSpec): ManagedFile[] => [
  { path: hostsBlockPath, content: renderHostsBlock(cluster), unit: networkUnit },
  { path: sysctlPath, content: renderSysctl(cluster, machine), unit: networkUnit },
  ...networkFiles(cluster, machine, (node) => getNodePodCidr(cluster, node)),
]

const nginxFiles = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
  options: MachineFilesOptions,
): ManagedFile[] => [
  {
    path: nginxConfigPath,
    content: renderNginx(cluster, machine, timing, options),
    unit: 'nginx.service',
    action: 'reload',
  },
  renderProxyDropIn('nginx', options),
]

const haproxyFiles = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
  options: MachineFilesOptions,
): ManagedFile[] => {
  const isNodeLocal = getProxyBinding(cluster, machine) === 'loopback'
  const config = isNodeLocal
    ? renderNodeLocal(cluster, machine, timing)
    : renderHaproxy(cluster, machine, timing)
  const listenAddress = isNodeLocal
    ? `127.0.0.1:${nodeLocalPort}`
    : `${cluster.endpoint.address}:${cluster.endpoint.port}`
  const reload = { unit: 'haproxy.service', action: 'reload' as const }

  return [
    { path: haproxySessionsPath, content: guestFile('haproxy/shutdown-sessions.lua'), ...reload },
    { path: haproxyConfigPath, content: config, ...reload },
    renderProxyDropIn('haproxy', options),
    ...apiSocketFiles(listenAddress),
  ]
}

const balancerFiles = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
  options: MachineFilesOptions,
): ManagedFile[] => {
  if (!getProxyBinding(cluster, machine)) return []

  const proxyFiles = getProxyKind(cluster) === 'nginx' ? nginxFiles : haproxyFiles
  return [
    ...proxyFiles(cluster, machine, timing, options),
    ...balancerWatchFiles(cluster, machine, timing, options),
    ...(getVipManager(cluster)?.files.render(cluster, machine, timing, options) ?? []),
  ]
}

const isControlPlane = ({ roles }: MachineSpec): boolean => roles.includes('control-plane')

/**
 * A member is unavailable while it is defragmented, so the others must be able to serve without it.
 */
const needsDefragmentation = (cluster: Cluster, machine: MachineSpec): boolean =>
  machine.roles.includes('etcd') &&
  etcdMachines(cluster).length > (cluster.etcd.allowEvenMembers ? 2 : 1)

const listTimers = (cluster: Cluster, machine: MachineSpec): string[] => [
  ...(isControlPlane(machine) ? [certificatesTimer, backupTimer] : []),
  ...(needsDefragmentation(cluster, machine) ? [defragmentTimer] : []),
]

/**
 * The kubelet stays in its cgroup on a host that is a container, on an adopted node, and if a
 * setting such as `kubeReservedCgroup` names that cgroup.
 */
const hostKubeletFiles = (
  cluster: Cluster,
  machine: MachineSpec,
  { lab }: MachineFilesOptions,
): ManagedFile[] => {
  const settings = JSON.stringify(mergeKubeletParts(cluster, machine))
  const hasSlice = !lab && !machine.keep && !settings.includes('/kubelet.service')

  return [
    ...(hasSlice ? [kubeletSliceFile] : []),
    renderKubeletDropIn(machine.keep?.kubelet, hasSlice),
  ]
}

const nodeFiles = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
  options: MachineFilesOptions,
): ManagedFile[] => [
  ...(machine.keep ? [] : containerdFiles(cluster, options)),
  {
    path: kubeletUnitPath,
    content: renderKubeletUnit(
      timing,
      options,
      isControlPlane(machine) ? listTimers(cluster, machine) : [],
      machine.keep?.kubelet,
    ),
    mode: 0o600,
    unit: 'kubelet.service',
  },
  ...(options.isHost ? hostKubeletFiles(cluster, machine, options) : []),
  script(kubeletLinkScriptPath, guestFile('services/kubelet-certificate.sh')),
  ...(isControlPlane(machine)
    ? kubeadmFiles(cluster, machine, timing, options)
    : workerFiles(cluster, machine, timing, options)),
  ...(watchesShutdown(cluster, machine) ? shutdownWatchFiles(machine) : []),
  ...(options.lab ? [{ path: labResolvPath, content: renderLabResolv(cluster) }] : []),
  ...(cluster.network.plugin.kind === 'routed'
    ? [
        {
          path: cniConfigPath,
          content: renderCniConfig(listPodCidrs(cluster, machine), getPodMtu(cluster)),
          mode: 0o600,
        },
      ]
    : []),
]

/** Input files for kubeadm, which creates the other files of a control plane. */
const kubeadmFiles = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
  options: MachineFilesOptions,
): ManagedFile[] => [
  ...certificateRenewalFiles(
    controlPlanes(cluster).findIndex((candidate) => candidate.name === machine.name),
  ),
  ...backupFiles(cluster, etcdMachines(cluster), options),
  {
    path: kubeadmConfigPath,
    content: renderKubeadmConfig(cluster, machine, timing, options),
    mode: 0o600,
  },
  {
    path: `${kubeadmPatchesDir}/kube-apiserver+strategic.yaml`,
    content: renderApiServerPatch(timing),
  },
  {
    path: `${kubeadmPatchesDir}/kube-apiserver+json.yaml`,
    content: renderApiServerAddress(machine, listensEverywhere(cluster, machine)),
  },
  ...kubeletPatchFiles(cluster, machine),
  ...optionalPatches(cluster, machine),
  // A larger CPU request for etcd could evict a pod from an adopted node. `processors: 1` keeps
  // kubeadm's request.
  ...(hasEtcdPod(machine)
    ? [
        {
          path: etcdPatchPath,
          content: renderEtcdPatch(
            cluster,
            machine.keep && machine.roles.includes('worker') ? { processors: 1 } : options,
          ),
        },
      ]
    : []),
]

const workerFiles = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
  options: MachineFilesOptions,
): ManagedFile[] => [
  {
    path: kubeletConfigPath,
    content: renderWorkerKubeletConfig(cluster, machine, timing, options),
    mode: 0o600,
    unit: 'kubelet.service',
  },
  {
    path: kubeletFlagsPath,
    content: renderKubeletFlags(cluster, machine),
    unit: 'kubelet.service',
  },
]

const healthGateFiles = (cluster: Cluster, machine: MachineSpec, timing: Timing): ManagedFile[] => [
  ...(machine.roles.includes('etcd') && needsEtcdGate(cluster) ? etcdGateFiles() : []),
  ...(needsApiGate(cluster, machine) ? apiGateFiles(machine, timing) : []),
  ...(needsEtcdChecks(cluster, machine) ? etcdChecksFiles(cluster, timing) : []),
]

/** Files of an etcd member that runs as a systemd service instead of a static pod. */
const etcdServiceFiles = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
  options: MachineFilesOptions,
): ManagedFile[] => {
  const unit = 'etcd.service'
  const prerequisites = [networkUnit, ...(needsEtcdGate(cluster) ? [etcdGateUnit] : [])]

  return [
    { path: etcdConfigPath, content: renderEtcdConfig(cluster, machine, timing), unit },
    {
      path: etcdUnitPath,
      content: renderEtcdUnit(prerequisites, listTimers(cluster, machine), options, cluster.etcd),
      unit,
    },
  ]
}

/**
 * All files without secrets for the roles of one machine, sorted by path. Keys and certificates
 * come from pki/.
 */
export const machineFiles = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
  options: MachineFilesOptions,
): ManagedFile[] => {
  const hasEtcdService = machine.roles.includes('etcd') && !hasEtcdPod(machine)

  const files = [
    ...networkSetupFiles(cluster, machine),
    // No family means Debian or Ubuntu.
    ...(options.isHost && options.family === undefined ? [needrestartFile] : []),
    ...balancerFiles(cluster, machine, timing, options),
    ...(isNode(machine) ? nodeFiles(cluster, machine, timing, options) : []),
    ...healthGateFiles(cluster, machine, timing),
    ...metricsFiles(cluster, machine),
    ...fastFailoverFiles(cluster, machine, timing),
    ...(needsDefragmentation(cluster, machine)
      ? defragmentFiles(machine, etcdMachines(cluster))
      : []),
    ...(hasEtcdService ? etcdServiceFiles(cluster, machine, timing, options) : []),
  ]

  return files.sort((a, b) => (a.path < b.path ? -1 : a.path > b.path ? 1 : 0))
}
