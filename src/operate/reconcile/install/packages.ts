// Installs the distribution packages that a machine needs, such as haproxy and keepalived.

import { ensureLabPackages } from '../../../bundle/lab-packages.js'
import { listInstalledBinaryPaths } from '../../../bundle/pins.js'
import type { Fleet } from '../../../machine/fleet.js'
import { guestScript } from '../../../machine/guest-script.js'
import {
  baseGroups,
  type CommandGroup,
  formatPackageLines,
  listCommands,
  nginxGroup,
} from '../../../machine/host-commands.js'
import type { Machine } from '../../../machine/machine.js'
import { packageScript } from '../../../machine/package-script.js'
import type { Cluster, MachineSpec } from '../../../model/cluster.js'
import type { Emit } from '../../../model/event.js'
import { getProxyKind } from '../../../model/proxy.js'
import {
  findMachineVipManager,
  installingMarkerPath,
  vipManagerFilePaths,
} from '../../../steps/packaged-binaries.js'
import { allBalancerUnits } from '../../../steps/units.js'
import type { VirtualIpManager } from '../../../virtual-ip/manager.js'
import type { Packages } from '../../../virtual-ip/packages.js'
import { installAuxiliaryPackages } from './auxiliary-packages.js'

const toCommandGroup = ({ packages, units }: VirtualIpManager): CommandGroup => ({
  commands: [...packages.binaries, ...(packages.tools ?? [])],
  packages: packages.names,
  units: [...units, ...packages.unusedUnits],
})

const listRequiredGroups = (cluster: Cluster, machine: MachineSpec): CommandGroup[] => {
  const vipManager = findMachineVipManager(cluster, machine)
  return [
    ...baseGroups,
    ...(getProxyKind(cluster) === 'nginx' ? [nginxGroup] : []),
    ...(vipManager ? [toCommandGroup(vipManager)] : []),
  ]
}

/** Lists the binaries that a machine uses, and gets from packages if it does not have them. */
export const listPackagedBinaries = (cluster: Cluster, machine: MachineSpec): string[] =>
  listCommands(listRequiredGroups(cluster, machine))

/**
 * Kernel settings that render/sysctl.ts and the kubelet can change. Their original values are
 * recorded for `quorate leave`. Table sizes are not listed, because larger tables do no harm.
 */
const kernelSettings = [
  'net.ipv4.tcp_retries2',
  'net.ipv4.ip_forward',
  'net.netfilter.nf_conntrack_tcp_timeout_syn_sent',
  'net.ipv4.ip_nonlocal_bind',
  'net.ipv4.conf.all.arp_ignore',
  'net.ipv6.conf.all.forwarding',
  'net.ipv6.ip_nonlocal_bind',
  'net.bridge.bridge-nf-call-iptables',
  'net.bridge.bridge-nf-call-ip6tables',
  'vm.overcommit_memory',
  'vm.panic_on_oom',
  'kernel.panic',
  'kernel.panic_on_oops',
]

const labArchive = '/var/lib/quorate/install/packages.tar'

/**
 * Uploads a package repository to a lab machine that is missing these packages. Returns its path on
 * the machine, or an empty string if they are installed.
 */
const uploadLabPackages = async (
  machine: Machine,
  desired: Packages,
  emit: Emit,
  signal?: AbortSignal,
): Promise<string> => {
  // Prints the distribution's codename only if a binary is missing or an install was interrupted.
  const { stdout } = await machine.sh(
    `{ [ ! -e ${installingMarkerPath} ] && ls ${desired.binaries.join(' ')} >&2; } || sed -n 's/^VERSION_CODENAME=//p' /etc/os-release`,
  )
  const codename = stdout.trim()
  if (codename === '') return ''

  await machine.upload(await ensureLabPackages(codename, desired, { emit, signal }), labArchive)
  return labArchive
}

/**
 * Records the state of the host for `quorate leave`, then installs missing packages, without
 * changes to running services.
 */
export const installPackages = async (
  cluster: Cluster,
  fleet: Fleet,
  spec: MachineSpec,
  emit: Emit,
  signal?: AbortSignal,
): Promise<void> => {
  const machine = fleet.machine(spec.name)
  const vipManager = findMachineVipManager(cluster, spec)
  const archive =
    fleet.isLab && vipManager
      ? await uploadLabPackages(machine, vipManager.packages, emit, signal)
      : ''

  const recordScript = guestScript('install/remember-host.sh', {
    programs: listInstalledBinaryPaths().join(' '),
    settings: kernelSettings.join(' '),
    written: vipManagerFilePaths.join(' '),
    units: [...allBalancerUnits, 'containerd.service'].join(' '),
  })
  const installScript = packageScript('install/packages.sh', {
    wanted: formatPackageLines(listRequiredGroups(cluster, spec)),
    // Without age, a slower script encrypts the backups.
    optional: cluster.backup && spec.roles.includes('control-plane') ? 'age' : '',
    archive,
  })

  await machine.sh(recordScript + installScript, { timeoutMs: 600_000 })
  await installAuxiliaryPackages(machine, emit, signal)
}
