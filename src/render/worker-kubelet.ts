import { formatYaml } from '../base/format-yaml.js'
import { mergeDeeply } from '../base/merge.js'
import { nodeAddresses } from '../features/dual-stack/model.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import type { Timing } from '../model/timing.js'
import { kubeletConfiguration } from './kubelet.js'
import { mergeKubeletParts } from './kubelet-parts.js'
import type { RenderOptions } from './options.js'

export const kubeletConfigPath = '/var/lib/kubelet/config.yaml'
export const kubeletFlagsPath = '/var/lib/kubelet/kubeadm-flags.env'

/** For each of these files, the cluster file field to set instead of editing it by hand. */
export const kubeletFields: Readonly<Record<string, string>> = {
  [kubeletConfigPath]: 'spec.kubelet.config',
  [kubeletFlagsPath]: 'spec.kubelet.extraArgs',
}

/** Values that kubeadm adds to a KubeletConfiguration (kubeadm: componentconfigs/kubelet.go). */
const kubeadmDefaults = {
  authentication: {
    anonymous: { enabled: false },
    webhook: { enabled: true, cacheTTL: '0s' },
    x509: { clientCAFile: '/etc/kubernetes/pki/ca.crt' },
  },
  authorization: { mode: 'Webhook' },
  healthzBindAddress: '127.0.0.1',
  healthzPort: 10248,
  staticPodPath: '/etc/kubernetes/manifests',
  containerRuntimeEndpoint: 'unix:///var/run/containerd/containerd.sock',
}

/**
 * A worker's kubelet settings, the same as those of `kubeadm join`. They are written directly,
 * because `kubeadm init phase kubelet-start` fails on a machine with the certificate of the CA but
 * without its key, and a worker must never have that key.
 */
export const workerKubeletConfig = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
  options: RenderOptions,
): object =>
  mergeDeeply(
    kubeadmDefaults,
    kubeletConfiguration(cluster, timing, options),
    mergeKubeletParts(cluster, machine).config,
  )

export const renderWorkerKubeletConfig = (
  cluster: Cluster,
  machine: MachineSpec,
  timing: Timing,
  options: RenderOptions,
): string => {
  const config = workerKubeletConfig(cluster, machine, timing, options)
  // The kubelet reads YAML 1.1, in which the text `on` needs quotes.
  return `# Written by quorate; changes here are overwritten.\n${formatYaml(config)}`
}

export const renderKubeletFlags = (cluster: Cluster, machine: MachineSpec): string => {
  const flags = {
    'hostname-override': machine.name,
    'node-ip': nodeAddresses(machine).join(),
    ...(machine.zone ? { 'node-labels': `topology.kubernetes.io/zone=${machine.zone}` } : {}),
    ...mergeKubeletParts(cluster, machine).flags,
  }

  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`)
  return `KUBELET_KUBEADM_ARGS="${args.join(' ')}"\n`
}
