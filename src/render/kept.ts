import { imageOfProgram, versionOfProgram } from '../bundle/pins.js'
import { type Cluster, entriesOf, type MachineSpec } from '../model/cluster.js'
import { apiServerPort, isColocated } from './endpoint.js'
import type { KubeletPart } from './kubelet-parts.js'

/** Without files for its serving certificate, the kubelet continues with the one that it has signed itself, or has requested. */
export const keptKubelet = (_: Cluster, { keep }: MachineSpec): KubeletPart =>
  keep
    ? {
        config: {
          cgroupDriver: keep.cgroupDriver,
          serverTLSBootstrap: keep.serverTLSBootstrap ?? false,
          tlsCertFile: '',
          tlsPrivateKeyFile: '',
          // Otherwise, a reboot would end the pods of applications after 20 s, and leave them failed.
          shutdownGracePeriod: '0s',
          shutdownGracePeriodCriticalPods: '0s',
        },
      }
    : {}

/** Whether the API server of a machine listens on all its addresses. A proxy beside it cannot have the same port then. */
export const listensEverywhere = (cluster: Cluster, machine: MachineSpec): boolean =>
  [cluster, machine].some(({ keep }) => keep?.apiOnAllAddresses) &&
  !(isColocated(cluster, machine) && entriesOf(cluster).some(({ port }) => port === apiServerPort))

const { compare } = new Intl.Collator('en', { numeric: true })

/** The image of etcd's static pods. A member never returns to an older version, so a kept image counts until quorate has a newer one. */
export const etcdImageOf = ({ keep }: Pick<Cluster, 'keep'>): { reference: string; tag: string; version: string } => {
  const own = { ...imageOfProgram('etcd'), version: versionOfProgram('etcd') ?? '' }
  const reference = keep?.etcdImage ?? ''
  const [, tag = '', version = ''] = /:(v?(\d+\.\d+\.\d+)[\w.-]*)$/.exec(reference) ?? []
  return compare(version, own.version) > 0 ? { reference, tag, version } : own
}
