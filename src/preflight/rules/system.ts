// Preflight rules for a new host's operating system and kernel.

import { supportedArchitectures } from '../../base/architecture.js'
import { isNewerVersion, isOlderVersion } from '../../base/version.js'
import { getComponentVersions } from '../../config/component-versions.js'
import { formatInstallCommand } from '../../machine/host-commands.js'
import { nodes } from '../../model/cluster.js'
import type { HostFacts } from '../facts.js'
import { error, type Rule, warning } from '../rule.js'

/**
 * The oldest release of each known system that has the versions that quorate needs, by its name in
 * os-release(5).
 */
export const oldestReleases: Readonly<Record<string, string>> = {
  debian: '12',
  ubuntu: '22.04',
  rhel: '9',
  rocky: '9',
  almalinux: '9',
  centos: '9',
}

const testedSystems = ['debian 12', 'debian 13']

/**
 * The systemd version of Ubuntu 22.04. Systems with an older one also have an haproxy and an
 * nftables that are too old.
 */
const oldestSystemd = 249

const explainUnsupported = ({ packageManager, systemd }: HostFacts): string | undefined => {
  if (packageManager === 'none') return 'it has neither apt nor dnf'
  if (systemd >= oldestSystemd) return undefined

  const installed = systemd ? `systemd ${systemd}` : 'no systemd'
  return `it has ${installed}, and quorate needs systemd ${oldestSystemd} or newer`
}

export const operatingSystem: Rule = (subject) => {
  const { id, version, name } = subject.facts.os
  const os = name || id || 'an unknown system'
  const reason = explainUnsupported(subject.facts)
  if (subject.allowUntestedOs) return []
  if (reason) return [error(subject, 'operating-system-unsupported', { os, reason })]

  return testedSystems.includes(`${id} ${version}`)
    ? []
    : [warning(subject, 'operating-system-not-tried', { os })]
}

export const prerequisiteTools: Rule = (subject) => {
  const { lacks, packageManager } = subject.facts
  if (lacks.length === 0 || packageManager === 'none') return []

  const command = formatInstallCommand(packageManager, lacks)
  return [error(subject, 'host-lacks-programs', { programs: lacks.join(', '), command })]
}

export const cpuArchitecture: Rule = (subject) => {
  const { processor: architecture } = subject.facts
  return supportedArchitectures.includes(architecture)
    ? []
    : [
        error(subject, 'processor-type-differs', {
          has: architecture,
          needs: supportedArchitectures.join(' or '),
        }),
      ]
}

/**
 * kube-proxy uses nftables, which requires this version (Kubernetes documentation: virtual IPs).
 */
export const oldestKernel = '5.13'

export const kernel: Rule = (subject) => {
  const { kernel } = subject.facts
  return isOlderVersion(kernel, oldestKernel)
    ? [error(subject, 'kernel-too-old', { kernel, needs: oldestKernel })]
    : []
}

/** A container uses the kernel of its host and cannot load modules. */
export const modules: Rule = (subject) => {
  const { missingModules, container } = subject.facts
  if (container || missingModules.length === 0) return []
  return [error(subject, 'kernel-module-missing', { modules: missingModules.join(' ') })]
}

export const cgroups: Rule = (subject) =>
  subject.facts.cgroupVersion === 2 || subject.facts.container
    ? []
    : [error(subject, 'cgroup-version-1')]

/**
 * The policy of the RHEL family confines haproxy and keepalived, which could neither use their
 * sockets nor run their scripts.
 */
export const selinux: Rule = (subject) => {
  const { selinux, packageManager } = subject.facts
  if (!selinux) return []

  const report = packageManager === 'dnf' && !subject.allowUntestedOs ? error : warning
  return [report(subject, 'selinux-enforcing')]
}

/**
 * `runc exec` drops its capabilities before it enters the container's profile, so such a kernel
 * labels the process `PROFILE//&unconfined`. The signal rules of containerd match that label only
 * from 2.4.4 on (containerd/containerd#12886).
 */
export const appArmor: Rule = (subject) => {
  const { cluster, machine, facts } = subject
  if (!facts.stacksAppArmorProfiles) return []
  if (!isNewerVersion('2.4.4', getComponentVersions(cluster).containerd)) return []

  return nodes(cluster).includes(machine) ? [warning(subject, 'apparmor-denies-signals')] : []
}

/**
 * unattended-upgrades and dnf-automatic do not wait for other machines, so hosts could reboot
 * together. With the default settings, they never reboot.
 */
export const automaticReboot: Rule = (subject) => {
  const { rebootsAt } = subject.facts
  if (!rebootsAt) return []

  return [
    warning(subject, 'host-reboots-itself', {
      when: rebootsAt === 'now' ? 'after an upgrade' : `at ${rebootsAt} after an upgrade`,
    }),
  ]
}

/**
 * Warns if overcommit is disabled (vm.overcommit_memory=2), as databases recommend: the kubelet
 * will enable it when it starts.
 */
export const overcommitment: Rule = (subject) =>
  subject.facts.overcommit === 2 && nodes(subject.cluster).includes(subject.machine)
    ? [warning(subject, 'host-memory-strict')]
    : []
