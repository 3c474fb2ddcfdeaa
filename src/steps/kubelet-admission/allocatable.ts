// Predicts what a kubelet offers to pods once it runs with the settings of the cluster file.

import { countCpus } from '../../base/cpu-list.js'
import { isMapping, type Mapping, mergeDeeply } from '../../base/merge.js'
import { parseMilliValue } from '../../base/quantity.js'
import type { Node } from '../../client/kubernetes-node.js'
import { getMachineByName } from '../../machine/ssh-fleet.js'
import { kubeletConfiguration } from '../../render/kubelet.js'
import { defaultEviction, mergeKubeletParts } from '../../render/kubelet-parts.js'
import type { StepContext } from '../context.js'

/** A flag wins over the field of KubeletConfiguration with the same meaning. */
export interface KubeletSettings {
  config: Mapping
  flags: Record<string, string>
}

type Quantities = Record<string, string | undefined>

const defaultMaxPods = 110

export const readDesiredKubeletSettings = async (
  ctx: StepContext,
  machine: string,
): Promise<KubeletSettings> => {
  const { cluster, timing, fleet } = ctx
  const lab = fleet.isLab || (await ctx.facts(machine)).container !== undefined
  const base = kubeletConfiguration(cluster, timing, { lab }) as Mapping
  const { config, flags } = mergeKubeletParts(cluster, getMachineByName(cluster.machines, machine))

  return { config: mergeDeeply(base, config), flags }
}

/** Reads a flag such as `cpu=1,memory=1Gi` or `memory.available<5%`, or else its field. */
const parseQuantities = (flag: string | undefined, field: unknown): Quantities | undefined => {
  if (flag !== undefined)
    return Object.fromEntries(flag.split(',').map((pair) => pair.split(/[=<]/)))
  return isMapping(field) ? (field as Quantities) : undefined
}

const getReserved = ({ config, flags }: KubeletSettings, resource: string): number => {
  const reservedCpus = flags['reserved-cpus'] ?? config.reservedSystemCPUs
  if (resource === 'cpu' && reservedCpus) return countCpus(String(reservedCpus), Number.NaN) * 1000

  const forSystem = parseQuantities(flags['system-reserved'], config.systemReserved)
  const forKubernetes = parseQuantities(flags['kube-reserved'], config.kubeReserved)
  return parseMilliValue(forSystem?.[resource]) + parseMilliValue(forKubernetes?.[resource])
}

const getEvictionThreshold = (
  { config, flags }: KubeletSettings,
  signal: keyof typeof defaultEviction,
  capacity: number,
): number => {
  const thresholds = parseQuantities(flags['eviction-hard'], config.evictionHard)
  const usesDefaults = !thresholds || config.mergeDefaultEvictionSettings
  const threshold = String(thresholds?.[signal] ?? (usesDefaults ? defaultEviction[signal] : 0))
  if (!threshold.endsWith('%')) return parseMilliValue(threshold)

  // For the kubelet, 100% means no threshold.
  return ((Number.parseFloat(threshold) % 100) / 100) * capacity
}

const getMaxPods = ({ config, flags }: KubeletSettings, cpus: number): number => {
  const maxPods = Number(flags['max-pods'] ?? config.maxPods) || defaultMaxPods
  const limitByCpus = Number(flags['pods-per-core'] ?? config.podsPerCore) * cpus
  return limitByCpus > 0 ? Math.min(maxPods, limitByCpus) : maxPods
}

/** The node's allocatable resources with these settings, in milli-units. */
export const predictAllocatable = (node: Node, settings: KubeletSettings): Map<string, number> => {
  const { capacity = {} } = node.status ?? {}
  const getCapacity = (resource: string): number => parseMilliValue(capacity[resource])

  const getRemainder = (resource: string, signal?: keyof typeof defaultEviction): number => {
    const total = getCapacity(resource)
    const threshold = signal ? getEvictionThreshold(settings, signal, total) : 0
    return total - getReserved(settings, resource) - threshold
  }

  const hugePages = Object.keys(capacity)
    .filter((resource) => resource.startsWith('hugepages-'))
    .reduce((sum, resource) => sum + getCapacity(resource), 0)

  const amounts = Object.entries({
    pods: getMaxPods(settings, getCapacity('cpu') / 1000) * 1000,
    cpu: getRemainder('cpu'),
    memory: getRemainder('memory', 'memory.available') - hugePages,
    'ephemeral-storage': getRemainder('ephemeral-storage', 'nodefs.available'),
  })
  return new Map(amounts.map(([resource, amount]) => [resource, Math.max(amount, 0)]))
}
