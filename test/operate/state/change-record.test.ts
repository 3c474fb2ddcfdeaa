import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { describe, expect, it } from 'vitest'
import type { Cluster } from '../../../src/model/cluster.js'
import type { ProblemError } from '../../../src/model/problem.js'
import { createTarget } from '../../../src/operate/access/cluster-target.js'
import { findTarget } from '../../../src/operate/access/find-target.js'
import { readApplied, recordIntended } from '../../../src/operate/state/applied.js'
import {
  type ChangeRecord,
  formatChange,
  parseChange,
} from '../../../src/operate/state/change-record.js'
import { getBackupAppliedChange } from '../../../src/operate/state/saved-cluster.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { openPki } from '../../../src/pki/pki.js'
import { examples } from '../../drill/faults/support/examples.js'
import { fakeFleet } from '../../support/fake-machine.js'
import { buildChangeRecord, newStateForEachTest } from '../support/state-root.js'

newStateForEachTest()

/**
 * Never edit these files: earlier versions of quorate have written such records, and they still
 * exist on machines and in backups.
 */
const directory = resolve(import.meta.dirname, '../../fixtures/records')

const oldRecords = readdirSync(directory).map(
  (name) => [name, readFileSync(join(directory, name), 'utf8')] as const,
)

const state = () => getStateDir('prod', 'hosts')

const writeRecord = (text: string): void => {
  mkdirSync(state().dir, { recursive: true })
  writeFileSync(state().cluster, text)
}

const captureErrorCode = (work: Promise<unknown>): Promise<unknown> =>
  work.then(
    () => 'none',
    (error: ProblemError) => error.problem?.code ?? error,
  )

it.each(oldRecords)(
  'the record %s of an earlier version works, and applying the same file is no change',
  async (_, text) => {
    writeRecord(text)
    const applied = (await readApplied(state())) as ChangeRecord
    expect(applied).toMatchObject(JSON.parse(text))

    await openPki(state().pki)
    const { cluster } = applied
    await recordIntended({
      cluster: withReversedFields(cluster),
      fleet: fakeFleet(cluster.machines),
      state: state(),
    })

    expect(existsSync(state().intended)).toBe(false)
  },
)

/** The same cluster with its fields in another order, as a later version may write them. */
const withReversedFields = (cluster: Cluster): Cluster =>
  Object.fromEntries(Object.entries(cluster).reverse()) as unknown as Cluster

it('reads all fields of a record that this version writes', () => {
  for (const [file, cluster] of examples) {
    const change = buildChangeRecord(cluster, {
      authorities: 'a',
      goal: cluster,
      restore: { backup: 'b', stage: 'begin' },
      earlier: cluster.machines,
      abandoned: [cluster],
    })

    expect(parseChange(formatChange(change), file), file).toEqual(
      JSON.parse(JSON.stringify(change)),
    )
  }
})

describe('a record that this version cannot read', () => {
  const record = JSON.parse(oldRecords[0]?.[1] ?? '') as ChangeRecord
  const { cluster } = record
  const newerRecords = {
    'an unknown field': {
      ...record,
      cluster: { ...cluster, network: { ...cluster.network, ipv6: true } },
    },
    'an unknown value': { ...record, cluster: { ...cluster, balancer: 'envoy' } },
    'another version of the format': { ...record, v: 2 },
  }

  it.each(Object.entries(newerRecords))(
    'stops all commands, and says to update quorate: %s',
    async (_, change) => {
      const text = JSON.stringify(change)
      writeRecord(text)

      expect(await captureErrorCode(findTarget('prod', () => {}))).toBe('Q4053')
      expect(
        await captureErrorCode(
          recordIntended({ cluster, fleet: fakeFleet(cluster.machines), state: state() }),
        ),
      ).toBe('Q4053')
      expect(() => createTarget({ ...cluster, versionByDefault: true }, 'hosts')).toThrow(
        expect.objectContaining({ name: 'ProblemError' }),
      )
      expect(() => getBackupAppliedChange({ texts: { 'applied.json': text } } as never)).toThrow(
        expect.objectContaining({ name: 'ProblemError' }),
      )
      expect(readFileSync(state().cluster, 'utf8')).toBe(text)
    },
  )

  it('is not mistaken for a new cluster if it is damaged', async () => {
    writeRecord('{"v": 1, "gene')
    expect(await captureErrorCode(findTarget('prod', () => {}))).toBe('Q4054')
  })
})
