import type { Cluster } from '../../model/cluster.js'
import { withBackupDefaults } from '../backup.js'
import type { Protection } from './protection.js'

/** Scheduled backups need control plane machines, and an etcd that quorate manages. */
const isUndecided = ({ backup, hosted, etcd }: Cluster): boolean =>
  backup === undefined && !hosted && !etcd.external

export const backups: Protection = {
  title: 'scheduled backups',
  line: 'spec.backup: {}',
  isUndecided,
  keep: (cluster, { backup }) =>
    backup && isUndecided(cluster) ? { ...cluster, backup } : cluster,
  switchOn: (cluster) => ({ ...cluster, backup: withBackupDefaults({}) }),
}
