import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import {
  generateEncryptionKey,
  saveEncryption,
  startWithKey,
  withReadKey,
} from '../../src/features/encryption/pki.js'
import { readEncryption } from '../../src/features/encryption/render.js'
import { type FakeMachine, fakeFleet } from '../../src/machine/fake.js'
import type { Fleet } from '../../src/machine/fleet.js'
import type { Cluster } from '../../src/model/cluster.js'
import type { EventBody } from '../../src/model/event.js'
import { requireOwnership } from '../../src/operate/access/ownership.js'
import { adoptFrom } from '../../src/operate/commands/adopt.js'
import {
  readApplied,
  recordApplied,
  recordIntended,
  writeApplied,
} from '../../src/operate/state/applied.js'
import { getStateDir } from '../../src/operate/state/state.js'
import { openPki } from '../../src/pki/pki.js'
import { renewCAs } from '../../src/pki/renew-cas.js'
import {
  beginRotation,
  enterPhase,
  type RotationName,
  type RotationPhase,
  readUnfinishedRotation,
  rotationPhases,
} from '../../src/pki/rotation.js'
import { startRun } from '../../src/run/journal.js'
import { writeReadyKeys } from '../pki/ready.js'
import { named, stacked } from '../render/clusters.js'

/** What guest/observe/owner.sh prints. */
const ownerOf = (_: string, { files }: FakeMachine): { stdout: string } => {
  const text = (name: string): string | undefined =>
    files.get(`/etc/quorate/${name}`)?.content.toString()

  const records = ['applied', 'intended'].flatMap((one) =>
    text(`${one}.json`) ? [`${one} ${text(`${one}.json`)}`] : [],
  )
  return { stdout: `${text('cluster') ?? ''}${records.join('\n')}\n` }
}

/**
 * A machine with the keys of all CAs and one with its own: more of them would only repeat the same
 * certificates.
 */
const small = (rest: Partial<Cluster> = {}): Cluster => {
  const cluster = stacked(rest)
  return { ...cluster, machines: [named(cluster, 'cp-1'), named(cluster, 'w-1')] }
}

type Operator = 'ann' | 'bob'
let root = ''
let fleet: Fleet
const stateOfOperator = (who: Operator) => getStateDir('demo', 'hosts', join(root, who))

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'quorate-operators-'))
  vi.spyOn(process, 'cwd').mockReturnValue(root)
  fleet = fakeFleet(small().machines, ownerOf)
  await writeReadyKeys(stateOfOperator('ann').pki)
})

afterEach(() => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
  rmSync(root, { recursive: true, force: true })
})

/**
 * Applies a file as far as operators share it: checks, records and keys. Returns the number of
 * changed files.
 */
const apply = async (who: Operator, given?: Cluster): Promise<number> => {
  const state = stateOfOperator(who)
  const cluster = given ?? (await readApplied(state))?.cluster ?? small()
  await requireOwnership({ cluster, fleet, state })

  const pki = await openPki(state.pki)
  await recordIntended({ cluster, fleet, state })

  const written = cluster.machines.map(async ({ name }) =>
    fleet.machine(name).write(await pki.filesFor(cluster, named(cluster, name))),
  )
  const changed = (await Promise.all(written)).flat().length
  await recordApplied({ cluster, fleet, state })

  return changed
}

/** Returns the notes for the operator. */
const adopt = async (who: Operator): Promise<string[]> => {
  vi.stubEnv('QUORATE_STATE', join(root, who))
  const notes: string[] = []
  const emit = (body: EventBody): void => void (body.type === 'note' && notes.push(body.text))

  await adoptFrom(
    fleet.machine('cp-1'),
    { user: 'root' },
    { ...startRun(), emit, signal: new AbortController().signal },
  )

  return notes
}

/** Only changes the keys on the operator's computer. */
const enter = async (
  who: Operator,
  name: RotationName,
  ...phases: RotationPhase[]
): Promise<void> => {
  const { pki } = stateOfOperator(who)
  const rotation = (await readUnfinishedRotation(pki)) ?? (await beginRotation(pki, [name]))
  for (const phase of phases) await enterPhase(pki, rotation, phase, Date.now())
}

const refused = { problem: { code: 'Q4050' } }

it.each<RotationName>(['sa', 'ca', 'etcd/ca', 'front-proxy-ca'])(
  'nobody puts back keys that another operator has replaced: %s',
  async (name) => {
    await apply('ann')
    await adopt('bob')
    expect([await apply('bob'), await apply('ann')], 'both have the same keys').toEqual([0, 0])

    await enter('ann', name, 'trust')
    await apply('ann')
    await expect(apply('bob')).rejects.toMatchObject(refused)

    await adopt('bob')
    expect(await apply('bob')).toBe(0)
  },
)

it('nobody puts back the keys of Secrets that another operator has changed', async () => {
  const [ann, bob] = [stateOfOperator('ann').pki, stateOfOperator('bob').pki]
  const first = startWithKey(generateEncryptionKey())
  await saveEncryption(ann, first)
  await apply('ann', small({ security: { profile: 'hardened' } }))
  await adopt('bob')

  expect(await apply('bob')).toBe(0)

  await saveEncryption(ann, withReadKey(first, generateEncryptionKey()))
  await apply('ann')
  await expect(apply('bob')).rejects.toMatchObject(refused)

  await adopt('bob')
  expect(await apply('bob')).toBe(0)
  expect(await readEncryption(bob)).toEqual(await readEncryption(ann))
})

it('nobody puts back CAs that another operator has issued again', async () => {
  await apply('ann')
  await adopt('bob')
  await renewCAs(stateOfOperator('ann').pki, 4000 * 86_400_000, Date.now())
  await apply('ann')

  await expect(apply('bob')).rejects.toMatchObject(refused)

  // Also after bob has issued his own, because nobody could work any more.
  await renewCAs(stateOfOperator('bob').pki, 4000 * 86_400_000, Date.now())
  await expect(apply('bob')).rejects.toMatchObject(refused)

  await adopt('bob')
  expect([await apply('bob'), await apply('ann')]).toEqual([0, 0])
})

it('other operators are refused as soon as a change of keys begins', async () => {
  await apply('ann')
  await adopt('bob')
  await enter('ann', 'etcd/ca', 'trust')
  await recordIntended({ cluster: small(), fleet, state: stateOfOperator('ann') })

  await expect(apply('bob')).rejects.toMatchObject(refused)
})

it("nobody puts back credentials for the user's own etcd that another operator has replaced", async () => {
  const [caFile, certFile, keyFile] = ['ca', 'cert', 'key'].map((name) => join(root, name)) as [
    string,
    string,
    string,
  ]

  for (const path of [caFile, certFile, keyFile]) writeFileSync(path, 'first\n')
  const base = small({
    etcd: { external: { endpoints: ['https://10.99.0.200:2379'], caFile, certFile, keyFile } },
  })
  const machines = base.machines.map((machine) => ({
    ...machine,
    roles: machine.roles.filter((role) => role !== 'etcd'),
  }))

  await apply('ann', { ...base, machines })
  await adopt('bob')
  expect([await apply('bob'), await apply('ann')]).toEqual([0, 0])

  writeFileSync(certFile, 'second\n')
  await apply('ann')
  await expect(apply('bob')).rejects.toMatchObject(refused)
})

it('records of an earlier version of quorate, without the keys, do not count as a change', async () => {
  await apply('ann')
  await adopt('bob')

  const earlier = async (who: Operator): Promise<void> => {
    const { authorities: _, ...record } = (await readApplied(stateOfOperator(who))) ?? ({} as never)
    await writeApplied(stateOfOperator(who), record)
  }

  await earlier('ann')
  await earlier('bob')
  expect([await apply('ann'), await apply('bob'), await apply('ann')]).toEqual([0, 0, 0])
  expect(await readApplied(stateOfOperator('bob'))).toMatchObject({ generation: 1 })

  // A rotation is one, even if it is the first command of the new version.
  await earlier('ann')
  await enter('ann', 'sa', 'trust')
  await apply('ann')
  await expect(apply('bob')).rejects.toMatchObject(refused)
})

it.each<RotationPhase>(['trust', 'forget'])(
  'an interrupted rotation ends if another operator began one and reached phase %s',
  async (last) => {
    await apply('ann')
    await enter('ann', 'ca', 'trust')
    await apply('ann')
    expect(await adopt('bob')).toEqual([expect.stringContaining('quorate certs rotate-ca')])

    for (const phase of rotationPhases.slice(0, rotationPhases.indexOf(last) + 1)) {
      await enter('bob', 'ca', phase)
      await apply('bob')
    }

    await adopt('ann')
    expect(await readUnfinishedRotation(stateOfOperator('ann').pki)).toBeUndefined()
  },
)

it('an interrupted rotation continues after a change of another operator', async () => {
  await apply('ann')
  await enter('ann', 'sa', 'trust', 'issue')
  await apply('ann')
  await adopt('bob')
  await apply('bob', { ...small(), dns: { replicas: 3 } })

  expect(await adopt('ann')).toEqual([expect.stringContaining('--only service-accounts')])

  const { pki } = stateOfOperator('ann')
  expect(
    await enterPhase(pki, (await readUnfinishedRotation(pki)) ?? {}, 'forget', Date.now()),
  ).toBe(true)
})
