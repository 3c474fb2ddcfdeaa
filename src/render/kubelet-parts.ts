// Merges the kubelet settings that features and the user add to the base configuration in
// kubelet.ts. Each contribution is a "part". Settings that quorate manages ("owned") are dropped
// from the user's.

import { type Mapping, mergeDeeply } from '../base/merge.js'
import { oldestKubeletMinor } from '../config/kubelet-versions.js'
import { ownedKubeletFields, withoutOwned } from '../config/owned-fields.js'
import { hardenedKubelet } from '../features/hardening/render/profile.js'
import { keptKubelet } from '../features/takeover/render.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import { cloudKubelet } from './cloud.js'

/** What a feature adds to the kubelet of a machine. */
export interface KubeletPart {
  /** Fields of KubeletConfiguration. */
  config?: Mapping | undefined
  /** Flags without their dashes. A value has no spaces or quotes. */
  flags?: Record<string, string> | undefined
}

type Feature = (cluster: Cluster, machine: MachineSpec) => KubeletPart

/** A feature that the cluster file does not use returns {}. Later ones win. */
const features: readonly Feature[] = [hardenedKubelet, cloudKubelet, keptKubelet]

export const getUserKubeletPart = ({ kubelet }: Cluster | MachineSpec): KubeletPart => {
  const config = withoutOwned(kubelet?.config, ownedKubeletFields, 'field')
  return {
    // Otherwise, one threshold switches off all others, and a full disk no longer evicts pods.
    config: config.evictionHard ? { mergeDefaultEvictionSettings: true, ...config } : config,
    flags: withoutOwned(kubelet?.extraArgs, ownedKubeletFields, 'flag'),
  }
}

/** The kubelet's default hard eviction thresholds on Linux. */
export const defaultEviction = {
  'memory.available': '100Mi',
  'nodefs.available': '10%',
  'nodefs.inodesFree': '5%',
  'imagefs.available': '15%',
  'imagefs.inodesFree': '5%',
}

/**
 * A kubelet before 1.33 does not know mergeDefaultEvictionSettings, so the defaults are merged
 * here.
 */
export const adaptToOldKubelets = (cluster: Cluster, config: Mapping): Mapping => {
  if (oldestKubeletMinor(cluster) >= 33) return config

  const { mergeDefaultEvictionSettings, ...rest } = config
  return mergeDefaultEvictionSettings && rest.evictionHard
    ? mergeDeeply({ evictionHard: defaultEviction }, rest)
    : rest
}

/**
 * Merges all overrides of quorate's kubelet settings for a machine. The user's values win over
 * those of features, and per-machine values over cluster-wide ones.
 */
export const mergeKubeletParts = (
  cluster: Cluster,
  machine: MachineSpec,
): { config: Mapping; flags: Record<string, string> } => {
  const parts = [
    ...features.map((feature) => feature(cluster, machine)),
    getUserKubeletPart(cluster),
    getUserKubeletPart(machine),
  ]

  return {
    config: adaptToOldKubelets(cluster, mergeDeeply(...parts.map(({ config }) => config))),
    flags: Object.fromEntries(parts.flatMap(({ flags = {} }) => Object.entries(flags))),
  }
}
