import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import {
  generateEncryptionKey,
  saveEncryption,
  startWithKey,
  withReadKey,
} from '../../../src/features/encryption/pki.js'
import { readEncryption } from '../../../src/features/encryption/render.js'
import type { Fleet } from '../../../src/machine/fleet.js'
import type { Cluster } from '../../../src/model/cluster.js'
import type { EventBody } from '../../../src/model/event.js'
import { requireOwnership } from '../../../src/operate/access/ownership.js'
import { adoptFrom } from '../../../src/operate/commands/adopt.js'
import {
  readApplied,
  recordApplied,
  recordIntended,
  writeApplied,
} from '../../../src/operate/state/applied.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { openPki } from '../../../src/pki/pki.js'
import { renewCAs } from '../../../src/pki/renew-cas.js'
import {
  beginRotation,
  enterPhase,
  type RotationName,
  type RotationPhase,
  readUnfinishedRotation,
  rotationPhases,
} from '../../../src/pki/rotation.js'
import { startRun } from '../../../src/run/journal.js'
import { writeReadyKeys } from '../../pki/support/ready.js'
import { named, stacked } from '../../render/support/clusters.js'
import { type FakeMachine, fakeFleet } from '../../support/fake-machine.js'

/** What guest/observe/owner.sh prints. */
const respondWithOwner = (_: string, { files }: FakeMachine): { stdout: string } => {
  const readText = (name: string): string | undefined =>
    files.get(`/etc/quorate/${name}`)?.content.toString()

  const records = ['applied', 'intended'].flatMap((kind) =>
    readText(`${kind}.json`) ? [`${kind} ${readText(`${kind}.json`)}`] : [],
  )
  return { stdout: `${readText('cluster') ?? ''}${records.join('\n')}\n` }
}

/**
 * A machine with the keys of all CAs and one with its own: more of them would only repeat the same
 * certificates.
 */
const buildSmallCluster = (overrides: Partial<Cluster> = {}): Cluster => {
  const cluster = stacked(overrides)
  return { ...cluster, machines: [named(cluster, 'cp-1'), named(cluster, 'w-1')] }
}

type Operator = 'ann' | 'bob'
let root = ''
let fleet: Fleet
const getOperatorState = (operator: Operator) => getStateDir('demo', 'hosts', join(root, operator))

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'quorate-operators-'))
  vi.spyOn(process, 'cwd').mockReturnValue(root)
  fleet = fakeFleet(buildSmallCluster().machines, respondWithOwner)
  await writeReadyKeys(getOperatorState('ann').pki)
})

afterEach(() => {
  vi.unstubAllEnvs()
  vi.restoreAllMocks()
  rmSync(root, { recursive: true, force: true })
})

/**
 * Runs the parts of an apply that concern other operators: the ownership check, records and keys.
 * Returns the number of changed files.
 */
const apply = async (operator: Operator, desired?: Cluster): Promise<number> => {
  const state = getOperatorState(operator)
  const cluster = desired ?? (await readApplied(state))?.cluster ?? buildSmallCluster()
  await requireOwnership({ cluster, fleet, state })

  const pki = await openPki(state.pki)
  await recordIntended({ cluster, fleet, state })

  const writes = cluster.machines.map(async ({ name }) =>
    fleet.machine(name).write(await pki.filesFor(cluster, named(cluster, name))),
  )
  const changedCount = (await Promise.all(writes)).flat().length
  await recordApplied({ cluster, fleet, state })

  return changedCount
}

/** Returns the notes for the operator. */
const adopt = async (operator: Operator): Promise<string[]> => {
  vi.stubEnv('QUORATE_STATE', join(root, operator))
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
const enterPhases = async (
  operator: Operator,
  name: RotationName,
  ...phases: RotationPhase[]
): Promise<void> => {
  const { pki } = getOperatorState(operator)
  const rotation = (await readUnfinishedRotation(pki)) ?? (await beginRotation(pki, [name]))
  for (const phase of phases) await enterPhase(pki, rotation, phase, Date.now())
}

const refusal = { problem: { code: 'Q4050' } }

it.each<RotationName>(['sa', 'ca', 'etcd/ca', 'front-proxy-ca'])(
  'nobody reverts keys that another operator has replaced: %s',
  async (name) => {
    await apply('ann')
    await adopt('bob')
    expect([await apply('bob'), await apply('ann')], 'both have the same keys').toEqual([0, 0])

    await enterPhases('ann', name, 'trust')
    await apply('ann')
    await expect(apply('bob')).rejects.toMatchObject(refusal)

    await adopt('bob')
    expect(await apply('bob')).toBe(0)
  },
)

it('nobody reverts the Secret encryption keys that another operator has changed', async () => {
  const [ann, bob] = [getOperatorState('ann').pki, getOperatorState('bob').pki]
  const initialEncryption = startWithKey(generateEncryptionKey())
  await saveEncryption(ann, initialEncryption)
  await apply('ann', buildSmallCluster({ security: { profile: 'hardened' } }))
  await adopt('bob')

  expect(await apply('bob')).toBe(0)

  await saveEncryption(ann, withReadKey(initialEncryption, generateEncryptionKey()))
  await apply('ann')
  await expect(apply('bob')).rejects.toMatchObject(refusal)

  await adopt('bob')
  expect(await apply('bob')).toBe(0)
  expect(await readEncryption(bob)).toEqual(await readEncryption(ann))
})

it('nobody reverts CAs that another operator has reissued', async () => {
  await apply('ann')
  await adopt('bob')
  await renewCAs(getOperatorState('ann').pki, 4000 * 86_400_000, Date.now())
  await apply('ann')

  await expect(apply('bob')).rejects.toMatchObject(refusal)

  // Also after bob has issued his own, because nobody could work any more.
  await renewCAs(getOperatorState('bob').pki, 4000 * 86_400_000, Date.now())
  await expect(apply('bob')).rejects.toMatchObject(refusal)

  await adopt('bob')
  expect([await apply('bob'), await apply('ann')]).toEqual([0, 0])
})

it('other operators are refused as soon as a change of keys begins', async () => {
  await apply('ann')
  await adopt('bob')
  await enterPhases('ann', 'etcd/ca', 'trust')
  await recordIntended({ cluster: buildSmallCluster(), fleet, state: getOperatorState('ann') })

  await expect(apply('bob')).rejects.toMatchObject(refusal)
})

it('nobody reverts credentials for an external etcd that another operator has replaced', async () => {
  const [caFile, certFile, keyFile] = ['ca', 'cert', 'key'].map((name) => join(root, name)) as [
    string,
    string,
    string,
  ]

  for (const path of [caFile, certFile, keyFile]) writeFileSync(path, 'first\n')
  const base = buildSmallCluster({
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
  await expect(apply('bob')).rejects.toMatchObject(refusal)
})

it('records of an earlier version of quorate, without the keys, do not count as a change', async () => {
  await apply('ann')
  await adopt('bob')

  const downgradeRecord = async (operator: Operator): Promise<void> => {
    const { authorities: _, ...record } =
      (await readApplied(getOperatorState(operator))) ?? ({} as never)
    await writeApplied(getOperatorState(operator), record)
  }

  await downgradeRecord('ann')
  await downgradeRecord('bob')
  expect([await apply('ann'), await apply('bob'), await apply('ann')]).toEqual([0, 0, 0])
  expect(await readApplied(getOperatorState('bob'))).toMatchObject({ generation: 1 })

  // A rotation counts as a change, even if it is the first command of the new version.
  await downgradeRecord('ann')
  await enterPhases('ann', 'sa', 'trust')
  await apply('ann')
  await expect(apply('bob')).rejects.toMatchObject(refusal)
})

it.each<RotationPhase>(['trust', 'forget'])(
  'an interrupted rotation ends if another operator began one and reached phase %s',
  async (lastPhase) => {
    await apply('ann')
    await enterPhases('ann', 'ca', 'trust')
    await apply('ann')
    expect(await adopt('bob')).toEqual([expect.stringContaining('quorate certs rotate-ca')])

    for (const phase of rotationPhases.slice(0, rotationPhases.indexOf(lastPhase) + 1)) {
      await enterPhases('bob', 'ca', phase)
      await apply('bob')
    }

    await adopt('ann')
    expect(await readUnfinishedRotation(getOperatorState('ann').pki)).toBeUndefined()
  },
)

it('an interrupted rotation continues after a change of another operator', async () => {
  await apply('ann')
  await enterPhases('ann', 'sa', 'trust', 'issue')
  await apply('ann')
  await adopt('bob')
  await apply('bob', { ...buildSmallCluster(), dns: { replicas: 3 } })

  expect(await adopt('ann')).toEqual([expect.stringContaining('--only service-accounts')])

  const { pki } = getOperatorState('ann')
  expect(
    await enterPhase(pki, (await readUnfinishedRotation(pki)) ?? {}, 'forget', Date.now()),
  ).toBe(true)
})
