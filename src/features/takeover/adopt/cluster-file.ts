// Turns the discovered state of a kubeadm cluster into a cluster file, for `quorate adopt`. The
// file's `keep` fields list what stays as kubeadm installed it. An "obstacle" is a setting that the
// file cannot express, and stops the adoption.

import type { Mapping } from '../../../base/merge.js'
import { listDiscoveredMachines } from '../../../discover/machines.js'
import { isNode, type MachineSpec, type Role } from '../../../model/cluster.js'
import type { Discovery } from '../../../model/discovery.js'
import { dnsSettings, kubeProxySettings } from './addons.js'
import { podsBypassBalancer } from './api-access.js'
import { deriveControlPlaneSettings } from './control-plane.js'
import {
  compact,
  type Directories,
  type Draft,
  findCommonEntries,
  type Host,
  listHostsWithRole,
  type Obstacle,
  type SideFile,
} from './draft.js'
import { deriveEndpointSettings } from './endpoint.js'
import { renderAdoptedClusterFile } from './file-text.js'
import { kubeletSettings } from './kubelet.js'
import { findOverlappingSubnet, machineSubnets } from './network.js'
import { nodeSettings, noteRuntimeSettings } from './nodes.js'
import { checkAdoptionPrerequisites } from './prerequisites.js'

export interface ClusterFileOptions {
  name: string
  directories: Directories
  /** Leaves the load balancers under the user's management. */
  keepBalancers?: boolean | undefined
}

export interface GeneratedClusterFile {
  text: string
  files: SideFile[]
  notes: string[]
  /** If there are any, the file does not describe the cluster. */
  obstacles: Obstacle[]
}

export const listLiveHosts = (discovery: Discovery): Host[] =>
  listDiscoveredMachines(discovery).flatMap((machine) => {
    const host = discovery.hosts.find(({ name }) => name === machine.name)
    return host?.live ? [{ ...host, live: host.live, machine }] : []
  })

const omitCommon = (settings: Mapping = {}, common: Mapping): Mapping =>
  Object.fromEntries(Object.entries(settings).filter(([key]) => !(key in common)))

/**
 * Generates the cluster file for a kubeadm cluster, including all of the user's customisations. The
 * discovery must contain the full text of the files from `listFlagFiles`, and
 * `findInstallerObstacles` must report nothing for it.
 */
export const describeCluster = (
  discovery: Discovery,
  { name, directories, keepBalancers = false }: ClusterFileOptions,
): GeneratedClusterFile => {
  const draft: Draft = {
    discovery,
    hosts: listLiveHosts(discovery),
    directories,
    obstacles: [],
    notes: [],
    files: [],
  }

  const kubernetesVersion = checkAdoptionPrerequisites(draft)
  const { network, nodePortRange, controlPlane, etcd, metrics, etcdImage, listensEverywhere } =
    deriveControlPlaneSettings(draft, name)
  const endpointSettings = deriveEndpointSettings(draft, network, keepBalancers)
  const { kubeProxy, keep: keptProxy } = kubeProxySettings(draft, network)
  const { dns, keepsCorefile } = dnsSettings(draft, network)

  noteRuntimeSettings(draft)
  const bypassesBalancer = podsBypassBalancer(draft, endpointSettings)

  // This goes into the cluster-wide `keep`: an upgrade clears each machine's `keep`, but clients
  // still use the additional addresses.
  const allListenEverywhere =
    listensEverywhere.length === listHostsWithRole(draft, 'control-plane').length

  const kubelets = new Map(
    draft.hosts
      .filter(({ machine }) => isNode(machine))
      .map((host) => [host, kubeletSettings(draft, host, network)]),
  )
  const kubeletList = [...kubelets.values()]
  const kubelet = {
    config: findCommonEntries(kubeletList.map(({ config }) => config)),
    extraArgs: findCommonEntries(kubeletList.map(({ extraArgs }) => extraArgs)),
  }
  const hasCloud = kubeletList.some((settings) => settings.hasCloud)

  for (const [host, settings] of kubelets) {
    if (settings.hasCloud !== hasCloud) {
      draft.obstacles.push({
        machine: host.name,
        what: 'its kubelet lacks --cloud-provider=external, which others have',
        next: 'use the flag on all nodes or on none',
      })
    }
  }

  const ssh = findCommonEntries(
    draft.hosts.map(({ machine }) => ({ ...machine.ssh, address: undefined })),
  )
  const machines = draft.hosts.flatMap((host) => {
    const { takesPods, ...node } = nodeSettings(draft, host)
    const hostKubelet = kubelets.get(host)
    const isControlPlane = host.machine.roles.includes('control-plane')
    const hasRole: Record<Role, boolean> = {
      'control-plane': isControlPlane,
      etcd: isControlPlane && !etcd.external,
      worker: hostKubelet !== undefined && (takesPods || !isControlPlane),
      balancer:
        host.machine.roles.includes('balancer') &&
        endpointSettings.balancer.endsWith('-keepalived'),
    }

    const roles = (Object.keys(hasRole) as Role[]).filter((role) => hasRole[role])
    if (roles.length === 0) return []

    const fields = compact({
      ...node,
      ssh: {
        ...omitCommon({ ...host.machine.ssh }, ssh),
        ...compact({ address: host.machine.ssh?.address }),
      },
      kubelet: compact({
        config: omitCommon(hostKubelet?.config, kubelet.config),
        extraArgs: omitCommon(hostKubelet?.extraArgs, kubelet.extraArgs),
      }),
      keep: hostKubelet && {
        ...hostKubelet.keep,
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

  const includedHosts = draft.hosts.filter((host) =>
    machines.some((machine) => machine.name === host.name),
  )
  const subnets = machineSubnets(includedHosts, machines)
  const overlappingSubnet =
    'machineSubnet' in subnets ? findOverlappingSubnet(network, subnets.machineSubnet) : undefined
  if (overlappingSubnet) {
    draft.notes.push(
      `${overlappingSubnet} overlaps the subnet of the machines. A Service or pod with the address of a machine hides it.`,
    )
  }

  const spec = {
    ...compact({
      kubernetesVersion,
      ...endpointSettings,
      // The etcd and node timeouts that the cluster is known to work with.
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
        overlappingSubnets: overlappingSubnet ? true : undefined,
        apiOnAllAddresses: allListenEverywhere || undefined,
        podsBypassBalancer: bypassesBalancer || undefined,
        corefile: keepsCorefile || undefined,
      }),
    }),
    // Written even if empty, because its presence selects existing hosts.
    ssh: compact(ssh) ?? {},
    machines,
  }

  const notes = [...new Set(draft.notes)]
  return {
    text: renderAdoptedClusterFile(name, spec, notes, directories),
    files: draft.files,
    notes,
    obstacles: draft.obstacles,
  }
}
