// Stand-ins for the distributions that people run, assembled from Debian's packages. Delete
// `tests/hosts` in the cache to get newer ones.

import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { cacheRoot, openCache } from '../../../src/bundle/cache.js'
import { computeCacheKey } from '../../../src/bundle/cache-key.js'
import { withDownloadedPackages } from '../../../src/bundle/debian-packages.js'
import { readPins } from '../../../src/bundle/pins.js'
import { ensureRootfs } from '../../../src/bundle/rootfs.js'
import { defaults } from '../../../src/config/defaults.js'
import {
  ageGroup,
  auxiliaryGroups,
  baseGroups,
  listCommands,
  prerequisiteGroups,
} from '../../../src/machine/host-commands.js'
import { runProcess } from '../../../src/machine/process.js'
import { packageFile } from '../../../src/package.js'

const cache = openCache(join(cacheRoot(), 'tests/hosts'))
const processOptions = { timeoutMs: 900_000 }

/** What a host needs to boot and to accept a login. */
const bootPackages = ['systemd', 'systemd-sysv', 'dbus', 'openssh-server', 'iproute2']
const balancerPackages = ['haproxy', 'keepalived', 'nftables', 'curl']
const toolPackages = [
  'iptables',
  'conntrack',
  'socat',
  'ethtool',
  'kmod',
  'procps',
  'openssl',
  'age',
]
const balancerUnits = ['haproxy.service', 'keepalived.service', 'nftables.service']

const ensureDebian = async (suite: string, packages: string[], disable = ['fstrim.timer']) => {
  const { debian } = await readPins(defaults.kubernetesVersion)
  const pins = { ...debian, suite, packages: [...bootPackages, ...packages], disable }

  return ensureRootfs(cache, pins, () => undefined, { onlyRelease: suite === 'bullseye' })
}

/** Returns an archive with an apt repository of these packages and their dependencies. */
const ensureRepository = async (suite: string, packages: string[]): Promise<string> => {
  const pack = (out: string) =>
    withDownloadedPackages(suite, packages, { onlyRelease: suite === 'sid' }, async (directory) => {
      const script = packageFile('guest/lab/pack-repository.sh')
      await runProcess(['sh', script, directory, join(out, 'packages.tar')], processOptions)
    })

  const label = `repository-${computeCacheKey(suite, packages, process.arch)}`
  return join(await cache.produce(label, pack), 'packages.tar')
}

/** Copies a root file system, and runs set-up-host.sh in the copy. */
const ensureVariant = async (base: string, args: string[], repository?: string) => {
  const script = readFileSync(packageFile('test/support/hosts/set-up-host.sh'), 'utf8')

  const build = async (out: string) => {
    const root = join(out, 'root')
    await runProcess(['cp', '-a', base, root], processOptions)
    if (repository) await runProcess(['cp', repository, join(root, 'srv')], processOptions)

    const isolated = ['unshare', '--mount', '--net', '--pid', '--fork', 'chroot', root] as const
    await runProcess([...isolated, 'sh', '-c', script, 'sh', ...args], processOptions)
  }

  const label = `${args[0]}-${computeCacheKey(base, script, args, repository)}`
  return join(await cache.produce(label, build), 'root')
}

/** Debian 11, whose packages are a little older than those of Ubuntu 22.04 and Rocky Linux 9. */
const ensureOldRoot = async (): Promise<string> => {
  const packages = [...balancerPackages, ...toolPackages, 'sudo']
  return ensureVariant(await ensureDebian('bullseye', packages, balancerUnits), ['old'])
}

/** Packages of sid on Debian 13, because a later systemd does not boot with cgroups version 1. */
const ensureNewRoot = async (): Promise<string> => {
  // These depend on the exact versions of libc and Perl.
  const dependents = ['libc-bin', 'libtext-charwidth-perl']
  // sudo-rs uses the configuration files of sudo.
  const sudo = ['sudo', 'sudo-rs']
  const newest = [...balancerPackages, ...dependents, 'iproute2', 'rust-coreutils', ...sudo]

  const base = await ensureDebian('trixie', toolPackages)
  return ensureVariant(base, ['new', ...newest], await ensureRepository('sid', newest))
}

/** Debian 12 with only the declared prerequisites, and a repository for what quorate installs. */
const ensureMinimalRoot = async (): Promise<string> => {
  const declared = [...baseGroups, ageGroup, ...auxiliaryGroups].flatMap(({ packages }) => packages)
  const repository = await ensureRepository('bookworm', [...declared, 'keepalived'])

  const base = await ensureDebian('bookworm', ['sudo'])
  return ensureVariant(base, ['minimal', ...listCommands(prerequisiteGroups)], repository)
}

/** Returns the root file system of each kind of host. All have a user `ops` with sudo. */
export const ensureHostRoots = async () => {
  const roots = await Promise.all([ensureOldRoot(), ensureNewRoot(), ensureMinimalRoot()])
  return { old: roots[0], new: roots[1], minimal: roots[2] }
}
