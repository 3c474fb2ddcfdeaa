import { isMapping, type Mapping } from '../base/merge.js'
import type { Machine } from '../machine/machine.js'
import { shellQuote } from '../machine/process.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import { defaultEviction, mergeKubeletParts } from '../render/kubelet-parts.js'

const diskSignals = ['nodefs.available', 'imagefs.available']

/** Converts an eviction threshold, such as `10%` or `500Mi`, to bytes. */
const parseThreshold = (threshold: unknown, diskBytes: number): number => {
  const [, amount = '0', unit = '', binarySuffix] =
    /^([\d.]+)(%|[kKMGT])?(i)?$/.exec(String(threshold)) ?? []

  // For the kubelet, 100% means no threshold.
  if (unit === '%') return ((Number(amount) % 100) / 100) * diskBytes

  const base = binarySuffix ? 1024 : 1000
  const exponent = unit ? 'KMGT'.indexOf(unit.toUpperCase()) + 1 : 0
  return Number(amount) * base ** exponent
}

const toMapping = (value: unknown): Mapping => (isMapping(value) ? value : {})

/**
 * Renders a script that prints the block count and block size of a directory's file system. For a
 * directory that does not exist yet, it uses the nearest existing parent.
 */
const renderDiskSizeScript = (directory: string): string =>
  `at=${shellQuote(directory)}; while [ ! -e "$at" ]; do at=$(dirname "$at"); done; stat --file-system --format='%b %S' "$at"`

/**
 * Returns the free space, in bytes, below which the kubelet evicts pods, for the disk that holds
 * `directory`.
 */
export const readEvictionThreshold = async (
  cluster: Cluster,
  spec: MachineSpec,
  machine: Machine,
  directory: string,
): Promise<number> => {
  const { stdout } = await machine.sh(renderDiskSizeScript(directory), { timeoutMs: 30_000 })
  const [blockCount = 0, blockSize = 0] = stdout.split(' ').map(Number)
  const diskBytes = blockCount * blockSize

  const { config } = mergeKubeletParts(cluster, spec)
  const usesDefaults = !config.evictionHard || config.mergeDefaultEvictionSettings
  const hardThresholds: Mapping = {
    ...(usesDefaults ? defaultEviction : {}),
    ...toMapping(config.evictionHard),
  }
  const softThresholds = toMapping(config.evictionSoft)

  const thresholds = diskSignals.flatMap((signal) => [
    hardThresholds[signal],
    softThresholds[signal],
  ])
  return Math.max(...thresholds.map((threshold) => parseThreshold(threshold, diskBytes)))
}
