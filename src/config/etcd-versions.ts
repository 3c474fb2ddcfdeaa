import type { Cluster } from '../model/cluster.js'
import { defaultEtcdMinor, type EtcdMinor } from '../model/settings/etcd.js'

export const etcdMinorOf = ({ etcd }: Pick<Cluster, 'etcd'>): EtcdMinor =>
  etcd.version ?? defaultEtcdMinor

/**
 * The optional part of the bundle with this minor version. Undefined for the one that every bundle
 * has.
 */
export const etcdPartOf = (minor: EtcdMinor): string | undefined =>
  minor === defaultEtcdMinor ? undefined : `etcd-${minor}`

/** The number 6 of `3.6` and `v3.6.16`. */
export const minorNumberOf = (version: string): number => Number(/^v?\d+\.(\d+)/.exec(version)?.[1])

/** By minor version, the first patch from which etcd supports an upgrade to the next one. */
export const upgradesFrom: Readonly<Record<number, string>> = { 5: '3.5.26', 6: '3.6.11' }
