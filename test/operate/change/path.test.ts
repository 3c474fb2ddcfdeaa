import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, it } from 'vitest'
import { appliedName, casDir } from '../../../src/backup/manifest.js'
import { commands } from '../../../src/cli/table.js'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { loadCluster } from '../../../src/config/load.js'
import type { Cluster } from '../../../src/model/cluster.js'
import { listPlanRounds } from '../../../src/model/plan.js'
import { problem } from '../../../src/model/problem.js'
import { createTarget } from '../../../src/operate/access/cluster-target.js'
import type { Command } from '../../../src/operate/change/command.js'
import { previewChange, runChange } from '../../../src/operate/change/path.js'
import type { OpenBackup } from '../../../src/operate/commands/open-backup.js'
import * as operations from '../../../src/operate/index.js'
import type { ApplyOptions } from '../../../src/operate/options.js'
import { writeApplied } from '../../../src/operate/state/applied.js'
import { getLockPath, getStateDir } from '../../../src/operate/state/state.js'
import { exportCAs } from '../../../src/pki/cas.js'
import { takeLock } from '../../../src/run/lock.js'
import { buildLockOwner } from '../../../src/run/lock-owner.js'
import { dryRunCases } from '../../support/lab/dry-run-cases.js'
import { listProblemNames, planWith } from '../support/baseline.js'
import {
  captureDryRunPlan,
  captureProblems,
  changeOptions,
  fakeHosts,
  ownedBy,
  recordServing,
} from '../support/fake-hosts.js'
import { buildChangeRecord, newStateForEachTest, root } from '../support/state-root.js'

newStateForEachTest()

const oldVersion = 'v1.36.3'
const newText = renderInitialClusterFile({
  name: 'prod',
  controlPlanes: 3,
  workers: 2,
  balancers: 2,
  zones: 3,
})
const text = newText.replace(/kubernetesVersion: \S+/, `kubernetesVersion: ${oldVersion}`)
const cluster = loadCluster(text, 'prod.yaml').cluster as Cluster
const foreignIdentity = `authority ${'a'.repeat(64)}\nname other\n`
let file = ''

beforeEach(() => {
  file = join(root, 'prod.yaml')
  writeFileSync(file, text)
})

const copy = { machine: 'cp-1', revision: 10, hash: 'a', compactRevision: 1, objects: 5 }

const survivingData = {
  cluster: 'prod',
  members: 3,
  copies: [copy],
  damaged: [],
  unexamined: [],
  empty: ['cp-2', 'cp-3'],
  silent: [],
}

const exportCaFiles = async (): Promise<Record<string, string>> =>
  Object.fromEntries(
    Object.entries(await exportCAs(getStateDir('prod', 'hosts').pki)).map(([name, pem]) => [
      casDir + name,
      pem,
    ]),
  )

const backup = async (): Promise<OpenBackup> =>
  ({
    target: createTarget(cluster, 'hosts'),
    manifest: { files: {}, etcd: { revision: 1 } },
    contents: {
      texts: {
        ...(await exportCaFiles()),
        [appliedName]: JSON.stringify(buildChangeRecord(cluster)),
      },
    },
    discard: async () => {},
  }) as unknown as OpenBackup

type Call = (options: ApplyOptions) => Promise<unknown>

/** The commands that change a cluster on hosts, each with all operations that implement it. */
const changeCommands: Record<string, Call[]> = {
  apply: [(options) => operations.apply(file, options)],
  upgrade: [
    (options) => operations.upgrade(file, options),
    (options) => operations.update(file, 'coredns', options),
  ],
  'machine add': [
    async (options) =>
      operations.applyMachineChange(
        await operations.prepareAdd(file, { machines: [{ name: 'w-9', address: '10.99.0.99' }] }),
        options,
      ),
  ],
  'machine remove': [
    async (options) =>
      operations.applyMachineChange(await operations.prepareRemove(file, ['w-2']), options),
  ],
  'machine replace': [
    async (options) =>
      operations.applyMachineChange(await operations.prepareReplace(file, 'cp-2'), options),
    async (options) =>
      operations.applyMachineChange(
        await operations.prepareMove(file, 'w-1', '10.99.0.99'),
        options,
      ),
  ],
  'machine drain': [(options) => operations.drainMachine(file, 'w-1', options)],
  'machine uncordon': [(options) => operations.uncordonMachine(file, 'w-1', options)],
  'machine fence': [(options) => operations.fenceMachine(file, 'w-1', 'prod', options)],
  'machine reboot': [
    (options) => operations.rebootMachines(file, { machines: ['w-1'], force: true }, options),
  ],
  'etcd alarms': [(options) => operations.etcdDisarm(file, options)],
  'etcd move-leader': [(options) => operations.etcdMoveLeader(file, 'cp-1', options)],
  'etcd defrag': [(options) => operations.etcdDefrag(file, options)],
  'certs renew': [(options) => operations.renewCertificates(file, options)],
  'certs rotate-ca': [(options) => operations.rotateCAs(file, undefined, 'prod', options)],
  'secrets rotate-key': [(options) => operations.rotateKey(file, options)],
  restore: [async (options) => operations.restore(await backup(), 'prod', options)],
  recover: [
    (options) => operations.inspectSurvivingEtcdData(file, options),
    (options) => operations.recover(file, survivingData, 'prod', options),
  ],
  'set-aside prune': [
    (options) =>
      operations.pruneSetAside(
        file,
        [{ machine: 'w-1', path: '/var/lib/quorate/set-aside/a' }],
        'prod',
        options,
      ),
  ],
  drill: [
    (options) => operations.drill(file, { ...options, confirm: 'prod', select: {}, force: true }),
  ],
  'image load': [(options) => operations.loadImages(file, [join(root, 'web.tar')], options)],
  'image remove': [(options) => operations.removeImages(file, ['example.com/web:1.0'], options)],
}

/**
 * These also use the change path, but hosts of another cluster do not refuse them in the same way.
 * Each has its test below.
 */
const specialCommands = ['up', 'leave']

const exceptions = {
  down: 'removes a lab from this computer, even if its file and its records are lost',
  heal: 'reverts faults, which must work while the cluster is at its worst',
  adopt: 'fetches the keys and records by which the path identifies machines',
}

const nonChangingCommands = [
  ...[
    'init',
    'config validate',
    'config defaults',
    'config schema',
    'config explain',
    'doctor',
    'explain',
    'completion',
    'version',
  ],
  ...[
    'bundle build',
    'bundle list',
    'bundle versions',
    'bundle verify',
    'bundle export',
    'bundle import',
    'bundle prune',
  ],
  ...['advise', 'report'],
  ...[
    'preflight',
    'plan',
    'status',
    'check',
    'machines',
    'machine list',
    'certs list',
    'set-aside list',
    'judge',
    'kubeconfig',
  ],
  ...[
    'etcd status',
    'etcd members',
    'etcd snapshot',
    'backup create',
    'backup list',
    'backup verify',
    'image list',
    'image prune',
  ],
  'metrics config',
  // These run the user's own commands.
  ...['ssh', 'kubectl', 'elect', 'elect-status', 'exporter', 'dashboard'],
]

it('every command uses the change path, changes no cluster, or is an exception with a reason', () => {
  const classified = [
    ...Object.keys(changeCommands),
    ...specialCommands,
    ...Object.keys(exceptions),
    ...nonChangingCommands,
  ]

  expect(classified.sort()).toEqual(commands.map(({ path }) => path).sort())
})

describe('hosts of another cluster', () => {
  const calls = Object.entries(changeCommands).flatMap(([command, commandCalls]) =>
    commandCalls.map((call) => ({ command, call })),
  )

  it.each(calls)('get only the lock and the owner query from $command', async ({ call }) => {
    await recordServing(cluster)
    const hosts = fakeHosts(ownedBy(foreignIdentity))

    const problems = await captureProblems(
      call({ ...changeOptions(), overwrite: true, acceptLoss: true }),
    )

    expect(listProblemNames(problems)).toContain('machine-of-another-cluster cp-1')
    expect(hosts.others()).toEqual([])
    expect(hosts.sent.join()).toContain('operator-lock.sh')
    expect(readFileSync(file, 'utf8')).toBe(text)
  })

  it('are not changed by leave, which keeps the keys', async () => {
    await recordServing(cluster)
    const hosts = fakeHosts(ownedBy(foreignIdentity))

    const problems = await captureProblems(
      operations.leave(file, { ...changeOptions(), confirm: 'prod' }),
    )

    expect(listProblemNames(problems)).toEqual(
      expect.arrayContaining(
        cluster.machines.map(({ name }) => `machine-of-another-cluster ${name}`),
      ),
    )
    // It queries the API for hosted control planes, and the machines for faults that a drill has
    // left.
    expect(
      hosts.others().filter((request) => !/^dial |^# guest\/faults\/undo\/find\.sh/.test(request)),
    ).toEqual([])
    expect(existsSync(getStateDir('prod', 'hosts').pki)).toBe(true)
  })
})

describe('a dry run', () => {
  const readLocalFiles = (): [string, string][] =>
    readdirSync(root, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map(({ parentPath, name }) => [
        join(parentPath, name),
        readFileSync(join(parentPath, name), 'utf8'),
      ])

  it('is a flag of every command that changes a cluster', () => {
    const withFlag = commands
      .filter(({ flags = [] }) => flags.some((flag) => flag.flags === '--dry-run'))
      .map(({ path }) => path)
    expect(withFlag).toEqual(
      expect.arrayContaining([...Object.keys(changeCommands), ...specialCommands, 'down', 'heal']),
    )
  })

  // A drill has its own list. A recovery first inspects copies of the data, for which it takes the
  // lock.
  const calls = Object.entries({
    ...changeCommands,
    drill: [],
    recover: changeCommands.recover.slice(1),
  })
    .flatMap(([command, commandCalls]) => commandCalls.map((call) => ({ command, call })))
    .concat(
      { command: 'leave', call: (options) => operations.leave(file, options) },
      { command: 'heal', call: (options) => operations.heal(file, options) },
    )

  it('of any command takes no lock, and writes nothing locally or on the hosts', async () => {
    const hosts = fakeHosts(ownedBy(await recordServing(cluster)))
    const filesBefore = readLocalFiles()

    // All at once, because they wait for an API that does not exist. Without it, some cannot tell
    // what they would do.
    const outcomes = calls.map(async ({ command, call }) => {
      const outcome = await captureDryRunPlan(call({ ...changeOptions(), dryRun: true })).catch(
        (error) => error.problem ?? Promise.reject(error),
      )
      expect(outcome.steps?.length ?? outcome.code, command).toBeTruthy()
    })

    await Promise.all(outcomes)
    expect(hosts.sent.filter((request) => /^(write|upload) /.test(request))).toEqual([])

    const lockScripts = hosts.sent.filter((request) => request.includes('operator-lock.sh'))
    expect(lockScripts.filter((script) => !/^action='?check/m.test(script))).toEqual([])
    expect(readLocalFiles()).toEqual(filesBefore)
  })

  const allCalls = Object.entries<Call[]>({
    ...changeCommands,
    upgrade: [
      (options) => (options.dryRun ? operations.planUpgrade : operations.upgrade)(file, options),
      (options) =>
        (options.dryRun ? operations.planUpdate : operations.update)(file, 'coredns', options),
    ],
    leave: [(options) => operations.leave(file, { ...options, confirm: 'prod' })],
  }).flatMap(([command, commandCalls]) => commandCalls.map((call) => ({ command, call })))

  const expectBothRefused = async (call: Call, name: string): Promise<void> => {
    for (const dryRun of [true, false]) {
      const problems = await captureProblems(call({ ...changeOptions(), dryRun }))
      expect(listProblemNames(problems)).toEqual([name])
    }
  }

  it.each(allCalls)('of $command is refused while either lock is held', async ({ call }) => {
    await recordServing(cluster)
    const owner = JSON.stringify(buildLockOwner('apply', new Date()))
    const hosts = fakeHosts((script) =>
      script.includes('operator-lock.sh') ? { exit: 73, stdout: owner } : undefined,
    )

    const lock = await takeLock(getLockPath('prod', 'hosts'), 'apply', () => new Date())
    await expectBothRefused(call, 'cluster-locked').finally(lock.release)
    expect(hosts.sent.join()).not.toContain('operator-lock.sh')

    await expectBothRefused(call, 'cluster-locked')
  })

  it('rejects a wrong confirmation', async () => {
    fakeHosts(ownedBy(await recordServing(cluster)))

    await expectBothRefused(
      (options) => operations.leave(file, { ...options, confirm: 'test' }),
      'name-not-confirmed',
    )
  })

  it('of recover reverts no faults and writes no journal', async () => {
    const hosts = fakeHosts(ownedBy(await recordServing(cluster)))
    const filesBefore = readLocalFiles()

    await captureProblems(
      operations.inspectSurvivingEtcdData(file, { ...changeOptions(), dryRun: true }),
    )

    expect(hosts.sent.join()).toContain('etcd/recover.sh')
    expect(hosts.sent.join()).not.toContain('faults/undo/find.sh')
    expect(readLocalFiles()).toEqual(filesBefore)
  })

  it('of restore keeps no secret file of the backup, and names none', async () => {
    fakeHosts(ownedBy(await recordServing(cluster)))
    const filesBefore = readLocalFiles()
    const openedBackup = await backup()
    const providers = [{ aescbc: { keys: [{ name: 'a', secret: 'YQ==' }] } }]
    openedBackup.contents.texts['flags/encryption-provider-config'] = JSON.stringify({
      resources: [{ resources: ['secrets'], providers }],
    })

    const { refusals } = await captureDryRunPlan(
      operations.restore(openedBackup, undefined, { ...changeOptions(), dryRun: true }),
    )

    expect(listProblemNames(refusals)).toContain('backup-needs-keys')
    expect(JSON.stringify(refusals)).not.toContain(root)
    expect(readLocalFiles()).toEqual(filesBefore)
  })

  it('of every command has cases on machines', () => {
    // These need hosts, and have their cases above.
    const onHosts = ['apply', 'leave']
    const paths = [...Object.keys(changeCommands), ...specialCommands, 'down', 'heal']

    for (const outcome of ['accepted', 'refused']) {
      const lines = Object.values(dryRunCases).flatMap((cases) =>
        outcome === 'accepted' ? cases.accepted : Object.keys(cases.refused),
      )
      const missing = paths.filter(
        (path) => !lines.some((line) => `${line} `.startsWith(`${path} `)),
      )
      expect(missing, outcome).toEqual(onHosts)
    }
  })

  it('of certs rotate-ca shows its three rounds, and how the machines get new certificates', async () => {
    fakeHosts(ownedBy(await recordServing(cluster)))
    const plan = await captureDryRunPlan(
      operations.rotateCAs(file, undefined, undefined, { ...changeOptions(), dryRun: true }),
    )

    expect(listPlanRounds(plan).map(({ aim }) => aim.split(':')[0])).toEqual([
      'phase 1 of 3',
      'phase 2 of 3',
      'phase 3 of 3',
    ])
    for (const { steps } of listPlanRounds(plan)) {
      expect(steps.find(({ id }) => id === 'machines/configure/w-1').state).toBe('todo')
    }
  })
})

it('up passes the guards before it creates anything', async () => {
  const state = getStateDir('prod', 'lab')
  mkdirSync(state.dir, { recursive: true })
  await writeApplied(state, buildChangeRecord(loadCluster(newText, 'prod.yaml').cluster as Cluster))

  expect(listProblemNames(await captureProblems(operations.up(file, changeOptions())))).toEqual([
    'version-in-file-differs',
  ])
  expect(existsSync(state.pki)).toBe(false)
})

it.each([
  [
    'stale records',
    'cluster-changed-elsewhere',
    text,
    { generation: 2, at: '2026-12-25T10:00:00Z' },
  ],
  ['a file with another version', 'version-in-file-differs', newText, {}],
  [
    'a file with another name for a host',
    'host-has-another-name w-9',
    text.replace('name: w-2', 'name: w-9'),
    {},
  ],
])('recover does not touch etcd with %s', async (_, refusal, fileText, record) => {
  const hosts = fakeHosts(
    ownedBy(
      `${await recordServing(cluster)}applied ${JSON.stringify(buildChangeRecord(cluster, record))}\n`,
    ),
  )

  writeFileSync(file, fileText)
  for (const call of changeCommands.recover ?? []) {
    expect(listProblemNames(await captureProblems(call(changeOptions())))).toEqual([refusal])
  }
  expect(hosts.others()).toEqual([])
})

describe('a preview', () => {
  const actions: string[] = []
  const command: Command<void, ApplyOptions> = {
    verb: 'machine reboot',
    intent: { kind: 'maintenance' },
    plan: async () =>
      planWith(
        { machine: 'lb-1', edits: [{ of: '/etc/haproxy/haproxy.cfg', lines: [], kept: false }] },
        {
          losses: [
            {
              loses: 'pod',
              application: 'Pod shop/db',
              problem: problem('pods-without-controller'),
            },
          ],
        },
      ),
    run: async () => void actions.push('changed'),
    getOutcome: () => ({ changed: 1, checks: [] }),
  }

  it.each([
    ['has refusals of its own', command.plan],
    ['cannot be made', () => Promise.reject(new Error('no plan'))],
  ])('begins with the refusal of the change if the plan %s', async (_, plan) => {
    fakeHosts(ownedBy(await recordServing(cluster)))
    const refusal = problem('etcd-quota-too-small')
    const invalidCommand = { ...command, plan, validate: async () => [refusal] }

    const { refusals } = await previewChange(
      invalidCommand,
      createTarget(cluster, 'hosts'),
      changeOptions(),
    )

    expect(refusals[0]).toEqual(refusal)
  })

  it.each([
    [{}, ['edit-in-the-way lb-1', 'pods-without-controller']],
    [{ overwrite: true }, ['pods-without-controller']],
    [{ overwrite: true, acceptLoss: true }, []],
  ])(
    'takes no lock, and lists the refusals that the change throws: %j',
    async (permissions, expected) => {
      actions.length = 0
      const hosts = fakeHosts(ownedBy(await recordServing(cluster)))
      const options = { ...changeOptions(), ...permissions }
      const { refusals = [] } = await previewChange(
        command,
        createTarget(cluster, 'hosts'),
        options,
      )

      expect([listProblemNames(refusals), actions]).toEqual([expected, []])
      expect(hosts.sent.join()).not.toContain('operator-lock.sh')
      expect(
        await captureProblems(runChange(command, createTarget(cluster, 'hosts'), options)),
      ).toEqual(refusals)
      expect(actions).toEqual(expected.length > 0 ? [] : ['changed'])
    },
  )
})

describe('no source file bypasses the change path', () => {
  const src = new URL('../../../src/', import.meta.url)

  const findFilesMatching = (pattern: RegExp): string[] =>
    readdirSync(src, { recursive: true, encoding: 'utf8' })
      .filter(
        (path) => path.endsWith('.ts') && pattern.test(readFileSync(new URL(path, src), 'utf8')),
      )
      .sort()

  it('to take the locks', () => {
    // Images can be loaded for a cluster that does not exist yet, and that of a kubeconfig has no
    // state directory.
    const commandFiles = [
      'adopt',
      'down',
      'drill-kubeconfig',
      'heal',
      'load-images',
      'observe',
    ].map((name) => `operate/commands/${name}.ts`)
    // src/lab has a locks.ts of its own.
    const importers = findFilesMatching(/\/locks\.js'/).filter((path) => !path.startsWith('lab/'))

    expect(
      findFilesMatching(/\/change\/locks\.js'/).filter((path) => path.startsWith('lab/')),
    ).toEqual([])
    expect(importers).toEqual([
      'features/takeover/operate/take-over.ts',
      'operate/access/kubeconfig-target.ts',
      'operate/change/path.ts',
      ...commandFiles,
    ])
    expect(findFilesMatching(/\bwithLocks\b/)).toEqual([
      'operate/change/locks.ts',
      'operate/change/path.ts',
    ])
  })

  it('to run steps', () => {
    expect(
      findFilesMatching(/\brunTree\b/).filter(
        (path) => !/^operate\/(commands|reconcile)\//.test(path),
      ),
    ).toEqual(['operate/change/engine.ts'])
  })
})
