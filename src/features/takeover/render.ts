import { imageOfProgram, versionOfProgram } from '../../bundle/pins.js'
import { etcdMinorOf, etcdPartOf } from '../../config/etcd-versions.js'
import { limitsBackOff } from '../../config/kubelet-versions.js'
import { type Cluster, entriesOf, type MachineSpec } from '../../model/cluster.js'
import { apiServerPort, isColocated } from '../../render/endpoint.js'
import type { KubeletPart } from '../../render/kubelet-parts.js'

/**
 * Without files for its serving certificate, the kubelet continues with the one that it has signed
 * itself, or has requested.
 */
export const keptKubelet = (cluster: Cluster, { keep, roles }: MachineSpec): KubeletPart =>
  keep
    ? {
        config: {
          cgroupDriver: keep.cgroupDriver,
          serverTLSBootstrap: keep.serverTLSBootstrap ?? false,
          tlsCertFile: '',
          tlsPrivateKeyFile: '',
          // Otherwise, a reboot would end the pods of applications after 20 s, and leave them
          // failed.
          shutdownGracePeriod: '0s',
          shutdownGracePeriodCriticalPods: '0s',
          // The default of Kubernetes. Only static pods of the control plane need quorate's short
          // pause.
          ...(roles.includes('control-plane') || !limitsBackOff(cluster)
            ? {}
            : { crashLoopBackOff: { maxContainerRestartPeriod: '5m0s' } }),
        },
      }
    : {}

/**
 * The script of guest/services/network.sh for a machine. On a kept worker, connections of
 * applications keep the owner's limit of retries.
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
  !(isColocated(cluster, machine) && entriesOf(cluster).some(({ port }) => port === apiServerPort))

const { compare } = new Intl.Collator('en', { numeric: true })

/**
 * The image of etcd's static pods. A member never returns to an older version, so a kept image
 * counts until quorate has a newer one.
 */
export const etcdImageOf = ({
  keep,
  etcd,
}: Pick<Cluster, 'keep' | 'etcd'>): { reference: string; tag: string; version: string } => {
  const part = etcdPartOf(etcdMinorOf({ etcd }))
  const own = { ...imageOfProgram('etcd', part), version: versionOfProgram('etcd', part) ?? '' }
  const reference = keep?.etcdImage ?? ''
  const [, tag = '', version = ''] = /:(v?(\d+\.\d+\.\d+)[\w.-]*)$/.exec(reference) ?? []

  return compare(version, own.version) > 0 ? { reference, tag, version } : own
}
