import { createHash } from 'node:crypto'
import { formatAddress, parseAddress, parseCidr } from '../base/ipv4.js'
import {
  type Cluster,
  type ExternalEtcd,
  type ExtraArgs,
  type Hosted,
  hasEtcdPod,
  type MachineSpec,
  type NetworkPlugin,
  type RoutedEntry,
  type SshAccess,
} from '../model/cluster.js'
import { type Section, type Settings, sections } from '../model/settings/sections.js'
import { defaults } from './defaults.js'
import { type LocalFile, readOrEmpty } from './local-files.js'
import type { Wire, WireMachine, WireSsh } from './v1alpha1.js'

/**
 * Derives a router id from 1 to 255 from name and endpoint, always the same one. Never 51: guides
 * use it, so another pair on the network may have it, and two pairs with the same id take over each
 * other's addresses (RFC 9568, 5.2.3).
 */
export const routerIdOf = (name: string, endpoint: string): number => {
  const n = (createHash('sha256').update(`${name}\n${endpoint}`).digest().readUInt32BE(0) % 254) + 1
  return n >= 51 ? n + 1 : n
}

/** The settings that a mapping of the file has. */
const settingsIn = <Name extends Section>(section: Name, mapping: object = {}): Settings<Name> =>
  Object.fromEntries(
    Object.entries(mapping).filter(
      ([field, value]) => Object.hasOwn(sections[section], field) && value !== undefined,
    ),
  ) as Settings<Name>

const unlessEmpty = <Name extends string, Value extends object>(
  name: Name,
  value: Value,
): { [_ in Name]?: Value } =>
  Object.keys(value).length === 0 ? {} : ({ [name]: value } as { [_ in Name]: Value })

/** The endpoint and its router id. Entries with the same address have the same id. */
const endpointOf = ({
  metadata: { name },
  spec,
}: Wire): Pick<Cluster, 'endpoint' | 'virtualRouterId'> => {
  const { address = spec.endpoint.name ?? '', port = defaults.endpointPort } = spec.endpoint
  const virtualRouterId = spec.virtualRouterId ?? routerIdOf(name, address)
  const also = spec.endpoint.also?.map((one): RoutedEntry => {
    const entry = typeof one === 'string' ? { address: one } : one
    const derived = entry.address === address ? virtualRouterId : routerIdOf(name, entry.address)
    return {
      address: entry.address,
      port: entry.port ?? port,
      virtualRouterId: entry.virtualRouterId ?? derived,
    }
  })

  return {
    endpoint: {
      address,
      port,
      ...(also ? { also } : {}),
      ...settingsIn('endpoint', spec.endpoint),
    },
    virtualRouterId,
  }
}

/**
 * A load balancer without an address serves only users. Nodes get their own proxies, so that they
 * depend neither on it nor on DNS.
 */
const balancerOf = ({ spec }: Wire): Cluster['balancer'] => {
  const isUsers = spec.balancer
    ? spec.balancer === 'external'
    : !spec.machines.some(({ roles }) => roles.includes('balancer'))
  if (spec.endpoint.address === undefined && isUsers) return 'node-local'

  return spec.balancer ?? (spec.controlPlane?.hosted ? 'node-local' : defaults.balancer)
}

/**
 * The /24 that contains most machines; the first one if several are equal. So one mistyped address
 * does not make all others invalid.
 */
export const machineSubnetOf = (addresses: readonly string[]): string => {
  const count = new Map<number, number>()
  for (const n of addresses.map(parseAddress)) {
    if (n !== undefined) count.set(Math.floor(n / 256), (count.get(Math.floor(n / 256)) ?? 0) + 1)
  }

  const most = [...count].reduce<[number, number] | undefined>(
    (best, one) => (best && best[1] >= one[1] ? best : one),
    undefined,
  )

  return most === undefined ? '0.0.0.0/0' : `${formatAddress(most[0] * 256)}/24`
}

const machineOf = (wire: WireMachine, all: WireSsh | undefined): MachineSpec => ({
  name: wire.name,
  address: wire.address,
  ...settingsIn('machine', wire),
  roles: [...wire.roles],
  ...(all || wire.ssh ? { ssh: { ...all, ...wire.ssh } as SshAccess } : {}),
})

/**
 * If some etcd members run on separate machines, those on control planes run in the same way, so
 * that every API server uses all of them.
 */
export const withEtcdServices = (machines: MachineSpec[]): MachineSpec[] =>
  machines.some(({ roles }) => roles.includes('etcd') && !roles.includes('control-plane'))
    ? machines.map((machine) => (hasEtcdPod(machine) ? { ...machine, etcdService: true } : machine))
    : machines

const pluginOf = (plugin: NonNullable<Wire['spec']['network']>['plugin']): NetworkPlugin =>
  typeof plugin === 'object'
    ? { kind: 'manifest', path: plugin.manifest, text: readOrEmpty(plugin.manifest) }
    : { kind: plugin ?? defaults.plugin }

const extraArgsOf = ({
  apiServer,
  controllerManager,
  scheduler,
}: NonNullable<NonNullable<Wire['spec']['controlPlane']>['extraArgs']>): ExtraArgs => ({
  ...(apiServer ? { apiServer } : {}),
  ...(controllerManager ? { controllerManager } : {}),
  ...(scheduler ? { scheduler } : {}),
})

const textsOf = (files: readonly LocalFile[]): Record<string, string> =>
  Object.fromEntries(
    files.flatMap(({ path, holds }) => (holds === 'text' ? [[path, readOrEmpty(path)]] : [])),
  )

const serviceOf = (
  service: NonNullable<NonNullable<NonNullable<Wire['spec']['controlPlane']>['hosted']>['service']>,
): Hosted['service'] =>
  service.type === 'LoadBalancer'
    ? { type: 'LoadBalancer', address: service.address ?? '' }
    : { type: 'NodePort', port: service.port ?? defaults.hostedNodePort }

/** Settings of a hosted control plane, including the cluster in its host file. */
export const hostedOf = (wire: Wire, host: Cluster, hostFile: string): Hosted => ({
  host,
  hostFile,
  replicas: wire.spec.controlPlane?.hosted?.replicas ?? defaults.hostedReplicas,
  service: serviceOf(wire.spec.controlPlane?.hosted?.service ?? {}),
})

/**
 * Fills in all defaults. Takes the result of `withAbsolutePaths`. All later stages use the result.
 * Never throws.
 */
export const convert = (wire: Wire, files: readonly LocalFile[]): Cluster => {
  const { spec } = wire
  const external = spec.etcd?.external
  const { endpoint, virtualRouterId } = endpointOf(wire)

  return {
    name: wire.metadata.name,
    kubernetesVersion: spec.kubernetesVersion ?? defaults.kubernetesVersion,
    ...(spec.kubernetesVersion === undefined ? { versionByDefault: true as const } : {}),
    endpoint,
    balancer: balancerOf(wire),
    timing: spec.timing ?? defaults.timing,
    network: {
      podSubnet: spec.network?.podSubnet ?? defaults.podSubnet,
      serviceSubnet: spec.network?.serviceSubnet ?? defaults.serviceSubnet,
      machineSubnet:
        spec.network?.machineSubnet ??
        Object.values(spec.network?.zoneSubnets ?? {})[0] ??
        machineSubnetOf(spec.machines.map((machine) => machine.address)),
      dnsDomain: spec.network?.dnsDomain ?? defaults.dnsDomain,
      plugin: pluginOf(spec.network?.plugin),
      ...settingsIn('network', spec.network),
    },
    virtualRouterId,
    etcd: {
      ...(external ? { external: external as ExternalEtcd } : {}),
      ...settingsIn('etcd', spec.etcd),
    },
    dns: { replicas: spec.dns?.replicas ?? defaults.dnsReplicas, ...settingsIn('dns', spec.dns) },
    ...settingsIn('spec', spec),
    ...(spec.backup
      ? {
          backup: {
            folder: spec.backup.folder,
            everyHours: spec.backup.everyHours ?? defaults.backupHours,
            keep: spec.backup.keep ?? defaults.backupsKept,
            recipients: [...spec.backup.recipients],
            ...(spec.backup.credentialsFile === undefined
              ? {}
              : { credentialsFile: spec.backup.credentialsFile }),
          },
        }
      : {}),
    ...(spec.controlPlane?.extraArgs
      ? { extraArgs: extraArgsOf(spec.controlPlane.extraArgs) }
      : {}),
    // The default is not recorded, so that earlier versions of quorate still read the record.
    ...(spec.lab?.os && spec.lab.os !== defaults.labSystem ? { lab: { os: spec.lab.os } } : {}),
    machines: withEtcdServices(spec.machines.map((machine) => machineOf(machine, spec.ssh))),
    ...unlessEmpty('controlPlane', settingsIn('controlPlane', spec.controlPlane)),
    ...unlessEmpty('localFiles', textsOf(files)),
  }
}

/** Whether a CIDR starts with the first address of its block. False if the text is not a CIDR. */
export const isAligned = (text: string): boolean => {
  const block = parseCidr(text)
  return block !== undefined && parseAddress(text.split('/')[0] ?? '') === block.first
}
