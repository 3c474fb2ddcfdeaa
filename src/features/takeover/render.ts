// Applies the cluster file's `keep` settings to the rendered configuration. They list what stays
// unchanged in a cluster that was adopted from kubeadm.

import { isNewerVersion } from '../../base/version.js'
import { getComponentImage } from '../../bundle/pins.js'
import { getComponentVersions } from '../../config/component-versions.js'
import { limitsBackOff } from '../../config/kubelet-versions.js'
import { type Cluster, listApiEndpoints, type MachineSpec } from '../../model/cluster.js'
import { apiServerPort, isColocated } from '../../render/endpoint.js'
import type { KubeletPart } from '../../render/kubelet-parts.js'

/**
 * Kubelet settings for a machine with `keep`. Without serving certificate files, the kubelet
 * continues to use its self-signed or requested certificate.
 */
export const keptKubelet = (cluster: Cluster, { keep, roles }: MachineSpec): KubeletPart =>
  keep
    ? {
        config: {
          cgroupDriver: keep.cgroupDriver,
          serverTLSBootstrap: keep.serverTLSBootstrap ?? false,
          tlsCertFile: '',
          tlsPrivateKeyFile: '',
          // Otherwise, a reboot would terminate application pods after 20 s, and leave them
          // failed.
          shutdownGracePeriod: '0s',
          shutdownGracePeriodCriticalPods: '0s',
          // The Kubernetes default. Only control plane static pods need quorate's short back-off.
          ...(roles.includes('control-plane') || !limitsBackOff(cluster)
            ? {}
            : { crashLoopBackOff: { maxContainerRestartPeriod: '5m0s' } }),
        },
      }
    : {}

/**
 * The script of guest/services/network.sh for a machine. On a kept worker, connections of
 * applications keep the user's TCP retry limit.
 */
export const withKeptRetries = (script: string, { keep, roles }: MachineSpec): string =>
  keep && roles.every((role) => role === 'worker')
    ? script.replace(/^# .*\nretries=[\s\S]*?> \$retries\n/m, '')
    : script

/**
 * Whether the API server of a machine listens on all its addresses. A proxy beside it cannot have
 * the same port then.
 */
export const listensEverywhere = (cluster: Cluster, machine: MachineSpec): boolean =>
  [cluster, machine].some(({ keep }) => keep?.apiOnAllAddresses) &&
  !(
    isColocated(cluster, machine) &&
    listApiEndpoints(cluster).some(({ port }) => port === apiServerPort)
  )

/**
 * The image of etcd's static pods. A member is never downgraded, so a kept image
 * is used until quorate has a newer one.
 */
export const selectEtcdImage = (
  cluster: Pick<Cluster, 'keep' | 'etcd' | 'componentVersions' | 'heldVersions'>,
): { reference: string; tag: string; version: string } => {
  const { etcd } = getComponentVersions(cluster)
  const bundledImage = { ...getComponentImage('etcd', etcd), version: etcd }
  const reference = cluster.keep?.etcdImage ?? ''
  const [, tag = '', version = ''] = /:(v?(\d+\.\d+\.\d+)[\w.-]*)$/.exec(reference) ?? []

  return isNewerVersion(version, bundledImage.version) ? { reference, tag, version } : bundledImage
}
