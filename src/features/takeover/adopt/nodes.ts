import type { MachineSpec } from '../../../model/cluster.js'
import { type DeclaredTaint, formatTaint } from '../../../model/node.js'
import { compact, type Draft, type Host } from './draft.js'

const zoneLabel = 'topology.kubernetes.io/zone'
const controlPlaneTaint = 'node-role.kubernetes.io/control-plane'

/**
 * Labels and taints that the kubelet, kubeadm and controllers write. They are not copied to the
 * cluster file, which would freeze their values.
 */
const systemManagedKeys =
  /^((beta\.)?kubernetes\.io\/(hostname|os|arch|instance-type)$|node-role\.kubernetes\.io\/control-plane$|topology\.kubernetes\.io\/zone$|([\w-]+\.)*node\.(cloudprovider\.)?kubernetes\.io\/|failure-domain\.beta\.|[\w.-]*csi[\w.-]*\/|nvidia\.com\/gpu\.|(ToBeDeleted|DeletionCandidate)\w+Autoscaler$|node\.cilium\.io\/)/

/**
 * Zone, labels and taints of a node. `takesPods` is false for a control plane with kubeadm's taint.
 */
export const nodeSettings = (
  { discovery }: Draft,
  host: Host,
): Pick<MachineSpec, 'zone' | 'labels' | 'taints'> & { takesPods: boolean } => {
  const node = discovery.api?.nodes?.find(({ metadata }) => metadata.name === host.name)
  const labels = node?.metadata.labels ?? {}
  const taints: DeclaredTaint[] = node?.spec?.taints ?? []

  const userSettings = compact({
    zone: labels[zoneLabel],
    labels: Object.fromEntries(
      Object.entries(labels).filter(([key]) => !systemManagedKeys.test(key)),
    ),
    taints: taints.filter(({ key }) => !systemManagedKeys.test(key)).map(formatTaint),
  }) as Pick<MachineSpec, 'zone' | 'labels' | 'taints'> | undefined

  return {
    ...userSettings,
    takesPods: !taints.some(
      ({ key, effect }) => key === controlPlaneTaint && effect !== 'PreferNoSchedule',
    ),
  }
}

/**
 * Notes containerd's registry and proxy settings. Adopted machines keep them, but new machines get
 * quorate's configuration, which does not have them.
 */
export const noteRuntimeSettings = ({ hosts, notes }: Draft): void => {
  const files = hosts.flatMap((host) => host.files)
  const registries = files.flatMap(({ path, text }) => [
    ...(/^\/etc\/containerd\/certs\.d\/([^/]+)\/hosts\.toml$/.exec(path)?.slice(1) ?? []),
    ...(path.startsWith('/etc/containerd/')
      ? [...text.matchAll(/^\s*\[.*registry\.(?:mirrors|configs)\.["']([^"']+)/gm)].map(
          ([, name = '']) => name,
        )
      : []),
  ])

  if (registries.length > 0) {
    notes.push(
      `containerd keeps its settings for the registries ${[...new Set(registries)].join(', ')}. For new machines, write them in spec.registries.`,
    )
  }

  const hasProxy = files.some(
    ({ path, text }) => path.includes('containerd.service') && /^[^#]*https?_proxy=/im.test(text),
  )
  if (hasProxy) {
    notes.push('containerd keeps its HTTP proxy. For new machines, write it in spec.proxy.')
  }
}
