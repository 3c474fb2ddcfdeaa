import type { Mapping } from '../../../base/merge.js'
import { machinesOf } from '../../../discover/machines.js'
import type { MachineSpec, Role } from '../../../model/cluster.js'
import type { Discovery } from '../../../model/survey.js'
import { dnsSettings, kubeProxySettings } from './addons.js'
import { podsBypassBalancer } from './api-access.js'
import { controlPlaneOf } from './control-plane.js'
import {
  commonOf,
  compact,
  type Directories,
  type Draft,
  type Host,
  hostsWith,
  type Obstacle,
  type SideFile,
} from './draft.js'
import { entryOf } from './endpoint.js'
import { fileText } from './file-text.js'
import { checkFoundation } from './foundation.js'
import { kubeletSettings } from './kubelet.js'
import { machineSubnets, overlapOf } from './network.js'
import { nodeSettings, noteRuntimeSettings } from './nodes.js'

export interface Wishes {
  name: string
  folders: Directories
  /** The load balancers stay the owner's. */
  keepBalancers?: boolean | undefined
}

export interface Described {
  text: string
  files: SideFile[]
  notes: string[]
  /** If there are any, the file does not describe the cluster. */
  obstacles: Obstacle[]
}

export const hostsOf = (discovery: Discovery): Host[] =>
  machinesOf(discovery).flatMap((machine) => {
    const host = discovery.hosts.find(({ name }) => name === machine.name)
    return host?.live ? [{ ...host, live: host.live, machine }] : []
  })

const isNode = ({ machine: { roles } }: Host): boolean =>
  roles.includes('control-plane') || roles.includes('worker')

const without = (all: Mapping = {}, common: Mapping): Mapping =>
  Object.fromEntries(Object.entries(all).filter(([key]) => !(key in common)))

/**
 * Describes a cluster of kubeadm as a cluster file, with all that its owner has changed. The survey
 * must have the whole texts of `flagFilesOn`, and `otherKind` must find nothing in it.
 */
export const describeCluster = (
  discovery: Discovery,
  { name, folders, keepBalancers = false }: Wishes,
): Described => {
  const draft: Draft = {
    discovery,
    hosts: hostsOf(discovery),
    folders,
    obstacles: [],
    notes: [],
    files: [],
  }

  const kubernetesVersion = checkFoundation(draft)
  const { network, nodePortRange, controlPlane, etcd, metrics, etcdImage, listensEverywhere } =
    controlPlaneOf(draft, name)
  const entry = entryOf(draft, network, keepBalancers)
  const { kubeProxy, keep: keptProxy } = kubeProxySettings(draft, network)
  const { dns, keepsCorefile } = dnsSettings(draft, network)

  noteRuntimeSettings(draft)
  const bypasses = podsBypassBalancer(draft, entry)

  // An upgrade ends `keep` of the machines, but clients still use the further addresses.
  const allListenEverywhere = listensEverywhere.length === hostsWith(draft, 'control-plane').length

  const kubelets = new Map(
    draft.hosts.filter(isNode).map((host) => [host, kubeletSettings(draft, host, network)]),
  )
  const all = [...kubelets.values()]
  const kubelet = {
    config: commonOf(all.map(({ config }) => config)),
    extraArgs: commonOf(all.map(({ extraArgs }) => extraArgs)),
  }
  const hasCloud = all.some((one) => one.hasCloud)

  for (const [host, one] of kubelets) {
    if (one.hasCloud !== hasCloud) {
      draft.obstacles.push({
        machine: host.name,
        what: 'its kubelet lacks --cloud-provider=external, which others have',
        next: 'use the flag on all nodes or on none',
      })
    }
  }

  const ssh = commonOf(draft.hosts.map(({ machine }) => ({ ...machine.ssh, address: undefined })))
  const machines = draft.hosts.flatMap((host) => {
    const { takesPods, ...node } = nodeSettings(draft, host)
    const own = kubelets.get(host)
    const has: Record<Role, boolean> = {
      'control-plane': host.machine.roles.includes('control-plane'),
      etcd: host.machine.roles.includes('control-plane') && !etcd.external,
      worker: own !== undefined && (takesPods || !host.machine.roles.includes('control-plane')),
      balancer: host.machine.roles.includes('balancer') && entry.balancer.endsWith('-keepalived'),
    }

    const roles = (Object.keys(has) as Role[]).filter((role) => has[role])
    if (roles.length === 0) return []

    const fields = compact({
      ...node,
      ssh: {
        ...without({ ...host.machine.ssh }, ssh),
        ...compact({ address: host.machine.ssh?.address }),
      },
      kubelet: compact({
        config: without(own?.config, kubelet.config),
        extraArgs: without(own?.extraArgs, kubelet.extraArgs),
      }),
      keep: own && {
        ...own.keep,
        ...(!allListenEverywhere && listensEverywhere.includes(host.name)
          ? { apiOnAllAddresses: true }
          : {}),
      },
    })

    return [
      {
        name: host.name,
        address: host.machine.hostName ?? host.machine.address,
        roles,
        ...fields,
      } as MachineSpec,
    ]
  })

  if (!machines.some(({ roles }) => roles.includes('worker'))) {
    draft.notes.push(
      'The cluster has no worker, so the control planes lose their taint and run pods.',
    )
  }

  const inFile = draft.hosts.filter((host) =>
    machines.some((machine) => machine.name === host.name),
  )
  const subnets = machineSubnets(inFile, machines)
  const overlapping =
    'machineSubnet' in subnets ? overlapOf(network, subnets.machineSubnet) : undefined
  if (overlapping) {
    draft.notes.push(
      `${overlapping} overlaps the subnet of the machines. A Service or pod with the address of a machine hides it.`,
    )
  }

  const spec = {
    ...compact({
      kubernetesVersion,
      ...entry,
      // The times of etcd and of nodes that the cluster is known to bear.
      timing: 'standard',
      network: compact({ ...network, ...subnets, nodePortRange, plugin: 'none' }),
      etcd,
      controlPlane,
      kubelet: compact(kubelet),
      kubeProxy,
      dns,
      metrics,
      cloudProvider: hasCloud ? 'external' : undefined,
      keep: compact({
        kubeProxy: keptProxy,
        etcdImage,
        overlappingSubnets: overlapping ? true : undefined,
        apiOnAllAddresses: allListenEverywhere || undefined,
        podsBypassBalancer: bypasses || undefined,
        corefile: keepsCorefile || undefined,
      }),
    }),
    // Also if it is empty, because it means existing hosts.
    ssh: compact(ssh) ?? {},
    machines,
  }

  const notes = [...new Set(draft.notes)]
  return {
    text: fileText(name, spec, notes, folders),
    files: draft.files,
    notes,
    obstacles: draft.obstacles,
  }
}
