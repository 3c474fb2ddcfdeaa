import { describe, expect, it } from 'vitest'
import { knownVersions } from '../../../src/config/versions.js'
import { chooseVersion, type VersionRecord } from '../../../src/operate/state/version-record.js'

const [old, next] = knownVersions.slice(-2)
const record = (from: string, to: string, ended: boolean): VersionRecord => ({ from, to, ended })

describe('a change of the Kubernetes version', () => {
  it.each<[string, string, VersionRecord | undefined, { to?: string; back: boolean }, object]>([
    [
      'begins with the newest version',
      old,
      undefined,
      { back: false },
      { from: old, to: next, continues: false },
    ],
    [
      'continues after an interruption',
      old,
      record(old, next, false),
      { back: false },
      { from: old, to: next, continues: true },
    ],
    [
      'rolls back an interrupted upgrade',
      old,
      record(old, next, false),
      { back: true },
      { from: next, to: old, continues: true },
    ],
    [
      'continues this rollback',
      old,
      record(next, old, false),
      { back: true },
      { from: next, to: old, continues: true },
    ],
    [
      'rolls back a completed upgrade',
      next,
      record(old, next, true),
      { back: true },
      { from: next, to: old, continues: false },
    ],
    [
      'continues this rollback, too',
      next,
      record(next, old, false),
      { back: true },
      { from: next, to: old, continues: true },
    ],
    [
      'checks an upgrade after an interrupted rollback',
      next,
      record(next, old, false),
      { back: false },
      { from: old, to: next, continues: false },
    ],
  ])('%s', (_, applied, lastRecord, request, expected) => {
    expect(chooseVersion(applied, lastRecord, request)).toEqual(expected)
  })

  it('needs --back for an older version, even while an upgrade is interrupted', () => {
    expect(() => chooseVersion(next, record(old, next, true), { to: old, back: false })).toThrow(
      'Q4151',
    )
    expect(() => chooseVersion(old, record(old, next, false), { to: old, back: false })).toThrow(
      'Q4151',
    )
  })

  it('does not skip a version that only some machines run', () => {
    expect(() =>
      chooseVersion(old, record(old, next, false), { to: 'v1.38.0', back: false }),
    ).toThrow('Q4150')
  })
})
