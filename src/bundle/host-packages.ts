// Installs the tools that quorate needs on the local computer (not on cluster machines) with
// apt-get.

import { existsSync } from 'node:fs'
import { fallBackTo } from '../base/trace.js'
import { retryAfterPackageLock } from '../machine/package-lock.js'
import { runProcess } from '../machine/process.js'
import type { Emit } from '../model/event.js'
import { problemError } from '../model/problem.js'

/**
 * The Debian packages that this computer needs for each purpose. Each comes with a file that shows
 * whether it is installed; alternative paths are separated by colons.
 */
const packagesByPurpose = {
  rootfs: [['mmdebstrap', '/usr/bin/mmdebstrap']],
  pause: [
    ['gcc', '/usr/bin/gcc'],
    ['libc6-dev', '/usr/include/stdio.h'],
  ],
  runc: [
    ['gcc', '/usr/bin/gcc'],
    ['libc6-dev', '/usr/include/stdio.h'],
    ['libseccomp-dev', '/usr/include/seccomp.h'],
    ['pkg-config', '/usr/bin/pkg-config'],
  ],
  lab: [
    ['systemd-container', '/usr/bin/systemd-nspawn'],
    ['iproute2', '/usr/sbin/ip:/usr/bin/ip:/sbin/ip'],
    ['openssh-client', '/usr/bin/ssh'],
    ['procps', '/usr/sbin/sysctl:/sbin/sysctl'],
  ],
  images: [
    ['skopeo', '/usr/bin/skopeo:/usr/local/bin/skopeo'],
    ['ca-certificates', '/etc/ssl/certs/ca-certificates.crt'],
  ],
  modules: [['kmod', '/usr/sbin/modprobe:/sbin/modprobe']],
} as const satisfies Record<string, readonly (readonly [pkg: string, files: string])[]>

export type HostPackagePurpose = keyof typeof packagesByPurpose

const reasons: Record<HostPackagePurpose, string> = {
  rootfs: 'to create the root file system of machines',
  pause: 'to compile the pause binary',
  runc: 'to compile runc',
  lab: 'to run machines',
  images: 'to pull images',
  modules: 'to load a kernel module',
}

/** Packages whose file does not exist on this computer. */
export const missingPackages = (
  purpose: HostPackagePurpose,
  exists: (path: string) => boolean = existsSync,
): string[] =>
  packagesByPurpose[purpose]
    .filter(([, files]) => !files.split(':').some((file) => exists(file)))
    .map(([pkg]) => pkg)

const thisComputer = {
  name: 'this computer',
  sh: (script: string) => runProcess(['sh', '-c', script]),
}

const runApt = async (packages: string): Promise<void> => {
  const script = `export DEBIAN_FRONTEND=noninteractive LC_ALL=C
install() { apt-get install -y -qq --no-install-recommends ${packages}; }
install || { apt-get update -qq && install; }`
  const result = await runProcess(['sh', '-c', script], {
    name: 'apt-get',
    timeoutMs: 600_000,
    allowFailure: true,
  })
  if (result.exit === 0) return

  throw problemError('host-package-missing', { packages, reason: result.stderr.trim().slice(-300) })
}

let lastInstall: Promise<unknown> = Promise.resolve()

/**
 * Installs what is missing for a purpose. Calls wait for each other, because apt-get runs only once
 * at a time.
 */
export const ensureHostPackages = (
  emit: Emit,
  purpose: HostPackagePurpose,
  signal?: AbortSignal,
): Promise<void> => {
  const install = lastInstall.then(() =>
    installPackages(emit, purpose, missingPackages(purpose), process.getuid?.(), signal),
  )
  lastInstall = install.catch(fallBackTo(undefined))
  return install
}

/**
 * Installs packages with apt-get and reports them. Throws host-package-missing, which contains the
 * command, if it cannot.
 */
export const installPackages = async (
  emit: Emit,
  purpose: HostPackagePurpose,
  missing: readonly string[],
  uid = process.getuid?.(),
  signal?: AbortSignal,
): Promise<void> => {
  if (missing.length === 0) return

  const packages = missing.join(' ')
  if (uid !== 0) throw problemError('host-package-missing', { packages, reason: 'this needs root' })

  emit({
    type: 'note',
    level: 'info',
    text: `installing on this computer, ${reasons[purpose]}: ${packages}`,
  })

  await retryAfterPackageLock(thisComputer, () => runApt(packages), { signal })
}
