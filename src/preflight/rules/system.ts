import { isOlderKernel, type KernelVersion } from '../../base/kernel.js'
import { supportedProcessors } from '../../base/processor.js'
import { nodes } from '../../model/cluster.js'
import { error, type Rule, warning } from '../rule.js'

/** Names and versions as in os-release(5). */
export const supportedSystems: Readonly<Record<string, readonly string[]>> = {
  debian: ['12', '13'],
  ubuntu: ['22.04', '24.04', '26.04'],
}

export const operatingSystem: Rule = (subject) => {
  const { os } = subject.facts
  if (subject.allowUntestedOs || supportedSystems[os.id]?.includes(os.version)) return []
  return [error(subject, 'operating-system-unsupported', { os: os.name || os.id || 'an unknown system' })]
}

export const processorType: Rule = (subject) => {
  const { processor: has } = subject.facts
  return supportedProcessors.includes(has)
    ? []
    : [error(subject, 'processor-type-differs', { has, needs: supportedProcessors.join(' or ') })]
}

/** kube-proxy uses nftables, which requires this version (Kubernetes documentation: virtual IPs). */
export const oldestKernel: KernelVersion = [5, 13]

export const kernel: Rule = (subject) => {
  const { kernel } = subject.facts
  return isOlderKernel(kernel, oldestKernel) ? [error(subject, 'kernel-too-old', { kernel, needs: oldestKernel.join('.') })] : []
}

/** A container uses the kernel of its host and cannot load modules. */
export const modules: Rule = (subject) => {
  const { missingModules, container } = subject.facts
  if (container || missingModules.length === 0) return []
  return [error(subject, 'kernel-module-missing', { modules: missingModules.join(' ') })]
}

export const cgroups: Rule = (subject) =>
  subject.facts.cgroupVersion === 2 || subject.facts.container ? [] : [error(subject, 'cgroup-version-1')]

export const selinux: Rule = (subject) => (subject.facts.selinux ? [warning(subject, 'selinux-enforcing')] : [])

/** unattended-upgrades does not wait for other machines. With the default settings, it never reboots. */
export const automaticReboot: Rule = (subject) => {
  const { rebootsAt } = subject.facts
  if (!rebootsAt) return []
  return [warning(subject, 'host-reboots-itself', { when: rebootsAt === 'now' ? 'after an upgrade' : `at ${rebootsAt} after an upgrade` })]
}

/** The kubelet allows overcommitment when it starts. Databases recommend the opposite. */
export const overcommitment: Rule = (subject) =>
  subject.facts.overcommit === 2 && nodes(subject.cluster).includes(subject.machine) ? [warning(subject, 'host-memory-strict')] : []
