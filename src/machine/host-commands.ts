// Every command that quorate's scripts call on a machine, apart from those of the bundle and of the
// virtual IP manager. Preflight and the installation of packages follow from these lists.
// test/machine/host-commands.system.test.ts compares them with the scripts.

export interface CommandGroup {
  commands: readonly string[]
  /** Debian's names. guest/packages translates those that quorate installs. */
  packages: readonly string[]
  /** The names in the RHEL family, for hints. Absent = as in Debian. */
  dnfPackages?: readonly string[]
  /** Services that the packages would start. They stay off until they are configured. */
  units?: readonly string[]
}

const words = (text: string): string[] => text.split(/\s+/)

const provides = (packages: string, commands = packages): CommandGroup => ({
  commands: words(commands),
  packages: words(packages),
})

/** A host must have these before quorate can inspect it and install anything. */
export const prerequisiteGroups: readonly CommandGroup[] = [
  provides(
    'coreutils',
    `base64 basename basenc cat chmod chown cksum cp cut date dd df dirname du env head install ln
    ls md5sum mkdir mknod mktemp mv nproc od paste readlink realpath rm rmdir seq sha256sum sleep
    sort stat stdbuf sync tail tee test timeout touch tr true uname uniq wc`,
  ),
  provides('bash'),
  provides('grep'),
  provides('sed'),
  provides('findutils', 'find xargs'),
  provides('util-linux', 'fallocate findmnt flock fsfreeze mountpoint nsenter setpriv unshare'),
  provides('systemd', 'busctl journalctl systemctl systemd-escape systemd-run'),
  { ...provides('dash', 'sh'), dnfPackages: ['bash'] },
  { ...provides('mawk', 'awk'), dnfPackages: ['gawk'] },
  { ...provides('mount', 'losetup mount umount'), dnfPackages: ['util-linux'] },
  { ...provides('libc-bin', 'getent'), dnfPackages: ['glibc-common'] },
  { ...provides('iproute2', 'bridge ip ss'), dnfPackages: ['iproute'] },
  {
    ...provides('perl-base', 'perl'),
    // A minimal installation of the RHEL family has no Perl, and each module is a package.
    dnfPackages: words(`perl-interpreter perl-Errno perl-Fcntl perl-IO perl-IPC-Open3 perl-POSIX
      perl-Scalar-List-Utils perl-Socket`),
  },
]

/** Installed on every machine. Some are for the kubelet, kubeadm and the CNI plugins. */
export const baseGroups: readonly CommandGroup[] = [
  { ...provides('haproxy'), units: ['haproxy.service'] },
  { ...provides('nftables', 'nft'), units: ['nftables.service'] },
  provides('iptables'),
  provides('conntrack'),
  provides('socat'),
  provides('ethtool'),
  provides('curl'),
  provides('kmod', 'modprobe'),
  provides('procps', 'kill pgrep pkill sysctl'),
  provides('openssl'),
]

export const nginxGroup: CommandGroup = {
  ...provides('nginx-light libnginx-mod-stream', 'nginx'),
  units: ['nginx.service'],
}

/**
 * Installed if possible. A cluster serves without them, so a host that reaches no repository only
 * gets a warning. Debian always has them, and the RHEL family uses the same names.
 */
export const auxiliaryGroups: readonly CommandGroup[] = [
  provides('diffutils', 'cmp'),
  // These pack scheduled backups.
  provides('tar'),
  provides('gzip'),
]

/** Never installed for their own sake. Scripts call them only on hosts that have them. */
export const conditionalCommands: Readonly<Record<string, readonly string[]>> = {
  packageManager: words('apt-cache apt-config apt-get dpkg dpkg-query dnf rpm'),
  otherSoftware: words('crio docker firewall-cmd tc'),
  // Installed with other packages if the repository has it.
  backups: words('age'),
  drill: words('arping mkfs.ext4'),
  // Essential in Debian. The RHEL family gets it with pgrep.
  distribution: words('pidof'),
}

export const listCommands = (groups: readonly CommandGroup[]): string[] =>
  groups.flatMap(({ commands }) => commands)

/** The parameter `wanted` of guest/install/packages.sh. */
export const formatPackageLines = (groups: readonly CommandGroup[]): string =>
  groups
    .map(({ commands, units = ['-'], packages }) => [commands.join(), units.join(), ...packages])
    .map((fields) => fields.join(' '))
    .join('\n')

/** The command line with which the user installs missing prerequisites or auxiliary commands. */
export const formatInstallCommand = (
  packageManager: 'apt' | 'dnf',
  missing: readonly string[],
): string => {
  const groups = [...prerequisiteGroups, ...auxiliaryGroups].filter(({ commands }) =>
    commands.some((command) => missing.includes(command)),
  )

  const isApt = packageManager === 'apt'
  const names = groups.flatMap(({ packages, dnfPackages = packages }) =>
    isApt ? packages : dnfPackages,
  )

  return `${isApt ? 'apt-get' : 'dnf'} install -y ${[...new Set(names)].join(' ')}`
}
