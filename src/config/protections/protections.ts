import type { Cluster } from '../../model/cluster.js'
import { backups } from './backups.js'
import { encryption } from './encryption.js'
import { networkPolicies } from './network-policies.js'
import type { Protection } from './protection.js'
import { volumeRetention } from './volume-retention.js'

export const protections = {
  backups,
  encryption,
  networkPolicies,
  volumeRetention,
} satisfies Record<string, Protection>

export type ProtectionName = keyof typeof protections

export const listUndecidedProtections = (cluster: Cluster): ProtectionName[] =>
  (Object.keys(protections) as ProtectionName[]).filter((name) =>
    protections[name].isUndecided(cluster),
  )

/** Switches on every protection about which the file says nothing, as for a new cluster. */
export const withProtections = (cluster: Cluster): Cluster =>
  listUndecidedProtections(cluster).reduce(
    (result, name) => protections[name].switchOn(result),
    cluster,
  )
