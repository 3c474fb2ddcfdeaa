// The fields whose value, if the cluster file omits them, depends on whether the cluster exists.
// An existing cluster keeps what it has, so that neither a newer quorate nor a lost line changes it.

import { findProbeTiming } from '../features/fast-failover/model.js'
import { type Cluster, hasSshSettings } from '../model/cluster.js'
import { defaults } from './defaults.js'
import { protections } from './protections/protections.js'
import type { Wire } from './v1alpha1.js'

/** The specs in the records of a cluster. Both are the same if it has only one record. */
export interface RecordedSpecs {
  /** Of the last completed change. */
  applied: Cluster
  /** Of the last change that was started. */
  latest: Cluster
}

/** Undefined for a cluster that does not exist yet. */
export type FindRecordedSpecs = (cluster: string) => RecordedSpecs | undefined

const withFastFailover = (cluster: Cluster, value: boolean | undefined): Cluster => {
  if (cluster.fastFailover !== undefined || value === undefined) return cluster

  return value && !findProbeTiming(cluster) ? cluster : { ...cluster, fastFailover: value }
}

const withProfile = (cluster: Cluster, { security }: Cluster): Cluster =>
  security?.profile === 'hardened' && cluster.security?.profile === undefined
    ? { ...cluster, security: { ...cluster.security, profile: 'hardened' } }
    : cluster

const withHostDefaults = (cluster: Cluster, { spec }: Wire): Cluster =>
  withFastFailover({ ...cluster, timing: spec.timing ?? defaults.hostTiming }, true)

/**
 * Fills in these fields. Removing a line again undoes a change that has failed, so most come from
 * the last completed change. A protection is kept from its first step on: for example, some Secrets
 * may already be encrypted.
 */
export const withAbsentFields = (
  cluster: Cluster,
  wire: Wire,
  recorded: RecordedSpecs | undefined,
): Cluster => {
  if (!recorded) return hasSshSettings(cluster) ? withHostDefaults(cluster, wire) : cluster

  const { applied, latest } = recorded
  const timed = { ...cluster, timing: wire.spec.timing ?? applied.timing }
  const kept = withProfile(withFastFailover(timed, applied.fastFailover), applied)

  return Object.values(protections).reduce((result, { keep }) => keep(result, latest), kept)
}
