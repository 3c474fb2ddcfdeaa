import { etcdMemberTimeoutMs, hasEtcdChecks } from '../config/outage/etcd.js'
import { type Cluster, listEtcdMembersInUse, type MachineSpec } from '../model/cluster.js'
import { type ManagedFile, pkiDir } from '../model/managed-file.js'
import type { Timing } from '../model/timing.js'
import { gateServiceFiles } from './gate-service.js'

export const etcdChecksUnit = 'quorate-etcd-checks.service'

export const needsEtcdChecks = (cluster: Cluster, { roles }: MachineSpec): boolean =>
  roles.includes('control-plane') && hasEtcdChecks(cluster)

/**
 * A control plane service that polls the etcd members on other machines, and blocks the API
 * server's connections to an unresponsive one. guest/services/etcd-checks.pl has the details.
 */
export const etcdChecksFiles = (cluster: Cluster, timing: Timing): ManagedFile[] => {
  const addresses = listEtcdMembersInUse(cluster).map(({ address }) => address)
  const { lookMs, silentMs } = timing.etcd
  return gateServiceFiles({
    unit: etcdChecksUnit,
    name: 'etcd-checks',
    description: 'Keeps this API server away from etcd members that do not serve',
    variables: `MEMBERS=${addresses.toSorted().join()} ETCD_PORT=2379 PKI=${pkiDir}`,
    seconds: `INTERVAL=${lookMs / 1000} TIMEOUT=${etcdMemberTimeoutMs(timing) / 1000} STEADY=${silentMs / 1000}`,
    table: 'quorate_etcd_checks',
  })
}
