import { toDurationString, toWholeSeconds } from '../base/duration.js'
import { getAddressAt } from '../base/ipv4.js'
import { limitsBackOff, oldestKubeletMinor } from '../config/kubelet-versions.js'
import type { Cluster } from '../model/cluster.js'
import type { Timing } from '../model/timing.js'
import type { RenderOptions } from './options.js'
import { dnsServiceIp } from './subnet.js'

/** resolv.conf for pods with dnsPolicy Default, such as CoreDNS, on lab machines. */
export const labResolvPath = '/etc/kubernetes/resolv.conf'

/**
 * A lab has no external network, and CoreDNS does not start without a name server to forward to, or
 * with one on loopback (it detects the loop). So it gets the last address of the subnet, where
 * nothing responds.
 */
export const renderLabResolv = (cluster: Cluster): string =>
  `nameserver ${getAddressAt(cluster.network.machineSubnet, -2)}\n`

/** Settings for machines that share the disk and the kernel of this computer. */
const labSettings = {
  failCgroupV1: false,
  failSwapOn: false,
  cgroupDriver: 'cgroupfs',
  resolvConf: labResolvPath,
  // If the disk of this computer is full, the node is not the reason. Images must not be removed,
  // because they cannot be downloaded again.
  evictionHard: {
    'memory.available': '50Mi',
    'nodefs.available': '1%',
    'nodefs.inodesFree': '1%',
    'imagefs.available': '1%',
  },
  imageGCHighThresholdPercent: 100,
  imageGCLowThresholdPercent: 99,
}

const hostSettings = {
  cgroupDriver: 'systemd',
  // Ubuntu enables swap by default. Pods do not use it without further configuration, and the
  // kubelet's slice keeps their Secrets out of it.
  failSwapOn: false,
}

const backOffSettings = (cluster: Cluster, lab: RenderOptions['lab']): object => ({
  // A control plane restarts quickly even after ten crashes. Kubernetes' default would increase the
  // pause to five minutes.
  crashLoopBackOff: { maxContainerRestartPeriod: lab ? '2s' : '10s' },
  // Without it, kubelet 1.34 refuses that setting. It is the default of 1.35, but a return to 1.34
  // must find it in the file.
  ...(oldestKubeletMinor(cluster) <= 35
    ? { featureGates: { KubeletCrashLoopBackOffMax: true } }
    : {}),
})

/**
 * KubeletConfiguration, the same on every node. kubelet-parts.ts has what the cluster file adds.
 */
export const kubeletConfiguration = (
  cluster: Cluster,
  timing: Timing,
  { lab, resolvConf }: RenderOptions,
): object => ({
  apiVersion: 'kubelet.config.k8s.io/v1beta1',
  kind: 'KubeletConfiguration',
  ...(lab ? labSettings : { ...hostSettings, ...(resolvConf ? { resolvConf } : {}) }),
  shutdownGracePeriod: '30s',
  shutdownGracePeriodCriticalPods: '10s',
  clusterDNS: [dnsServiceIp(cluster.network.serviceSubnet)],
  clusterDomain: cluster.network.dnsDomain,
  nodeStatusUpdateFrequency: toDurationString(timing.node.statusUpdateMs),
  // An unchanged status is sent only at this interval. The lease reports that the node is alive.
  nodeStatusReportFrequency: '5m0s',
  nodeLeaseDurationSeconds: toWholeSeconds(timing.node.leaseDurationMs),
  // The API server verifies the certificates of kubelets, so the cluster's CA issues them.
  serverTLSBootstrap: false,
  tlsCertFile: '/var/lib/kubelet/pki/kubelet.crt',
  tlsPrivateKeyFile: '/var/lib/kubelet/pki/kubelet.key',
  rotateCertificates: true,
  // No rules use kubelet's iptables chains if kube-proxy uses nftables. Other network plugins look
  // for these chains to find the iptables variant in use.
  ...(cluster.network.plugin.kind === 'routed' ? { makeIPTablesUtilChains: false } : {}),
  serializeImagePulls: false,
  maxParallelImagePulls: 5,
  ...(limitsBackOff(cluster) ? backOffSettings(cluster, lab) : {}),
})
