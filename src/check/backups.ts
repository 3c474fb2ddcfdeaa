// Health check of the scheduled etcd backups. Each control plane reports its newest backup, the
// outcome of its last attempt, and when the schedule was configured (`sinceMs`).

import { isDefaultBackupFolder } from '../config/backup.js'
import { formatSshHint } from '../machine/ssh-hint.js'
import type { Cluster } from '../model/cluster.js'
import type { BackupDirectoryFault, BackupFacts } from '../observe/live.js'
import { backupMountPath } from '../render/backup.js'
import {
  type Check,
  checkFailed,
  checkPassed,
  checkUnknown,
  defineCheck,
  type Evaluation,
  evaluateFindings,
  findingFailed,
} from './check.js'

const hourMs = 3_600_000
/** How far a backup's timestamp may be ahead of the local clock. */
const maxClockSkewMs = 600_000

/** The timer fires every hour, up to 20 minutes late. A large backup needs time, too. */
const firstBackupWithinMs = 2 * hourMs

/** For example `25 min`, `3 h` or `5 days`. */
const formatAge = (ms: number): string => {
  if (ms < hourMs) return `${Math.max(0, Math.round(ms / 60_000))} min`
  if (ms < 72 * hourMs) return `${Math.round(ms / hourMs)} h`
  return `${Math.round(ms / hourMs / 24)} days`
}

type MachineFault = BackupDirectoryFault & { machine: string }

/** A new attempt also clears the outcome of the last one. */
const startBackup = 'systemctl start quorate-backup'

const buildDirectoryHint = (
  cluster: Cluster,
  folder: string,
  faults: readonly MachineFault[],
): string => {
  if (faults.every(({ isAbsent }) => isAbsent)) {
    const script = `mkdir -p ${folder} && ${startBackup}`
    const commands = faults.map(({ machine }) => formatSshHint(cluster, machine, script))
    return `mount the share that should hold ${folder}, if any, then create the directory: ${commands.join('; ')}`
  }

  const formatCommand = ({ machine, repair }: MachineFault): string =>
    formatSshHint(cluster, machine, repair ? `${repair} && ${startBackup}` : startBackup)

  const commands = faults.map(formatCommand).join('; ')
  if (faults.every(({ repair }) => repair)) return commands

  const manualWork = faults.some(({ isUndeclared }) => isUndeclared)
    ? `mount the share again (or delete ${backupMountPath} to use the local disk)`
    : 'repair the directory or its share'
  return `${manualWork}, then: ${commands}`
}

/** Undefined if every control plane can write to the directory. */
const evaluateDirectory = (
  cluster: Cluster,
  folder: string,
  reports: readonly BackupFacts[],
): Evaluation | undefined => {
  const faults = reports.flatMap(({ machine, directoryFault }) =>
    directoryFault ? [{ ...directoryFault, machine }] : [],
  )
  if (faults.length === 0) return undefined

  const data = { next: buildDirectoryHint(cluster, folder, faults) }
  const findings = faults.map(({ machine, reason }) => findingFailed(machine, reason, { data }))
  return evaluateFindings(findings, 'backup-directory-unusable', '', 'warning')
}

const recentBackupCheck = defineCheck({
  id: 'backup/recent',
  description: 'the newest scheduled backup is recent',
  needs: ['backups'],
  isAdvisory: true,
  applies: (cluster) => Boolean(cluster.backup),
  evaluate: (cluster, observed, { backups = [] }) => {
    const { backup } = cluster
    const reports = backups.filter(
      ({ sinceMs, outcome }) => sinceMs !== undefined && outcome !== undefined,
    )
    const [firstReport] = reports
    if (!firstReport || !backup) return checkUnknown('no control plane responds')

    const directoryFailure = evaluateDirectory(cluster, backup.folder, reports)
    if (directoryFailure) return directoryFailure

    const warnOverdue = (machine: string, evidence: string, firstStep = ''): Evaluation => {
      const data = { next: firstStep + formatSshHint(cluster, machine, startBackup) }
      return checkFailed('backup-overdue', evidence, { machine, severity: 'warning', data })
    }

    // A timestamp in the future comes from a wrong clock, so it does not count as the newest
    // backup.
    const nowMs = Date.parse(observed.at)
    const isInFuture = (timeMs: number): boolean => timeMs > nowMs + maxClockSkewMs
    const backupTimes = reports.map((report) => report.newestMs ?? 0)
    const newestMs = Math.max(...backupTimes.map((timeMs) => (isInFuture(timeMs) ? 0 : timeMs)))
    const age =
      newestMs > 0 ? `the newest is ${formatAge(nowMs - newestMs)} old` : 'there is none yet'

    const futureReport = reports.find((report) => isInFuture(report.newestMs ?? 0))
    if (futureReport) {
      const time = new Date(futureReport.newestMs ?? 0).toISOString()
      return warnOverdue(
        futureReport.machine,
        `${age}; another one has a time in the future, ${time}`,
      )
    }

    const failure = reports.find((report) => report.outcome !== 'ok')
    if (failure) {
      return warnOverdue(failure.machine, `${age}; ${failure.outcome}`, 'repair that cause, then: ')
    }

    const loss = reports.find((report) => report.vanishedBackup)
    if (loss) {
      return warnOverdue(loss.machine, `${loss.vanishedBackup} is no longer in ${backup.folder}`)
    }

    // Allows two intervals, so that one backup may fail, plus an hour, because the machines check
    // only hourly whether a backup is due.
    const maxAgeMs = newestMs > 0 ? (2 * backup.everyHours + 1) * hourMs : firstBackupWithinMs
    const configuredAtMs = Math.max(...reports.map((report) => report.sinceMs ?? 0))
    const waitingSinceMs = newestMs > 0 ? newestMs : configuredAtMs
    if (nowMs - waitingSinceMs > maxAgeMs) return warnOverdue(firstReport.machine, age)
    if (newestMs === 0) return checkPassed(`${age}; the first one follows within about an hour`)

    const testRestoreMs = Math.max(...reports.map((report) => report.testRestoreMs ?? 0))
    const test =
      testRestoreMs === 0
        ? 'none was restored as a test'
        : `last test restore ${formatAge(nowMs - testRestoreMs)} ago`
    const place = isDefaultBackupFolder(backup.folder) ? ', only on the control planes' : ''

    return checkPassed(`${age}${place}, ${test}`)
  },
})

export const backupChecks: readonly Check[] = [recentBackupCheck]
