import { machineMetrics as gauge } from '../model.js'
import { type Alert, cluster, forEach } from './alert.js'
import { etcdSeries } from './recording.js'

const backupFailed = `max by (cluster) (${gauge.backupFailed}) == 1`
const caFilePattern = '".*[/-]ca[.]crt"'

/** Days until the first expiry among the CAs (`=~`), or among the other certificates (`!~`). */
const daysLeft = (match: '=~' | '!~'): string =>
  `(min by (cluster) (${gauge.certificateExpiry}{name${match}${caFilePattern}}) - time()) / 86400`

const days = '{{ $value | printf "%.0f" }} days'
const delayedWarning = { severity: 'warning', for: '15m' } as const

/**
 * Alerts on backups, certificates and the etcd quota. The thresholds are those of the checks
 * backup/recent, certificates/* and etcd/space. All machines share the cause, so there is one
 * alert.
 */
export const maintenanceAlerts: readonly Alert[] = [
  {
    ...delayedWarning,
    name: 'QuorateBackupFailed',
    when: backupFailed,
    summary: `The last scheduled backup of ${cluster} failed.`,
    command: forEach(
      `${gauge.backupFailed}{%s} == 1`,
      '{{ if $i }}; {{ end }}quorate ssh --file {{ .Labels.cluster }} {{ .Labels.machine }} -- systemctl start quorate-backup',
    ),
    problem: 'backup-overdue',
  },
  {
    ...delayedWarning,
    name: 'QuorateBackupOverdue',
    when: [
      `time() - (max by (cluster) (${gauge.backupLast}) or max by (cluster) (${gauge.backupConfigured}))`,
      `> 2 * max by (cluster) (${gauge.backupInterval}) + 3600`,
    ].join('\n'),
    unless: [`on (cluster) ${backupFailed}`],
    // After a reboot, or a repair of the directory, the timer needs up to 25 minutes.
    for: '30m',
    summary: `${cluster} has had no scheduled backup for {{ $value | humanizeDuration }}.`,
    command: `quorate check ${cluster}`,
    problem: 'backup-overdue',
  },
  {
    ...delayedWarning,
    name: 'QuorateCertificateExpiring',
    when: `${daysLeft('!~')} < 15`,
    // No certificate outlives its CA, so an expiring CA fires only its own alert.
    unless: [`on (cluster) ${daysLeft('=~')} < 15`],
    summary: `A certificate of ${cluster} expires in ${days}.`,
    command: `quorate certs renew ${cluster}`,
    problem: 'certificate-expiring',
  },
  {
    ...delayedWarning,
    name: 'QuorateAuthorityExpiring',
    when: `${daysLeft('=~')} < 365`,
    summary: `A certificate authority of ${cluster} expires in ${days}.`,
    command: `quorate certs renew ${cluster}`,
    problem: 'authority-expiring',
  },
  {
    ...delayedWarning,
    name: 'QuorateEtcdNearlyFull',
    when: `max by (cluster) (${etcdSeries('etcd_mvcc_db_total_size_in_bytes')} / ${etcdSeries('etcd_server_quota_backend_bytes')}) > 0.8`,
    summary: `An etcd database of ${cluster} has {{ $value | humanizePercentage }} of its quota.`,
    command: `quorate etcd defrag ${cluster}`,
    problem: 'etcd-nearly-full',
  },
]
