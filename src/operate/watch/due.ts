// Lists upcoming maintenance for the watcher's snapshot: certificate expiries, backups, drills, and
// old data that was set aside instead of deleted.

import { lifetimes } from '../../config/lifetimes.js'
import type { Cluster } from '../../model/cluster.js'
import type { DueItem } from '../../model/snapshot.js'
import type { BackupFacts, CertificateFileFacts } from '../../observe/live.js'
import type { SetAside } from '../../observe/set-aside.js'
import type { Facts } from './facts.js'

const hourMs = 3_600_000
const dayMs = 24 * hourMs
/** How far a control plane's clock may be ahead. The check backup/recent allows the same. */
const clockSkewToleranceMs = 600_000

export interface MaintenanceRecords {
  /** Undefined until the drill reports have been read. */
  drill?: { lastMs: number | undefined }
  setAside?: readonly SetAside[]
}

/** Lists the leaf certificate and the CA that expire first. */
const listExpiries = (
  cluster: Cluster,
  certificates: readonly CertificateFileFacts[],
  fileArgument: string,
  nowMs: number,
): DueItem[] => {
  // With kubeadm's defaults, nobody verifies or renews the kubelet's serving certificate, so ignore
  // it in a cluster that quorate does not manage.
  const byExpiry = certificates
    .filter(({ path }) => !(cluster.observed && path.endsWith('/kubelet.crt')))
    .sort((a, b) => a.notAfterMs - b.notAfterMs)

  const expiries: DueItem[] = []
  for (const kind of ['certificate', 'authority'] as const) {
    const isCA = kind === 'authority'
    const earliest = byExpiry.find((certificate) => certificate.isAuthority === isCA)
    if (!earliest) continue

    const warningPeriodMs = isCA ? lifetimes.warnCAMs : lifetimes.renewMs
    expiries.push({
      kind,
      what: `${earliest.path} on ${earliest.machine}`,
      dueMs: earliest.notAfterMs,
      soon: earliest.notAfterMs - nowMs < warningPeriodMs,
      ...(cluster.observed ? {} : { command: `quorate certs renew${fileArgument}` }),
    })
  }

  return expiries
}

const listBackupTasks = (
  { backup }: Cluster,
  backupFacts: readonly BackupFacts[],
  fileArgument: string,
  nowMs: number,
): DueItem[] => {
  const schedules = backupFacts.filter(({ sinceMs }) => sinceMs !== undefined)
  if (!backup || schedules.length === 0) return []

  const findLatest = (field: 'sinceMs' | 'newestMs' | 'testRestoreMs'): number => {
    const times = schedules.map((schedule) => schedule[field] ?? 0)
    return Math.max(0, ...times.filter((ms) => ms <= nowMs + clockSkewToleranceMs))
  }

  const newestMs = findLatest('newestMs')
  const verifiedMs = findLatest('testRestoreMs')
  const dueMs = (newestMs || findLatest('sinceMs')) + backup.everyHours * hourMs

  // The control planes check once an hour whether a backup is due, so allow an extra hour.
  const isOverdue = nowMs > dueMs + hourMs
  const hasFailed = schedules.some(({ outcome = 'ok' }) => outcome !== 'ok')

  return [
    {
      kind: 'backup',
      what: `backup to ${backup.folder}`,
      ...(newestMs ? { lastMs: newestMs } : {}),
      dueMs,
      soon: isOverdue || hasFailed,
      command: `quorate backup create${fileArgument}`,
    },
    {
      kind: 'proof',
      what: 'test restore of a backup',
      ...(verifiedMs ? { lastMs: verifiedMs } : {}),
      soon: newestMs > 0 && verifiedMs === 0,
      command: 'quorate backup verify --restore BACKUP',
    },
  ]
}

/**
 * `fileArgument` is appended to the suggested commands, and is empty or starts with a space.
 */
export const listDueMaintenance = (
  cluster: Cluster,
  facts: Facts,
  { drill, setAside = [] }: MaintenanceRecords,
  fileArgument: string,
  nowMs: number,
): DueItem[] => {
  const certificates = facts['certificate-files']?.last?.observation.certificateFiles ?? []
  const backups = facts.backups?.last?.observation.backups ?? []
  const due = [
    ...listExpiries(cluster, certificates, fileArgument, nowMs),
    ...listBackupTasks(cluster, backups, fileArgument, nowMs),
  ]

  if (drill) {
    due.push({
      kind: 'drill',
      what: 'drill from this computer',
      ...(drill.lastMs === undefined ? {} : { lastMs: drill.lastMs }),
      soon: false,
      command: `quorate drill${fileArgument} --quick`,
    })
  }

  // A host's original files stay until it leaves the cluster, so do not suggest pruning them.
  const removableItems = setAside.filter(({ kind }) => kind !== 'original')
  if (removableItems.length > 0) {
    const lastMs = Math.min(...removableItems.map(({ since }) => Date.parse(since)))
    const totalBytes = removableItems.reduce((sum, item) => sum + item.sizeBytes, 0)

    due.push({
      kind: 'set-aside',
      what: `${Math.ceil(totalBytes / 2 ** 20)} MiB of data and files set aside`,
      lastMs,
      soon: nowMs - lastMs > 30 * dayMs,
      command: `quorate set-aside list${fileArgument}`,
    })
  }

  return due
}
