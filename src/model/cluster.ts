/**
 * The internal model of a cluster. It is independent of the cluster file's apiVersion: config/
 * converts every version to it.
 */

import type { Observation } from './observation.js'
import type { HeldVersions } from './settings/component-versions.js'
import type { Settings } from './settings/sections.js'

export type Role = 'control-plane' | 'etcd' | 'worker' | 'balancer'
export const roles: readonly Role[] = ['control-plane', 'etcd', 'worker', 'balancer']

/** The component between clients and the API servers. */
export type BalancerKind =
  | 'haproxy-keepalived'
  | 'haproxy-pacemaker'
  | 'nginx-keepalived'
  | 'node-local'
  | 'external'

export const balancerKinds: readonly BalancerKind[] = [
  'haproxy-keepalived',
  'haproxy-pacemaker',
  'nginx-keepalived',
  'node-local',
  'external',
]

export type TimingName = 'fast' | 'standard' | 'wide-area'
export const timingNames: readonly TimingName[] = ['fast', 'standard', 'wide-area']

/** Operating system of lab machines. */
export const labSystems = ['debian-12', 'debian-13'] as const
export type LabSystem = (typeof labSystems)[number]

/** SSH access to a machine. Absent for lab machines. */
export interface SshAccess {
  /**
   * What ssh connects to: an address, a host name or an alias of ssh_config. Absent = the machine's
   * own address.
   */
  address?: string
  /** Undefined = the user in ssh_config, or the local user name. */
  user?: string
  /** Undefined = the port in ssh_config, or 22. */
  port?: number
  /** Private key file. Absent = the keys of ssh_config and the agent. */
  identityFile?: string
  /** File with trusted host keys. Absent = the user's known_hosts. */
  knownHostsFile?: string
  /** Jump hosts, as for `ssh -J`. Absent = those of ssh_config. */
  jump?: string
}

/**
 * A host on which quorate installs components. Its Kubernetes node, if it has one, has the same
 * name.
 */
export interface MachineSpec extends Settings<'machine'> {
  name: string
  /** IPv4 address for SSH, etcd peers and the API server. */
  address: string
  /**
   * The DNS name, if the file gives one instead of an address. It is resolved once; after that, the
   * recorded address is used.
   */
  hostName?: string
  roles: Role[]
  ssh?: SshAccess
  /**
   * This control plane runs etcd as a systemd service instead of a static pod, because the cluster
   * also has members on separate machines.
   */
  etcdService?: true
}

/**
 * The pod network: quorate's own routes, a plugin from the user's manifest, or none. The manifest's
 * content is stored in `text`, because other operators do not have the file.
 */
export type NetworkPlugin =
  | { kind: 'routed' }
  | { kind: 'manifest'; path: string; text: string }
  | { kind: 'none' }

export interface ExternalEtcd {
  endpoints: string[]
  /** Paths on this computer. */
  caFile: string
  certFile: string
  keyFile: string
  /** Key prefix of this cluster, so that two clusters can share one etcd. */
  prefix?: string
}

/**
 * How the API servers of a hosted control plane are reached on the machines of the host cluster.
 */
export type HostedService =
  | { type: 'NodePort'; port: number }
  | { type: 'LoadBalancer'; address: string }

/** The control plane runs as pods of another cluster. */
export interface HostedControlPlane {
  /** The cluster that runs the pods, loaded from its own cluster file. */
  host: Cluster
  /** Absolute path of that file. */
  hostFile: string
  /** Number of pods for each component, each on a different node. */
  replicas: number
  service: HostedService
}

/** Control plane components that accept the user's flags, with kubeadm's names. */
export type FlaggedComponent = 'apiServer' | 'controllerManager' | 'scheduler'
export type ExtraArgs = Partial<Record<FlaggedComponent, Record<string, string>>>

export interface BackupSettings {
  /** A path on the control planes, or `s3://BUCKET/DIR`. */
  folder: string
  everyHours: number
  /** The number of backups to retain. */
  keep: number
  /** The age public keys for which backups are encrypted, besides the cluster's own. */
  recipients: string[]
  /** Address and credentials for `s3://`, on the operator's computer. */
  credentialsFile?: string
}

export interface ApiAddress {
  address: string
  port: number
}

/** An API endpoint that the load balancers serve. */
export interface BalancedApiAddress extends ApiAddress {
  /** VRRP router id, 1..255, unique on the network segment. */
  virtualRouterId: number
}

export interface Cluster extends Settings<'spec'> {
  name: string
  /** With a leading v. */
  kubernetesVersion: string
  /**
   * The file sets no version, so `kubernetesVersion` is this release's default. A running cluster
   * keeps its current version (see operate/access/).
   */
  versionByDefault?: true
  /**
   * The versions that a running cluster has in place of the pinned ones. They come from its record,
   * and not from the file (see config/component-versions.ts).
   */
  heldVersions?: HeldVersions
  /**
   * The control plane endpoint for all clients: the virtual IP, or the user's own load balancer.
   * `also` lists additional endpoints, served while clients migrate from one to another. If the
   * file has only a DNS name, `address` holds that name (`isEndpointNameOnly`).
   */
  endpoint: ApiAddress & Settings<'endpoint'> & { also?: BalancedApiAddress[] }
  balancer: BalancerKind
  timing: TimingName
  network: Settings<'network'> & {
    podSubnet: string
    serviceSubnet: string
    /**
     * Subnet of the machines and of the virtual IP. Default: the first of `zoneSubnets`, or the /24
     * that contains most machines.
     */
    machineSubnet: string
    dnsDomain: string
    plugin: NetworkPlugin
  }
  /** VRRP router id of the endpoint, 1..255, unique on the network segment. */
  virtualRouterId: number
  etcd: Settings<'etcd'> & {
    external?: ExternalEtcd
    /**
     * Only while etcd moves between control planes and separate machines: the members that the API
     * servers use.
     */
    usedFrom?: Exclude<Topology, 'user-etcd'>
  }
  dns: Settings<'dns'> & { replicas: number }
  /** Scheduled backups by the control planes. Absent = none, because nobody has decided yet. */
  backup?: BackupSettings | false
  /** For machines that quorate creates on this computer. Absent = Debian 12. */
  lab?: { os: LabSystem }
  machines: MachineSpec[]
  /** The user's flags for the control plane. They take precedence over quorate's. */
  extraArgs?: ExtraArgs
  /** Absent = the control plane runs on machines of this cluster. */
  hosted?: HostedControlPlane
  controlPlane?: Settings<'controlPlane'>
  /**
   * The content of each `localFile`, by its absolute path. It is recorded, because a restore and
   * other operators may not have the files.
   */
  localFiles?: Record<string, string>
  /**
   * Present if quorate did not build the cluster and only observes it. Never part of a cluster file
   * or of the record of a change.
   */
  observed?: Observation
  /**
   * Only during a drill: a program that quorate does not know, such as kube-vip, moves the address
   * of the endpoint. The machines that may hold it then have the role `balancer`.
   */
  foreignVirtualIp?: true
}

/** The content of a file that a setting refers to. */
export const getLocalFileText = (
  { localFiles }: Pick<Cluster, 'localFiles'>,
  path: string,
): string => {
  const text = localFiles?.[path]
  if (text === undefined) throw new Error(`${path} was not read with the cluster file`)
  return text
}

/**
 * Where etcd runs: on the control planes (`stacked`), on separate machines that quorate manages
 * (`external-etcd`), or in an existing etcd cluster that the user manages (`user-etcd`).
 */
export type Topology = 'stacked' | 'external-etcd' | 'user-etcd'

export const listMachinesWithRole = (cluster: Cluster, role: Role): MachineSpec[] =>
  cluster.machines.filter((machine) => machine.roles.includes(role))

/** Whether the file describes existing hosts, and not a lab. */
export const hasSshSettings = ({ machines }: Cluster): boolean =>
  machines.some(({ ssh }) => ssh !== undefined)

export const controlPlanes = (cluster: Cluster): MachineSpec[] =>
  listMachinesWithRole(cluster, 'control-plane')

/**
 * The address for `quorate adopt`, among the machines with these names. Only a control plane has
 * the keys of the CAs, so one of them comes first.
 */
export const getAdoptAddress = ({ machines }: Cluster, names: readonly string[]): string => {
  const named = machines.filter(({ name }) => names.includes(name))
  return (named.find(({ roles }) => roles.includes('control-plane')) ?? named[0])?.address ?? ''
}

export const etcdMachines = (cluster: Cluster): MachineSpec[] =>
  listMachinesWithRole(cluster, 'etcd')
export const workers = (cluster: Cluster): MachineSpec[] => listMachinesWithRole(cluster, 'worker')
export const balancers = (cluster: Cluster): MachineSpec[] =>
  listMachinesWithRole(cluster, 'balancer')

/** Whether a machine runs a kubelet. */
export const isNode = ({ roles }: { roles: readonly Role[] }): boolean =>
  roles.includes('control-plane') || roles.includes('worker')

/** Machines that run a kubelet. */
export const nodes = (cluster: Cluster): MachineSpec[] => cluster.machines.filter(isNode)

export const isHosted = (cluster: Cluster): boolean => cluster.hosted !== undefined

export const isRouted = ({ network }: Cluster): boolean => network.plugin.kind === 'routed'

/**
 * Whether two revisions of a cluster describe the same machine. A different address means a
 * different host, even under the same name.
 */
export const isSameMachine = (
  a: Pick<MachineSpec, 'name' | 'address'>,
  b: Pick<MachineSpec, 'name' | 'address'>,
): boolean => a.name === b.name && a.address === b.address

/**
 * Whether kubelet runs the etcd member of this machine as a static pod. On a separate machine, it
 * is a systemd service.
 */
export const hasEtcdPod = ({
  roles,
  etcdService,
}: Pick<MachineSpec, 'roles' | 'etcdService'>): boolean =>
  roles.includes('etcd') && roles.includes('control-plane') && !etcdService

export const getTopology = (cluster: Cluster): Topology => {
  if (cluster.etcd.external) return 'user-etcd'
  if (cluster.etcd.usedFrom) return cluster.etcd.usedFrom

  const isStacked = etcdMachines(cluster).every(({ roles }) => roles.includes('control-plane'))
  return isStacked ? 'stacked' : 'external-etcd'
}

/**
 * The etcd members that the API servers use. This is a subset of all members while etcd moves
 * between the control planes and separate machines.
 */
export const listEtcdMembersInUse = (cluster: Cluster): MachineSpec[] => {
  const usesPods = getTopology(cluster) === 'stacked'
  return etcdMachines(cluster).filter((member) => hasEtcdPod(member) === usesPods)
}

/** All API endpoints. The first is the primary one, which the cluster itself uses. */
export const listApiEndpoints = ({
  endpoint: { address, port, also = [] },
  virtualRouterId,
}: Cluster): [BalancedApiAddress, ...BalancedApiAddress[]] => [
  { address, port, virtualRouterId },
  ...also,
]

/** The distinct addresses of the API endpoints. Two endpoints can differ only in their port. */
export const listApiEndpointAddresses = (cluster: Cluster): string[] => [
  ...new Set(listApiEndpoints(cluster).map((endpoint) => endpoint.address)),
]

/** The DNS names and additional addresses that users may have in their kubeconfigs. */
export const endpointNames = ({ endpoint: { name, extraNames = [] } }: Cluster): string[] => [
  ...(name ? [name] : []),
  ...extraNames,
]

/**
 * Whether the endpoint has a DNS name but no address. Nodes and quorate then connect directly to
 * the API servers, and only users need the name.
 */
export const isEndpointNameOnly = ({ endpoint }: Cluster): boolean =>
  endpoint.address === endpoint.name

/** The subnets that contain the machines. */
export const machineSubnets = ({ network: { zoneSubnets, machineSubnet } }: Cluster): string[] =>
  zoneSubnets ? [...new Set(Object.values(zoneSubnets))] : [machineSubnet]

export const isSameApiEndpoint = (a: ApiAddress, b: ApiAddress): boolean =>
  a.address === b.address && a.port === b.port

export const hasVirtualIp = ({ balancer }: Pick<Cluster, 'balancer'>): boolean =>
  balancer !== 'node-local' && balancer !== 'external'

/** Whether a machine holds the address of the endpoint, whichever program moves it. */
export const hasAnyVirtualIp = (cluster: Cluster): boolean =>
  hasVirtualIp(cluster) || cluster.foreignVirtualIp === true

/**
 * Address of a node's own proxy for the pods on that node, which have a separate loopback
 * interface. Kubernetes rejects loopback and link-local addresses behind a Service
 * (k8s.io/kubernetes: ValidateNonSpecialIP), so this address is from the block for documentation,
 * which no network routes (RFC 5737).
 */
export const nodeLocalAddress = '192.0.2.1'

/**
 * Whether pods reach the API through the balancer. Otherwise they use the addresses that each API
 * server publishes itself. The address of a dead API server remains there until its lease of 15 s
 * expires.
 */
export const podsUseBalancer = (cluster: Cluster): boolean =>
  cluster.hosted !== undefined ||
  (controlPlanes(cluster).length > 1 && !cluster.keep?.podsBypassBalancer)

/**
 * Number of pods for each component of a hosted control plane. At most the number of nodes, because
 * each pod needs its own node.
 */
export const hostedReplicas = ({ host, replicas }: HostedControlPlane): number =>
  Math.min(replicas, nodes(host).length)

/** Number of API servers of this cluster, including those in a host cluster. */
export const apiServerCount = (cluster: Cluster): number =>
  cluster.hosted ? hostedReplicas(cluster.hosted) : controlPlanes(cluster).length

/** Votes required with n members: floor(n/2)+1. */
export const quorumSize = (members: number): number => Math.floor(members / 2) + 1

export const withoutMachines = (cluster: Cluster, names: readonly string[]): Cluster =>
  names.length === 0
    ? cluster
    : { ...cluster, machines: cluster.machines.filter(({ name }) => !names.includes(name)) }
