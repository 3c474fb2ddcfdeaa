// The components that run on a machine, and where each keeps its configuration and its data.

import { type Cluster, hasEtcdPod, isNode, type MachineSpec } from '../../model/cluster.js'
import { libexec } from '../../model/managed-file.js'
import { getProxyKind } from '../../model/proxy.js'
import { apiSocket } from '../../render/api-socket.js'
import { cniConfigPath } from '../../render/cni.js'
import { getProxyBinding } from '../../render/endpoint.js'
import { etcdConfigPath, etcdDataDir } from '../../render/etcd.js'
import { getVipManager } from '../../virtual-ip/managers.js'

export interface Component {
  name: string
  /** Absent for a static pod. */
  unit?: string
  isStaticPod?: true
  /** The paths of its configuration files begin with one of these. */
  configPaths: readonly string[]
  dataDirectory?: string
  /** The checks that it can make fail, or their areas, such as `etcd` for `etcd/members`. */
  affects: readonly string[]
}

const defineService = (
  name: string,
  affects: readonly string[],
  configPaths: readonly string[] = [],
): Component => ({
  name,
  unit: `${name}.service`,
  configPaths: [
    ...configPaths,
    `/etc/${name}/`,
    `/etc/default/${name}`,
    `/etc/sysconfig/${name}`,
    `/etc/systemd/system/${name}.service`,
    `${libexec}/${name}-`,
  ],
  affects,
})

const defineStaticPod = (name: string, affects: readonly string[]): Component => ({
  name,
  isStaticPod: true,
  configPaths: [`/etc/kubernetes/manifests/${name}.yaml`],
  affects,
})

const etcdAreas = ['etcd', 'control-plane']
const nodeAreas = [...etcdAreas, 'nodes', 'dns', 'workload']
const balancerAreas = ['balancer', 'virtual-ip', 'endpoint']

const listNodeComponents = ({ network }: Cluster): Component[] => [
  {
    // After a change to another network plugin, the file of `routed` is missing on purpose.
    ...defineService(
      'containerd',
      nodeAreas,
      network.plugin.kind === 'routed' ? [cniConfigPath] : [],
    ),
    dataDirectory: '/var/lib/containerd',
  },
  {
    ...defineService('kubelet', nodeAreas, ['/var/lib/kubelet/', '/etc/kubernetes/kubelet.conf']),
    dataDirectory: '/var/lib/kubelet',
  },
]

const controlPlaneComponents: readonly Component[] = [
  defineStaticPod('kube-apiserver', ['control-plane']),
  defineStaticPod('kube-controller-manager', ['leases/controller-manager']),
  defineStaticPod('kube-scheduler', ['leases/scheduler']),
]

/** The components of a machine. Each comes after those that it needs. */
export const listComponents = (cluster: Cluster, machine: MachineSpec): Component[] => {
  const { roles } = machine
  const components: Component[] = []

  if (isNode({ roles })) {
    components.push(...listNodeComponents(cluster))
  }

  if (roles.includes('etcd')) {
    const etcd = hasEtcdPod(machine)
      ? defineStaticPod('etcd', etcdAreas)
      : defineService('etcd', etcdAreas, [etcdConfigPath])
    components.push({ ...etcd, dataDirectory: etcdDataDir })
  }

  if (roles.includes('control-plane')) components.push(...controlPlaneComponents)

  if (getProxyBinding(cluster, machine)) {
    const socketPath = `/etc/systemd/system/${apiSocket}`
    components.push(defineService(getProxyKind(cluster), balancerAreas, [socketPath]))

    const { units = [], files } = getVipManager(cluster) ?? {}
    for (const unit of units) {
      const helperPaths = unit === units.at(-1) ? files?.helperPaths : []
      components.push(defineService(toComponentName(unit), balancerAreas, helperPaths))
    }
  }

  return components
}

export const toComponentName = (unit: string): string => unit.replace(/\.service$/, '')

/** Whether the component can make this check fail. Those of the machines cover all components. */
export const affectsCheck = ({ affects }: Component, checkId: string): boolean =>
  [...affects, 'machines'].some((area) => `${checkId}/`.startsWith(`${area}/`))
