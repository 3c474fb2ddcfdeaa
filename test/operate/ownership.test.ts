import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it } from 'vitest'
import { defaultCluster } from '../../src/config/init.js'
import { fakeFleet } from '../../src/machine/fake.js'
import type { Cluster } from '../../src/model/cluster.js'
import { requireOwnership } from '../../src/operate/access/ownership.js'
import { writeApplied, writeIntended } from '../../src/operate/state/applied.js'
import type { ChangeRecord } from '../../src/operate/state/change-record.js'
import { getStateDir } from '../../src/operate/state/state.js'
import { readCertificate } from '../../src/pki/cas.js'
import { openPki } from '../../src/pki/pki.js'
import { beginRotation, enterPhase } from '../../src/pki/rotation.js'
import { caDigest } from '../../src/render/identity.js'

const cluster: Cluster = { ...defaultCluster(), name: 'prod' }
let root: string

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'quorate-owner-'))
})

afterEach(() => rmSync(root, { recursive: true, force: true }))

/** Output of guest/observe/owner.sh by machine. */
const hosts = (lines: Record<string, string>) =>
  fakeFleet(cluster.machines, (_, machine) => ({ stdout: lines[machine.name] ?? '' }))

const all = (line: string): Record<string, string> =>
  Object.fromEntries(cluster.machines.map(({ name }) => [name, line]))

const query = (lines: Record<string, string>): Promise<string[]> =>
  requireOwnership({
    cluster,
    fleet: hosts(lines),
    state: getStateDir('prod', 'hosts', root),
  }).then(
    () => [],
    (error) => [error].flatMap((one) => one.errors ?? [one]).map((one) => one.problem.code),
  )

const change = (generation: number, at: string): ChangeRecord => ({
  v: 1,
  generation,
  at,
  by: 'ann@desk',
  certificates: '',
  cluster,
})

const digestHere = async (): Promise<string> => {
  const { pki } = getStateDir('prod', 'hosts', root)
  await openPki(pki)
  return caDigest((await readCertificate(pki)) ?? '')
}

it('accepts hosts without an owner, and its own', async () => {
  expect(await query({})).toEqual([])
  expect(await query(all(`CA ${await digestHere()}\nname prod\n`))).toEqual([])
})

it('tells a second operator to use `adopt`, and creates no keys', async () => {
  expect(await query(all(`CA ${'a'.repeat(64)}\nname prod\n`))).toEqual(['Q4049'])
  expect(await readCertificate(getStateDir('prod', 'hosts', root).pki)).toBeUndefined()
})

it('tells an operator to use `adopt` again after another one replaced the certificate authorities', async () => {
  const mine = await digestHere()
  expect(await query(all(`CA ${'a'.repeat(64)}\nname prod\n`))).toEqual(['Q4049'])

  // While they are replaced, machines have either of them.
  const { pki } = getStateDir('prod', 'hosts', root)
  const rotation = await beginRotation(pki, ['ca'])
  for (const phase of ['trust', 'issue'] as const) {
    await enterPhase(pki, rotation, phase, Date.now())
  }

  expect(await digestHere()).not.toBe(mine)
  expect(
    await query({
      ...all(`CA ${mine}\nname prod\n`),
      'cp-1': `CA ${await digestHere()}\nname prod\n`,
    }),
  ).toEqual([])
})

it('rejects each host of another cluster, whether quorate created that one or not', async () => {
  await digestHere()
  expect(
    await query({ 'cp-1': `CA ${'a'.repeat(64)}\nname other\n`, 'w-1': `CA ${'b'.repeat(64)}\n` }),
  ).toEqual(['Q4048', 'Q4048'])
})

it('rejects a change that is based on an older one than that of another operator', async () => {
  const mine = `CA ${await digestHere()}\nname prod\n`
  const state = getStateDir('prod', 'hosts', root)
  await writeApplied(state, change(3, '2026-01-03T10:00:00Z'))

  const applied = (one: ChangeRecord): Record<string, string> => ({
    ...all(mine),
    'cp-1': `${mine}applied ${JSON.stringify(one)}\n`,
  })

  expect(await query(applied(change(3, '2026-01-03T10:00:00Z')))).toEqual([])
  expect(await query(applied(change(4, '2026-01-04T10:00:00Z')))).toEqual(['Q4050'])
  // Two operators made their third change at the same time.
  expect(await query(applied(change(3, '2026-01-03T11:00:00Z')))).toEqual(['Q4050'])

  // Another operator began a change, and it was not completed.
  const begun = (one: ChangeRecord) => ({
    ...all(mine),
    'cp-1': `${mine}intended ${JSON.stringify(one)}\n`,
  })

  expect(await query(begun(change(4, '2026-01-04T10:00:00Z')))).toEqual(['Q4050'])

  await writeIntended(state, change(4, '2026-01-04T10:00:00Z'))
  expect(await query(begun(change(4, '2026-01-04T10:00:00Z')))).toEqual([])
  // quorate was killed before it stored the record on the hosts.
  expect(await query(applied(change(2, '2026-01-02T10:00:00Z')))).toEqual([])
})

it('rejects a change if a host has a record of a newer quorate, which this one could revert', async () => {
  const mine = `CA ${await digestHere()}\nname prod\n`
  const record = { ...change(4, '2026-01-04T10:00:00Z'), cluster: { ...cluster, newField: true } }
  expect(
    await query({ ...all(mine), 'cp-2': `${mine}applied ${JSON.stringify(record)}\n` }),
  ).toEqual(['Q4053'])
  expect(await query({ ...all(mine), 'cp-2': `${mine}applied \n` })).toEqual(['Q4054'])
})
