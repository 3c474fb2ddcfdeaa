// Converts a cluster file as the user wrote it (`Wire`, see v1alpha1.ts) to the internal `Cluster`,
// and fills in the defaults.

import { createHash } from 'node:crypto'
import { formatAddress, parseAddress, parseCidr } from '../base/ipv4.js'
import {
  type BalancedApiAddress,
  type Cluster,
  type ExternalEtcd,
  type ExtraArgs,
  type HostedControlPlane,
  hasEtcdPod,
  type MachineSpec,
  type NetworkPlugin,
  type SshAccess,
} from '../model/cluster.js'
import { type Section, type Settings, sections } from '../model/settings/sections.js'
import { withBackupDefaults } from './backup.js'
import { defaults } from './defaults.js'
import { type LocalFile, readOrEmptySync } from './local-files.js'
import type { Wire, WireMachine, WireSsh } from './v1alpha1.js'

/**
 * Derives a VRRP router id from 1 to 255 from name and endpoint, always the same one. Never 51:
 * guides use it, so another pair on the network may have it, and two pairs with the same id take
 * over each other's addresses (RFC 9568, 5.2.3).
 */
export const deriveRouterId = (name: string, endpoint: string): number => {
  const id =
    (createHash('sha256').update(`${name}\n${endpoint}`).digest().readUInt32BE(0) % 254) + 1
  return id >= 51 ? id + 1 : id
}

/** Picks the settings of a section from a mapping of the cluster file. */
const pickSettings = <Name extends Section>(section: Name, mapping: object = {}): Settings<Name> =>
  Object.fromEntries(
    Object.entries(mapping).filter(
      ([field, value]) => Object.hasOwn(sections[section], field) && value !== undefined,
    ),
  ) as Settings<Name>

const omitIfEmpty = <Name extends string, Value extends object>(
  name: Name,
  value: Value,
): { [_ in Name]?: Value } =>
  Object.keys(value).length === 0 ? {} : ({ [name]: value } as { [_ in Name]: Value })

/**
 * The API endpoint, its additional addresses (`also`) and their VRRP router ids. Entries with the
 * same address share an id.
 */
const convertEndpoint = ({
  metadata: { name },
  spec,
}: Wire): Pick<Cluster, 'endpoint' | 'virtualRouterId'> => {
  const { address = spec.endpoint.name ?? '', port = defaults.endpointPort } = spec.endpoint
  const virtualRouterId = spec.virtualRouterId ?? deriveRouterId(name, address)
  const also = spec.endpoint.also?.map((item): BalancedApiAddress => {
    const entry = typeof item === 'string' ? { address: item } : item
    const defaultRouterId =
      entry.address === address ? virtualRouterId : deriveRouterId(name, entry.address)
    return {
      address: entry.address,
      port: entry.port ?? port,
      virtualRouterId: entry.virtualRouterId ?? defaultRouterId,
    }
  })

  return {
    endpoint: {
      address,
      port,
      ...(also ? { also } : {}),
      ...pickSettings('endpoint', spec.endpoint),
    },
    virtualRouterId,
  }
}

/**
 * An external load balancer that has only a DNS name serves only users. Nodes get their own
 * proxies, so that they depend neither on it nor on DNS.
 */
const chooseBalancer = ({ spec }: Wire): Cluster['balancer'] => {
  const isExternal = spec.balancer
    ? spec.balancer === 'external'
    : !spec.machines.some(({ roles }) => roles.includes('balancer'))
  if (spec.endpoint.address === undefined && isExternal) return 'node-local'

  return spec.balancer ?? (spec.controlPlane?.hosted ? 'node-local' : defaults.balancer)
}

/**
 * The /24 that contains most machines; the first one if several are equal. So one mistyped address
 * does not make all others invalid.
 */
export const inferMachineSubnet = (addresses: readonly string[]): string => {
  const machinesPerBlock = new Map<number, number>()
  for (const address of addresses.map(parseAddress)) {
    if (address === undefined) continue
    const block = Math.floor(address / 256)
    machinesPerBlock.set(block, (machinesPerBlock.get(block) ?? 0) + 1)
  }

  const [fullest] = [...machinesPerBlock].sort(([, a], [, b]) => b - a)
  return fullest === undefined ? '0.0.0.0/0' : `${formatAddress(fullest[0] * 256)}/24`
}

const convertMachine = (wire: WireMachine, sharedSsh: WireSsh | undefined): MachineSpec => ({
  name: wire.name,
  address: wire.address,
  ...pickSettings('machine', wire),
  roles: [...wire.roles],
  ...(sharedSsh || wire.ssh ? { ssh: { ...sharedSsh, ...wire.ssh } as SshAccess } : {}),
})

/**
 * If some etcd members run on separate machines, those on control planes run as systemd services
 * too, so that every API server uses all of them.
 */
export const withEtcdServices = (machines: MachineSpec[]): MachineSpec[] =>
  machines.some(({ roles }) => roles.includes('etcd') && !roles.includes('control-plane'))
    ? machines.map((machine) => (hasEtcdPod(machine) ? { ...machine, etcdService: true } : machine))
    : machines

const convertPlugin = (plugin: NonNullable<Wire['spec']['network']>['plugin']): NetworkPlugin =>
  typeof plugin === 'object'
    ? { kind: 'manifest', path: plugin.manifest, text: readOrEmptySync(plugin.manifest) }
    : { kind: plugin ?? defaults.plugin }

const convertExtraArgs = ({
  apiServer,
  controllerManager,
  scheduler,
}: NonNullable<NonNullable<Wire['spec']['controlPlane']>['extraArgs']>): ExtraArgs => ({
  ...(apiServer ? { apiServer } : {}),
  ...(controllerManager ? { controllerManager } : {}),
  ...(scheduler ? { scheduler } : {}),
})

const readTextFiles = (files: readonly LocalFile[]): Record<string, string> =>
  Object.fromEntries(
    files.filter(({ holds }) => holds === 'text').map(({ path }) => [path, readOrEmptySync(path)]),
  )

const convertService = (
  service: NonNullable<NonNullable<NonNullable<Wire['spec']['controlPlane']>['hosted']>['service']>,
): HostedControlPlane['service'] =>
  service.type === 'LoadBalancer'
    ? { type: 'LoadBalancer', address: service.address ?? '' }
    : { type: 'NodePort', port: service.port ?? defaults.hostedNodePort }

/** Settings of a hosted control plane, including the cluster in its host file. */
export const convertHosted = (wire: Wire, host: Cluster, hostFile: string): HostedControlPlane => ({
  host,
  hostFile,
  replicas: wire.spec.controlPlane?.hosted?.replicas ?? defaults.hostedReplicas,
  service: convertService(wire.spec.controlPlane?.hosted?.service ?? {}),
})

/** `wire` and `files` are the result of `withAbsolutePaths`. Never throws. */
export const convert = (wire: Wire, files: readonly LocalFile[]): Cluster => {
  const { spec } = wire
  const external = spec.etcd?.external
  const { endpoint, virtualRouterId } = convertEndpoint(wire)

  return {
    name: wire.metadata.name,
    kubernetesVersion: spec.kubernetesVersion ?? defaults.kubernetesVersion,
    ...(spec.kubernetesVersion === undefined ? { versionByDefault: true as const } : {}),
    endpoint,
    balancer: chooseBalancer(wire),
    timing: spec.timing ?? defaults.timing,
    network: {
      podSubnet: spec.network?.podSubnet ?? defaults.podSubnet,
      serviceSubnet: spec.network?.serviceSubnet ?? defaults.serviceSubnet,
      machineSubnet:
        spec.network?.machineSubnet ??
        Object.values(spec.network?.zoneSubnets ?? {})[0] ??
        inferMachineSubnet(spec.machines.map((machine) => machine.address)),
      dnsDomain: spec.network?.dnsDomain ?? defaults.dnsDomain,
      plugin: convertPlugin(spec.network?.plugin),
      ...pickSettings('network', spec.network),
    },
    virtualRouterId,
    etcd: {
      ...(external ? { external: external as ExternalEtcd } : {}),
      ...pickSettings('etcd', spec.etcd),
    },
    dns: { replicas: spec.dns?.replicas ?? defaults.dnsReplicas, ...pickSettings('dns', spec.dns) },
    ...pickSettings('spec', spec),
    ...(spec.backup === undefined
      ? {}
      : { backup: spec.backup && withBackupDefaults(spec.backup) }),
    ...(spec.controlPlane?.extraArgs
      ? { extraArgs: convertExtraArgs(spec.controlPlane.extraArgs) }
      : {}),
    // The default is not recorded, so that earlier versions of quorate still read the record.
    ...(spec.lab?.os && spec.lab.os !== defaults.labSystem ? { lab: { os: spec.lab.os } } : {}),
    machines: withEtcdServices(spec.machines.map((machine) => convertMachine(machine, spec.ssh))),
    ...omitIfEmpty('controlPlane', pickSettings('controlPlane', spec.controlPlane)),
    ...omitIfEmpty('localFiles', readTextFiles(files)),
  }
}

/** Whether a CIDR starts with the first address of its block. False if the text is not a CIDR. */
export const isAligned = (text: string): boolean => {
  const block = parseCidr(text)
  return block !== undefined && parseAddress(text.split('/')[0] ?? '') === block.first
}
