import { describe, expect, it } from 'vitest'
import { backupChecks } from '../../src/check/backups.js'
import type { Cluster } from '../../src/model/cluster.js'
import type { BackupFacts } from '../../src/observe/live.js'
import { demo } from '../support/demo.js'
import { healthyObserved } from './support/healthy.js'

const hourMs = 3_600_000

const cluster: Cluster = {
  ...demo,
  backup: { folder: '/mnt/backups', everyHours: 6, keep: 3, recipients: ['age1x'] },
}

const observed = healthyObserved(cluster)
const nowMs = Date.parse(observed.at)
const hoursAgo = (hours: number): number => nowMs - hours * hourMs

const evaluate = (...backups: Partial<BackupFacts>[]): string => {
  const [check] = backupChecks
  const result = check?.evaluate(cluster, observed, {
    backups: backups.map((backup, i) => ({
      machine: `cp-${i + 1}`,
      ...(backup.sinceMs ? { outcome: 'ok' } : {}),
      ...backup,
    })),
  })

  return `${result?.verdict}: ${result?.evidence}`
}

describe('the backup check', () => {
  it.each([
    [{ repair: 'mount /mnt' }, /^quorate ssh --file demo cp-1 -- 'mount \/mnt && .*; .* cp-2 /],
    [{ isUndeclared: true }, /^mount the share again .*backup-mount/],
    [{}, /^repair the directory/],
    [{ isAbsent: true }, /^mount the share .* create the directory: .*mkdir -p \/mnt\/backups && /],
  ])('fails despite a recent backup if the directory is not usable: %j', (fault, hint) => {
    const report = { sinceMs: hoursAgo(9), newestMs: hoursAgo(1), outcome: 'ok' }
    const directoryFault = { reason: 'unusable', ...fault }
    const backups = ['cp-1', 'cp-2'].map((machine) => ({ ...report, machine, directoryFault }))

    expect(backupChecks[0]?.evaluate(cluster, observed, { backups }).problem).toMatchObject({
      code: 'Q5966',
      data: { next: expect.stringMatching(hint) },
    })
  })

  it('passes while a backup is recent, or none is due yet', () => {
    const newestMs = hoursAgo(12)
    expect(evaluate({ sinceMs: hoursAgo(100), newestMs }, {})).toBe(
      'True: the newest is 12 h old, none was restored as a test',
    )
    expect(evaluate({ sinceMs: hoursAgo(999), newestMs, testRestoreMs: hoursAgo(720) })).toBe(
      'True: the newest is 12 h old, last test restore 30 days ago',
    )
    expect(evaluate({ sinceMs: hoursAgo(1) })).toMatch(/^True: there is none yet; the first/)
    expect(backupChecks.filter((check) => check.applies({ ...demo, backup: false }))).toEqual([])
  })

  it('fails when backups are overdue or the last attempt failed, and is unknown without a response', () => {
    expect(evaluate({ sinceMs: hoursAgo(100), newestMs: hoursAgo(14) })).toBe(
      'False: the newest is 14 h old',
    )
    expect(evaluate({ sinceMs: hoursAgo(3) })).toBe('False: there is none yet')
    expect(
      evaluate(
        { sinceMs: hoursAgo(100), newestMs: hoursAgo(1) },
        { sinceMs: hoursAgo(100), outcome: 'no folder' },
      ),
    ).toContain('no folder')
    expect(evaluate({}, {})).toMatch(/^Unknown/)
  })

  it('fails if a backup has a time in the future, because it would seem new for a long time', () => {
    expect(evaluate({ sinceMs: hoursAgo(100), newestMs: hoursAgo(-24) })).toBe(
      `False: there is none yet; another one has a time in the future, ${new Date(hoursAgo(-24)).toISOString()}`,
    )
    expect(evaluate({ sinceMs: hoursAgo(100), newestMs: hoursAgo(-0.1) })).toMatch(
      /^True: the newest is 0 min old/,
    )
  })
})
