import { isMapping, type Mapping } from '../base/merge.js'
import type { Machine } from '../machine/machine.js'
import { shellQuote } from '../machine/process.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import { defaultEviction, kubeletPartOf } from '../render/kubelet-parts.js'

const signals = ['nodefs.available', 'imagefs.available']

const bytesOf = (threshold: unknown, diskBytes: number): number => {
  const [, number = '0', unit = '', binary] =
    /^([\d.]+)(%|[kKMGT])?(i)?$/.exec(String(threshold)) ?? []

  // For the kubelet, 100% means no threshold.
  if (unit === '%') return ((Number(number) % 100) / 100) * diskBytes

  return (
    Number(number) * (binary ? 1024 : 1000) ** (unit ? 'KMGT'.indexOf(unit.toUpperCase()) + 1 : 0)
  )
}

/** A directory that does not exist yet will be on the disk of its parent. */
const sizeScript = (directory: string): string =>
  `at=${shellQuote(directory)}; while [ ! -e "$at" ]; do at=$(dirname "$at"); done; stat --file-system --format='%b %S' "$at"`

/** The free space on the disk with this directory below which the kubelet evicts pods. */
export const evictionBytes = async (
  cluster: Cluster,
  spec: MachineSpec,
  machine: Machine,
  directory: string,
): Promise<number> => {
  const { stdout } = await machine.sh(sizeScript(directory), { timeoutMs: 30_000 })
  const [blocks = 0, size = 0] = stdout.split(' ').map(Number)
  const { evictionHard, evictionSoft, mergeDefaultEvictionSettings } = kubeletPartOf(
    cluster,
    spec,
  ).config

  const given = (thresholds: unknown): Mapping => (isMapping(thresholds) ? thresholds : {})
  const hard: Mapping = {
    ...(evictionHard && !mergeDefaultEvictionSettings ? {} : defaultEviction),
    ...given(evictionHard),
  }
  const all = signals.flatMap((signal) => [hard[signal], given(evictionSoft)[signal]])

  return Math.max(...all.map((threshold) => bytesOf(threshold, blocks * size)))
}
