// Generates the cluster file that `quorate init` writes, and the built-in lab clusters for commands
// that run without a file.

import { formatAddress } from '../base/ipv4.js'
import { findProbeTiming } from '../features/fast-failover/model.js'
import { type BalancerKind, type Cluster, hasVirtualIp, type TimingName } from '../model/cluster.js'
import { defaults } from './defaults.js'
import { fitsDefaultCluster } from './lab-memory.js'
import { loadCluster } from './load.js'

export interface InitOptions {
  name: string
  controlPlanes: number
  workers: number
  /** 0 = balancers run on the control planes. */
  balancers: number
  zones: number
  /** For existing hosts instead of a lab. */
  hosts?: boolean
  /** Default: that of a file without the field. */
  timing?: TimingName
  /** Whether the file has the hardened security profile. The built-in cluster does not. */
  hardened?: boolean
}

interface MachineRow {
  name: string
  address: string
  zone: string | undefined
  roles: string
}

const profileLines = `  # hardened: an audit log, no privileged pods without a label on their namespace, settings of the CIS benchmark; or none
  security:
    profile: hardened
`

const renderFastFailoverLines = (timing: TimingName): string => {
  if (!findProbeTiming({ timing })) return ''

  return `  # Takes the pods of a lost node out of their Services within seconds. Not with timing wide-area.
  fastFailover: true
`
}

const zoneNames = 'abcdefghijklmnopqrstuvwxyz'

/** 10.99.0.0 as an integer. */
const subnetStart = 0x0a630000

/**
 * Balancers get addresses from .11, control planes from .21 and workers from .31. A group of more
 * than ten machines shifts the later groups by multiples of ten.
 */
const buildMachineRows = (
  { controlPlanes, workers, balancers, zones }: InitOptions,
  usesVirtualIp: boolean,
): MachineRow[] => {
  // Without workers, pods run on the control planes.
  const controlPlaneRoles = [
    'control-plane',
    'etcd',
    ...(usesVirtualIp && balancers === 0 ? ['balancer'] : []),
    ...(workers === 0 ? ['worker'] : []),
  ]

  const kinds = [
    { prefix: 'lb', count: usesVirtualIp ? balancers : 0, roles: 'balancer' },
    { prefix: 'cp', count: controlPlanes, roles: controlPlaneRoles.join(', ') },
    { prefix: 'w', count: workers, roles: 'worker' },
  ]

  let nextOffset = 11
  return kinds.flatMap(({ prefix, count, roles }) => {
    const start = nextOffset
    nextOffset = Math.max(start + 10, Math.ceil((start + count - 1) / 10) * 10 + 1)
    return Array.from({ length: count }, (_, i) => ({
      name: `${prefix}-${i + 1}`,
      address: formatAddress(subnetStart + start + i),
      zone: zones > 0 ? zoneNames[i % Math.min(zones, 26)] : undefined,
      roles,
    }))
  })
}

/** The endpoint depends on the kind of balancer. */
const chooseEndpoint = (
  rows: readonly MachineRow[],
  balancer: BalancerKind,
): { about: string; address: string } => {
  const controlPlaneAddress =
    rows.find((row) => row.roles.startsWith('control-plane'))?.address ?? '10.99.0.21'
  if (balancer === 'node-local') {
    return {
      about: "For clients outside the nodes: a control plane's address.",
      address: controlPlaneAddress,
    }
  }
  if (balancer === 'external') {
    return { about: 'The address of your balancer.', address: '10.99.0.10' }
  }

  return {
    about: "The virtual IP, API endpoint: a free address of the machines' subnet.",
    address: '10.99.0.10',
  }
}

const formatMachineLine = (row: MachineRow): string =>
  `  - { name: ${row.name}, address: ${row.address}, ${row.zone ? `zone: ${row.zone}, ` : ''}roles: [${row.roles}] }`

/**
 * Writes a new cluster file as commented YAML. Machines get zones in turn, and addresses in
 * 10.99.0.0/24.
 */
export const renderInitialClusterFile = (
  options: InitOptions,
  balancer: BalancerKind = defaults.balancer,
): string => {
  const rows = buildMachineRows(options, hasVirtualIp({ balancer }))
  const endpoint = chooseEndpoint(rows, balancer)
  const timing = options.timing ?? (options.hosts ? defaults.hostTiming : defaults.timing)

  // More machines than a /24 need a larger machine subnet. Each node has a /24 of pods, so the pod
  // subnet grows too.
  const needsLargerSubnets = rows.some((row) => !/^10\.99\.0\.(?!25[45]$)/.test(row.address))
  return `# yaml-language-server: $schema=./cluster-v1alpha1.json
# For completion in an editor: quorate config schema > cluster-v1alpha1.json
# To list all fields: quorate config explain. To show the defaults: quorate config defaults.
apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata:
  name: ${options.name}
spec:
  kubernetesVersion: ${defaults.kubernetesVersion}
  # ${endpoint.about}
  endpoint:
    address: ${endpoint.address}
    port: 6443
  # haproxy-keepalived | haproxy-pacemaker (needs three balancers) | nginx-keepalived | node-local | external
  balancer: ${balancer}
  # Sets all timeouts. fast: labs, and lightly loaded machines in one room; standard: other hosts in one city; wide-area: further apart.
  timing: ${timing}
${renderFastFailoverLines(timing)}${options.hardened ? profileLines : ''}  network:
    podSubnet: ${needsLargerSubnets ? '10.128.0.0/12' : '10.244.0.0/16'}
    serviceSubnet: 10.96.0.0/16
${needsLargerSubnets ? '    machineSubnet: 10.99.0.0/20\n' : ''}    # routed = static routes between machines of one subnet; or { manifest: ./cni.yaml }; or none
    plugin: routed
  # ${options.hosts ? 'The login on the hosts' : `For existing hosts, remove the # in front of ssh, and prefer timing ${defaults.hostTiming}`}. Without ssh, quorate creates the machines on this computer.
  ${options.hosts ? '' : '# '}ssh: { user: root, identityFile: ~/.ssh/id_ed25519 }
  #
  # The roles define the topology. Stacked: control-plane and etcd on the same machines. Otherwise etcd runs on its own machines.
  # Machines in one zone can fail together: a rack, a room, or a host of virtual machines.
  machines:
${rows.map(formatMachineLine).join('\n')}
`
}

const loadBuiltInCluster = (machines: Omit<InitOptions, 'name' | 'zones'>): Cluster => {
  const { cluster } = loadCluster(
    renderInitialClusterFile({ name: 'demo', zones: 3, ...machines }),
    'demo',
  )
  if (!cluster) throw new Error('the built-in cluster does not load')
  return cluster
}

/** The cluster that `quorate init` writes by default, with three zones. */
export const defaultCluster = (): Cluster =>
  loadBuiltInCluster({ controlPlanes: 3, workers: 2, balancers: 2 })

/**
 * The smallest cluster that survives the loss of a machine: three machines, each with all roles.
 */
export const smallCluster = (): Cluster =>
  loadBuiltInCluster({ controlPlanes: 3, workers: 0, balancers: 0 })

/**
 * The cluster for commands without a file. Depends on the total memory, not on the free memory, so
 * that every command uses the same one.
 */
export const builtInCluster = (memoryBytes?: number): Cluster => ({
  ...(fitsDefaultCluster(memoryBytes) ? defaultCluster() : smallCluster()),
  versionByDefault: true,
})
