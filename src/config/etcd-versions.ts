import type { Cluster } from '../model/cluster.js'
import { defaultEtcdMinor, type EtcdMinor } from '../model/settings/etcd.js'

export const getEtcdMinor = ({ etcd }: Pick<Cluster, 'etcd'>): EtcdMinor =>
  etcd.version ?? defaultEtcdMinor

/** Returns 6 for `3.6` and for `v3.6.16`. */
export const parseMinorNumber = (version: string): number =>
  Number(/^v?\d+\.(\d+)/.exec(version)?.[1])

/** By minor version, the first patch from which etcd supports an upgrade to the next one. */
export const minEtcdPatchForUpgrade: Readonly<Record<number, string>> = { 5: '3.5.26', 6: '3.6.11' }
