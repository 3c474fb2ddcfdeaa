// Preflight rules for a new host's memory, CPUs and disks.

import { isOlderVersion } from '../../base/version.js'
import { findSpaceShortages, type SpaceRequirement } from '../../machine/free-space.js'
import { controlPlanes, etcdMachines } from '../../model/cluster.js'
import { etcdDataDir } from '../../render/etcd.js'
import { error, type PreflightInput, type Rule, warning } from '../rule.js'

const mib = 1024 ** 2

/**
 * For control planes, the requirement of kubeadm. For others, the memory of kubelet, containerd and
 * the default pods.
 */
const minMemoryMiB = { controlPlane: 1700, other: 500 }
/** The kernel and the firmware reserve a part of the memory. */
const usableMemoryShare = 0.94

const isControlPlane = ({ cluster, machine }: PreflightInput): boolean =>
  controlPlanes(cluster).includes(machine)

export const memory: Rule = (subject) => {
  const needMiB = isControlPlane(subject) ? minMemoryMiB.controlPlane : minMemoryMiB.other
  const hasMiB = Math.round(subject.facts.memoryBytes / mib)
  return hasMiB >= needMiB * usableMemoryShare
    ? []
    : [warning(subject, 'host-memory-small', { hasMiB, needMiB })]
}

export const cpuCount: Rule = (subject) =>
  isControlPlane(subject) && subject.facts.cpus === 1 ? [warning(subject, 'one-processor')] : []

const requireSpace = (sizeMiB: number, reserveMiB = 1024): SpaceRequirement => ({
  bytes: sizeMiB * mib,
  reserveBytes: reserveMiB * mib,
})

/**
 * The directories in which quorate and Kubernetes write on a new host. Each can be a disk of its
 * own. On one disk, they need 4 GiB together.
 */
export const diskNeeds: Readonly<Record<string, SpaceRequirement>> = {
  // Binaries and images until they are installed.
  '/var/lib/quorate': requireSpace(960),
  '/var/lib/containerd': requireSpace(1200),
  '/var/lib/kubelet': requireSpace(128),
  [etcdDataDir]: requireSpace(256),
  '/usr/local': requireSpace(384),
  '/opt/cni/bin': requireSpace(16, 0),
  '/var/log': requireSpace(128, 256),
}

export const disk: Rule = (subject) =>
  findSpaceShortages(subject.facts.spaces, diskNeeds).map((data) =>
    error(subject, 'machine-disk-too-small', data),
  )

/** The 99th percentile that the etcd documentation recommends (hardware, disks). */
const slowMs = 10

export const diskLatency: Rule = (subject) => {
  const latencyMs = subject.facts.diskLatencyMs
  if (
    latencyMs === undefined ||
    latencyMs <= slowMs ||
    !etcdMachines(subject.cluster).includes(subject.machine)
  ) {
    return []
  }
  return [warning(subject, 'host-disk-slow', { ms: Math.round(latencyMs), slowMs })]
}

/**
 * Warns of swap before Linux 6.4, where the kubelet cannot keep tmpfs volumes out of it. Its slice
 * protects only the files that it writes itself.
 */
export const swap: Rule = (subject) => {
  const { swapBytes, container, kernel } = subject.facts
  if (swapBytes === 0 || container || !isOlderVersion(kernel, '6.4')) return []
  return [warning(subject, 'host-swap-on', { sizeMiB: Math.round(swapBytes / mib) })]
}
