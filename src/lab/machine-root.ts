// Prepares a lab machine for its first boot, as cloud-init would: address, host name, SSH keys and
// systemd settings. The files go into the upper directory of its overlay root.

import { chmod, mkdir, symlink, writeFile } from 'node:fs/promises'
import { dirname, join } from 'node:path'
import { getPrefixLength } from '../base/ipv4.js'
import { sha256 } from '../base/sha256.js'
import { discardError } from '../base/trace.js'
import { getIpv6Address } from '../features/dual-stack/model.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import { guestFile } from '../package.js'
import { getLabGateway } from './subnet.js'

const labInitUnit = `[Unit]
Description=Network and cgroups of a lab machine
DefaultDependencies=no
Before=network-pre.target sysinit.target ssh.service

[Service]
Type=oneshot
RemainAfterExit=yes
EnvironmentFile=/etc/quorate-lab
ExecStart=/usr/local/sbin/quorate-lab-init
`

/**
 * Units of Debian's systemd that a lab machine does not need. They cost a tenth of a second of CPU
 * time at each boot.
 */
const unusedUnits = [
  'kmod-static-nodes.service',
  'modprobe@.service',
  'proc-sys-fs-binfmt_misc.automount',
  'sys-fs-fuse-connections.mount',
  'sys-kernel-config.mount',
  'sys-kernel-debug.mount',
  'sys-kernel-tracing.mount',
  'systemd-ask-password-console.path',
  'systemd-ask-password-wall.path',
  'systemd-binfmt.service',
  'systemd-firstboot.service',
  'systemd-machine-id-commit.service',
  'systemd-modules-load.service',
  'systemd-random-seed.service',
  'systemd-remount-fs.service',
  'systemd-repart.service',
  'systemd-sysusers.service',
  'systemd-tmpfiles-setup-dev-early.service',
  'systemd-tmpfiles-setup-dev.service',
]

/**
 * Generators for things that lab machines do not have (fstab, partitions, kernel command line, old
 * init scripts). They run at each boot and each daemon-reload.
 */
const unusedGenerators = [
  'cryptsetup',
  'debug',
  'fstab',
  'getty',
  'gpt-auto',
  'hibernate-resume',
  'integritysetup',
  'rc-local',
  'run',
  'ssh',
  'system-update',
  'sysv',
  'tpm2',
  'veritysetup',
].map((name) => `systemd-${name}-generator`)

/**
 * Debian's default sysctl files. They are masked, because they would change this computer's kernel.
 */
const debianSysctlFiles = ['10-coredump-debian.conf', '50-pid-max.conf', '99-protect-links.conf']

/** Relative to the root of a machine. */
export const hostKeyPath = 'etc/ssh/ssh_host_ed25519_key'
export const authorizedKeysPath = 'root/.ssh/authorized_keys'

const sshdSettings = `PasswordAuthentication no
PermitRootLogin prohibit-password
UseDNS no
PrintMotd no
UsePAM no
MaxSessions 60
HostKey /${hostKeyPath}
`

/**
 * Keeps the kernel log out of the journal. The machines share this computer's kernel, so each would
 * copy thousands of lines at boot.
 */
const journalSettings = `[Journal]
ReadKMsg=no
`

export interface MachineKeys {
  hostKey: string
  hostKeyPublic: string
  authorizedKey: string
}

/**
 * Writes the files that differ between machines to the upper directory of a machine, before its
 * first boot.
 */
export const writeMachineRoot = async (
  upper: string,
  cluster: Cluster,
  machine: MachineSpec,
  keys: MachineKeys,
  digest: string,
): Promise<void> => {
  const subnet = cluster.network.machineSubnet
  const gateway = getLabGateway(subnet)
  const hosts = [
    '127.0.0.1 localhost',
    ...cluster.machines.map((peer) => `${peer.address} ${peer.name}`),
  ].join('\n')
  const ipv6Line = machine.ipv6Address ? `ADDRESS6=${getIpv6Address(machine)}\n` : ''

  const files: [path: string, content: string, mode: number][] = [
    [
      'etc/quorate-lab',
      `ADDRESS=${machine.address}/${getPrefixLength(subnet)}\nGATEWAY=${gateway}\n${ipv6Line}`,
      0o644,
    ],
    ['usr/local/sbin/quorate-lab-init', guestFile('lab/set-up-machine.sh'), 0o755],
    ['etc/systemd/system/quorate-lab-init.service', labInitUnit, 0o644],
    ['etc/hostname', `${machine.name}\n`, 0o644],
    ['etc/hosts', `${hosts}\n`, 0o644],
    // Not loopback: CoreDNS forwards queries to this address and would query itself. The gateway
    // rejects them at once.
    ['etc/resolv.conf', `nameserver ${gateway}\noptions timeout:1 attempts:1\n`, 0o644],
    ['etc/machine-id', `${deriveMachineId(cluster.name, machine.name)}\n`, 0o444],
    [hostKeyPath, keys.hostKey, 0o600],
    [`${hostKeyPath}.pub`, keys.hostKeyPublic, 0o644],
    ['etc/ssh/sshd_config.d/quorate-lab.conf', sshdSettings, 0o600],
    ['etc/systemd/journald.conf.d/quorate-lab.conf', journalSettings, 0o644],
    [authorizedKeysPath, keys.authorizedKey, 0o600],
    // A no-op replacement. Otherwise `systemctl enable` would update the links of SysV init
    // scripts, and systemd would reload all units for each one.
    ['usr/lib/systemd/systemd-sysv-install', '#!/bin/sh\nexit 0\n', 0o755],
    ['var/lib/quorate/stamps/bundle', `${digest}\n`, 0o600],
  ]

  for (const [path, content, mode] of files) {
    const fullPath = join(upper, path)
    await mkdir(dirname(fullPath), { recursive: true })
    await writeFile(fullPath, content)
    await chmod(fullPath, mode)
  }

  await chmod(join(upper, 'root'), 0o700)
  await chmod(join(upper, 'root/.ssh'), 0o700)
  await configureSystemd(upper)
}

/** Enables the units that a lab machine needs, and masks what it does not need. */
const configureSystemd = async (upper: string): Promise<void> => {
  await mkdir(join(upper, 'etc/systemd/system/sysinit.target.wants'), { recursive: true })
  await ensureSymlink(
    '/etc/systemd/system/quorate-lab-init.service',
    join(upper, 'etc/systemd/system/sysinit.target.wants/quorate-lab-init.service'),
  )
  await mask(join(upper, 'etc/systemd/system'), unusedUnits)

  // The image masks logind. The kubelet needs it to delay a reboot until its pods have terminated,
  // and starts it on demand.
  await ensureSymlink(
    '/lib/systemd/system/systemd-logind.service',
    join(upper, 'etc/systemd/system/systemd-logind.service'),
  )
  await mask(join(upper, 'etc/systemd/system-generators'), unusedGenerators)
  await mask(join(upper, 'etc/sysctl.d'), debianSysctlFiles)
}

/** systemd ignores a file in /usr if the file with the same name in /etc is a link to /dev/null. */
const mask = async (dir: string, names: readonly string[]): Promise<void> => {
  await mkdir(dir, { recursive: true })
  await Promise.all(names.map((name) => ensureSymlink('/dev/null', join(dir, name))))
}

const ensureSymlink = async (target: string, path: string): Promise<void> => {
  await symlink(target, path).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== 'EEXIST') throw error
    discardError(error)
  })
}

/**
 * Derived from the names of cluster and machine, so a machine that is created again has the same
 * id.
 */
const deriveMachineId = (cluster: string, machine: string): string =>
  sha256(`machine-id/${cluster}/${machine}`).slice(0, 32)
