import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeEach, describe, expect, it } from 'vitest'
import { problemCodes } from '../../../src/model/problem-codes.js'
import {
  checkRestore,
  recordRestore,
  withUnfinishedRestore as withRestore,
} from '../../../src/operate/backup/unfinished-restore.js'
import { runIdentityGuards } from '../../../src/operate/change/guards.js'
import { identifyMachines } from '../../../src/operate/change/identify.js'
import { previewChange } from '../../../src/operate/change/path.js'
import { buildNewEtcdClusterWork } from '../../../src/operate/commands/recover.js'
import { createHostsProvider } from '../../../src/operate/provider/hosts.js'
import { buildApplyProposal } from '../../../src/operate/reconcile/apply.js'
import type { BuildOptions } from '../../../src/operate/reconcile/plan/round.js'
import { requireSupportedChange } from '../../../src/operate/reconcile/validation/supported-changes.js'
import type { ChangeRecord } from '../../../src/operate/state/change-record.js'
import { getStateDir } from '../../../src/operate/state/state.js'
import { intendedPath } from '../../../src/render/identity.js'
import type { StepContext } from '../../../src/steps/context.js'
import {
  buildRestoreWork,
  type OnRestoreStage,
  type RestoredData,
} from '../../../src/steps/restore.js'
import { demo } from '../../support/demo.js'
import { fakeFleet } from '../../support/fake-machine.js'
import { listProblemNames } from '../support/baseline.js'
import { buildChangeRecord } from '../support/state-root.js'

const root = mkdtempSync(join(tmpdir(), 'quorate-unfinished-'))
afterAll(() => rmSync(root, { recursive: true, force: true }))
const state = getStateDir('demo', 'hosts', root)
const target = { cluster: demo, fleet: fakeFleet(demo.machines), state }
const snapshot = join(root, 'etcd.db')
const keysPath = '/etc/kubernetes/pki/encryption.yaml'

const data: RestoredData = {
  path: snapshot,
  sha256: '',
  id: 'now',
  raise: 7,
  files: [
    { path: keysPath, content: 'keys of the backup', replaces: true },
    { path: '/etc/audit.yaml', content: 'old', replaces: false },
  ],
}

type UploadOptions = { onProgress(bytes: number): void }
const reachedStages: string[] = []

const onStage: OnRestoreStage = async (stage) => {
  reachedStages.push(stage)
  await recordRestore(target, 'b.age', stage)
}

const withUnfinishedRestore = (
  restoreTarget: typeof target,
  intent: BuildOptions,
  isServing = false,
) => withRestore(restoreTarget, intent, async () => isServing)

const captureErrorCode = (work: Promise<unknown>): Promise<string | undefined> =>
  work.then(
    () => undefined,
    (error) => error.problem?.code ?? String(error),
  )

beforeEach(() => {
  writeFileSync(snapshot, 'data')
  reachedStages.length = 0
  rmSync(state.dir, { recursive: true, force: true })
  mkdirSync(state.dir, { recursive: true })
})

describe('an interrupted restore', () => {
  const machines = ['cp-1', 'cp-2', 'cp-3']

  const createContext = (respond?: Parameters<typeof fakeFleet>[1]) => {
    const fleet = fakeFleet(demo.machines, respond)
    return {
      fleet,
      ctx: {
        cluster: demo,
        fleet,
        invalidateCache: () => {},
        emit: () => {},
      } as unknown as StepContext,
    }
  }

  it('can be continued only by a restore while some machines have the previous data', async () => {
    const { ctx, fleet } = createContext((script, { name }) => {
      if (script.includes('etcd/restore.sh')) expect(reachedStages, name).toContain('stop')
      return {}
    })
    fleet.fakes
      .get('cp-1')
      ?.files.set(keysPath, { content: Buffer.from('later keys'), mode: 0o600 })
    fleet.fakes
      .get('cp-1')
      ?.files.set('/etc/audit.yaml', { content: Buffer.from('later'), mode: 0o600 })

    const work = buildRestoreWork(data, onStage)['restore/stop']
    await Promise.all(['cp-1', 'cp-2'].map((name) => work?.run(ctx, name)))
    // With several records, the hosts and this computer could keep different ones. Then the restore
    // could not run again.
    expect(reachedStages).toEqual(['stop'])

    const hosts = { cluster: demo, provider: createHostsProvider(fleet), fleet, state }
    const listRefusals = async (kind: 'apply' | 'maintenance' | 'restore') =>
      listProblemNames(runIdentityGuards(await identifyMachines(hosts, { kind })))

    expect([await listRefusals('apply'), await listRefusals('maintenance')]).toEqual([
      ['restore-unfinished'],
      ['restore-unfinished'],
    ])
    expect(await listRefusals('restore')).toEqual([])

    const options = { emit: () => {}, signal: new AbortController().signal }
    expect(await captureErrorCode(previewChange(buildApplyProposal({}), hosts, options))).toBe(
      problemCodes['restore-unfinished'],
    )

    await work?.run(ctx, 'cp-3')
    // All machines have the data of the backup. The cluster must begin with it, and its nodes must
    // still learn of it.
    const intent = await withUnfinishedRestore(target, { dataLost: ['x'] })
    expect([intent.replacesData, intent.dataLost, Object.keys(intent.restore?.work ?? {})]).toEqual(
      [true, ['x'], ['restore/alarms', 'restore/serve', 'restore/follow']],
    )

    await intent.restore?.work['restore/serve']?.run(ctx, '')
    // Users write again, so the data must not be replaced any more.
    expect([
      (await withUnfinishedRestore(target, {})).replacesData,
      existsSync(state.served),
    ]).toEqual([false, true])

    await onStage('done')
    expect(await withUnfinishedRestore(target, {})).toEqual({})

    const readOnAllMachines = async (path: string) =>
      Promise.all(machines.map((name) => fleet.machine(name).read(path)))

    expect(await readOnAllMachines(keysPath)).toEqual(machines.map(() => 'keys of the backup'))
    expect(await readOnAllMachines(`${keysPath}.before-restore-now`)).toEqual([
      'later keys',
      undefined,
      undefined,
    ])
    expect(await readOnAllMachines('/etc/audit.yaml')).toEqual(['later', 'old', 'old'])
  })

  it('is completed machine by machine if its members already serve, although it stopped before it recorded that', async () => {
    await recordRestore(target, 'b.age', 'begin')
    const intent = await withUnfinishedRestore(target, {}, true)
    expect([intent.replacesData, existsSync(state.served)]).toEqual([false, true])
    // The members may be down when the next command runs.
    expect((await withUnfinishedRestore(target, {})).replacesData).toBe(false)
  })

  it('is known to `check` and to other operators, who could begin a second cluster with apply', async () => {
    const readHostRecords = async (): Promise<(ChangeRecord | undefined)[]> =>
      Promise.all(
        machines.map(
          async (name) =>
            JSON.parse(
              (await target.fleet.machine(name).read(intendedPath)) ?? 'null',
            ) as ChangeRecord,
        ),
      )

    await recordRestore(target, 'b.age', 'stop')
    expect((await checkRestore(state)).map((result) => result.problem?.data.next)).toEqual([
      'restore b.age',
    ])

    const [firstRecord] = await readHostRecords()
    expect((await readHostRecords()).map((record) => record?.restore)).toEqual(
      machines.map(() => ({ backup: 'b.age', stage: 'stop' })),
    )

    // The generation shows an operator who has adopted the cluster meanwhile that it has changed
    // again.
    await recordRestore(target, 'b.age', 'begin')
    expect((await checkRestore(state)).map((result) => result.problem?.data.next)).toEqual([
      'apply',
    ])
    expect((await readHostRecords()).map((record) => record?.generation)).toEqual(
      machines.map(() => (firstRecord?.generation ?? 0) + 1),
    )

    await recordRestore(target, 'b.age', 'done')
    expect(await checkRestore(state)).toEqual([])
    expect((await readHostRecords()).map((record) => record?.restore)).toEqual(
      machines.map(() => undefined),
    )
  })

  it('does not allow changes that would leave its clients behind, when it already serves', async () => {
    await recordRestore(target, 'b.age', 'follow')
    writeFileSync(state.cluster, JSON.stringify(buildChangeRecord(demo)))

    const cluster = { ...demo, endpoint: { ...demo.endpoint, address: '10.99.0.99' } }
    const { restore } = await withUnfinishedRestore(target, {})
    await expect(requireSupportedChange({ cluster, state }, restore)).rejects.toMatchObject({
      errors: [{ problem: { code: 'Q4065' } }],
    })

    await requireSupportedChange(
      { cluster, state },
      { stages: [], work: buildRestoreWork(data, onStage) },
    )
  })

  it('does not continue after a recovery has begun, even if that was killed', async () => {
    await recordRestore(target, 'b.age', 'begin')
    const { ctx } = createContext((script) => {
      if (script.trim().endsWith('begin_again')) throw new Error('killed')
      return { stdout: '1\n' }
    })

    await expect(buildNewEtcdClusterWork(state).run({ ...ctx, etcd: [] }, 'cp-1')).rejects.toThrow(
      'killed',
    )
    expect([await withUnfinishedRestore(target, {}), existsSync(state.served)]).toEqual([{}, true])
  })

  it('reports how much of the backup each machine has', async () => {
    const { ctx, fleet } = createContext()
    const events: unknown[] = []
    Object.assign(fleet.fakes.get('cp-1') ?? {}, {
      upload: async (_from: string, _to: string, { onProgress }: UploadOptions) => onProgress(3),
    })
    await buildRestoreWork(data, onStage)['restore/upload']?.run(
      { ...ctx, emit: (body) => events.push(body) },
      'cp-1',
    )

    expect(events).toMatchObject([{ type: 'step.progress', done: 3, total: 'data'.length }])
  })

  it('is prevented if a disk is too small', async () => {
    const { ctx } = createContext((script) => ({
      stdout: script.includes('etcd/room.sh') ? '100 700\n' : '',
    }))

    expect(
      await captureErrorCode(
        buildRestoreWork(data, onStage)['restore/upload']?.run(ctx, 'cp-1') ?? Promise.resolve(),
      ),
    ).toBe(problemCodes['machine-disk-too-small'])
    expect(reachedStages).toEqual([])
  })
})
