import { type Check, checkFailed, checkPassed, checkUnknown, defineCheck } from './claim.js'

const hourMs = 3_600_000
/** Difference between the clocks of two computers that is no problem for backups. */
const toleranceMs = 600_000

/** `25 min`, `3 h`, `5 days`. */
const spanOf = (ms: number): string => {
  if (ms < hourMs) return `${Math.max(0, Math.round(ms / 60_000))} min`
  return ms < 72 * hourMs ? `${Math.round(ms / hourMs)} h` : `${Math.round(ms / hourMs / 24)} days`
}

const recent = defineCheck({
  id: 'backup/recent',
  claim: 'the newest scheduled backup is recent',
  needs: ['backups'],
  advice: true,
  applies: (cluster) => cluster.backup !== undefined,
  judge: ({ backup }, observed, { backups = [] }) => {
    const seen = backups.filter(
      (candidate) => candidate.sinceMs !== undefined && candidate.outcome !== undefined,
    )
    const [first] = seen
    if (!first || !backup) return checkUnknown('no control plane responds')

    const nowMs = Date.parse(observed.at)
    // A backup from a machine with a wrong clock says nothing about the others.
    const newestMs = Math.max(
      ...seen.map(({ newestMs: ms = 0 }) => (ms > nowMs + toleranceMs ? 0 : ms)),
    )
    const early = seen.find((one) => (one.newestMs ?? 0) > nowMs + toleranceMs)

    // One backup may fail, and the machines check only every hour.
    const limitMs = (2 * backup.everyHours + 1) * hourMs
    const failed = seen.find((one) => one.outcome !== 'ok')
    const age = newestMs > 0 ? `the newest is ${spanOf(nowMs - newestMs)} old` : 'there is none yet'
    const isLate =
      nowMs -
        Math.max(newestMs, newestMs > 0 ? 0 : Math.max(...seen.map((one) => one.sinceMs ?? 0))) >
      limitMs

    if (early) {
      return checkFailed(
        'backup-overdue',
        `${age}; another one has a time in the future, ${new Date(early.newestMs ?? 0).toISOString()}`,
        {
          machine: early.machine,
          severity: 'warning',
        },
      )
    }

    if (failed) {
      return checkFailed('backup-overdue', `${age}; ${failed.outcome}`, {
        machine: failed.machine,
        severity: 'warning',
      })
    }

    if (isLate) {
      return checkFailed('backup-overdue', age, { machine: first.machine, severity: 'warning' })
    }

    const provenMs = Math.max(...seen.map((one) => one.provenMs ?? 0))
    return checkPassed(
      newestMs === 0
        ? age
        : `${age}, ${provenMs === 0 ? 'none was restored as a test' : `last test restore ${spanOf(nowMs - provenMs)} ago`}`,
    )
  },
})

export const backupChecks: readonly Check[] = [recent]
