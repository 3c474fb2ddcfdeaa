import { etcdMemberPatienceMs, hasEtcdChecks } from '../config/outage/etcd.js'
import { type Cluster, etcdMachines, hasEtcdPod, type MachineSpec } from '../model/cluster.js'
import { libexec, type ManagedFile, pkiDir } from '../model/managed-file.js'
import type { Timing } from '../model/timing.js'
import { guestFile } from '../package.js'

export const etcdChecksUnit = 'quorate-etcd-checks.service'
const script = `${libexec}/etcd-checks`

export const needsEtcdChecks = (cluster: Cluster, { roles }: MachineSpec): boolean =>
  roles.includes('control-plane') && hasEtcdChecks(cluster)

/** Keeps an API server away from separate etcd members that do not serve. guest/services/etcd-checks.pl explains why. */
export const etcdChecksFiles = (cluster: Cluster, timing: Timing): ManagedFile[] => {
  const members = etcdMachines(cluster).flatMap((member) => (hasEtcdPod(member) ? [] : [member.address]))
  const { lookMs, silentMs } = timing.etcd
  const content = `[Unit]
Description=Keeps this API server away from etcd members that do not serve
StartLimitIntervalSec=0

[Service]
Environment=MEMBERS=${members.toSorted().join()} ETCD_PORT=2379 PKI=${pkiDir}
# Seconds.
Environment=INTERVAL=${lookMs / 1000} TIMEOUT=${etcdMemberPatienceMs(timing) / 1000} STEADY=${silentMs / 1000}
ExecStart=${script}
ExecStopPost=-/usr/sbin/nft delete table inet quorate_etcd_checks
Restart=always
RestartSec=1s

[Install]
WantedBy=multi-user.target
`
  return [
    { path: script, content: guestFile('services/etcd-checks.pl'), mode: 0o755, unit: etcdChecksUnit },
    { path: `/etc/systemd/system/${etcdChecksUnit}`, content, unit: etcdChecksUnit },
  ]
}
