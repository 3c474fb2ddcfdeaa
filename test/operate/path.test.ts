import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeEach, describe, expect, it } from 'vitest'
import { appliedName, casDir } from '../../src/backup/manifest.js'
import { commands } from '../../src/cli/table.js'
import { renderInitialClusterFile } from '../../src/config/init.js'
import { loadCluster } from '../../src/config/load.js'
import type { Cluster } from '../../src/model/cluster.js'
import { listPlanRounds } from '../../src/model/plan.js'
import { problem } from '../../src/model/problem.js'
import { createTarget } from '../../src/operate/access/cluster-target.js'
import type { Command } from '../../src/operate/change/command.js'
import { previewChange, runChange } from '../../src/operate/change/path.js'
import type { OpenBackup } from '../../src/operate/commands/open-backup.js'
import * as verbs from '../../src/operate/index.js'
import type { ApplyOptions } from '../../src/operate/options.js'
import { writeApplied } from '../../src/operate/state/applied.js'
import { getStateDir } from '../../src/operate/state/state.js'
import { exportCAs } from '../../src/pki/cas.js'
import { namesOf, planWith } from './baseline.js'
import {
  changeOptions,
  dryRunOf,
  fakeHosts,
  ownedBy,
  recordServing,
  thrownBy,
} from './fake-hosts.js'
import { changeOf, newStateForEachTest, root } from './state-root.js'

newStateForEachTest()

const old = 'v1.36.3'
const newText = renderInitialClusterFile({
  name: 'prod',
  controlPlanes: 3,
  workers: 2,
  balancers: 2,
  zones: 3,
})
const text = newText.replace(/kubernetesVersion: \S+/, `kubernetesVersion: ${old}`)
const cluster = loadCluster(text, 'prod.yaml').cluster as Cluster
const foreign = `CA ${'a'.repeat(64)}\nname other\n`
let file = ''

beforeEach(() => {
  file = join(root, 'prod.yaml')
  writeFileSync(file, text)
})

const copy = { machine: 'cp-1', revision: 10, hash: 'a', compactRevision: 1, objects: 5 }

const remains = {
  cluster: 'prod',
  members: 3,
  copies: [copy],
  damaged: [],
  unexamined: [],
  empty: ['cp-2', 'cp-3'],
  silent: [],
}

const cas = async (): Promise<Record<string, string>> =>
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
    contents: { texts: { ...(await cas()), [appliedName]: JSON.stringify(changeOf(cluster)) } },
    discard: async () => {},
  }) as unknown as OpenBackup

type Call = (options: ApplyOptions) => Promise<unknown>

/** The commands that change a cluster on hosts, each with all functions by which it does. */
const onThePath: Record<string, Call[]> = {
  apply: [(options) => verbs.apply(file, options)],
  upgrade: [
    (options) => verbs.upgrade(file, options),
    (options) => verbs.update(file, 'coredns', options),
  ],
  'machine add': [
    async (options) =>
      verbs.applyMachineChange(
        await verbs.prepareAdd(file, { machines: [{ name: 'w-9', address: '10.99.0.99' }] }),
        options,
      ),
  ],
  'machine remove': [
    async (options) => verbs.applyMachineChange(await verbs.prepareRemove(file, ['w-2']), options),
  ],
  'machine replace': [
    async (options) => verbs.applyMachineChange(await verbs.prepareReplace(file, 'cp-2'), options),
    async (options) =>
      verbs.applyMachineChange(await verbs.prepareMove(file, 'w-1', '10.99.0.99'), options),
  ],
  'machine drain': [(options) => verbs.drainMachine(file, 'w-1', options)],
  'machine uncordon': [(options) => verbs.uncordonMachine(file, 'w-1', options)],
  'machine fence': [(options) => verbs.fenceMachine(file, 'w-1', 'prod', options)],
  'machine reboot': [
    (options) => verbs.rebootMachines(file, { machines: ['w-1'], force: true }, options),
  ],
  'etcd alarms': [(options) => verbs.etcdDisarm(file, options)],
  'etcd move-leader': [(options) => verbs.etcdMoveLeader(file, 'cp-1', options)],
  'etcd defrag': [(options) => verbs.etcdDefrag(file, options)],
  'certs renew': [(options) => verbs.renewCertificates(file, options)],
  'certs rotate-ca': [(options) => verbs.rotateCAs(file, undefined, 'prod', options)],
  'secrets rotate-key': [(options) => verbs.rotateKey(file, options)],
  restore: [async (options) => verbs.restore(await backup(), 'prod', options)],
  recover: [
    (options) => verbs.validateRemains(file, options),
    (options) => verbs.recover(file, remains, 'prod', options),
  ],
  'set-aside prune': [
    (options) =>
      verbs.pruneSetAside(
        file,
        [{ machine: 'w-1', path: '/var/lib/quorate/set-aside/a' }],
        'prod',
        options,
      ),
  ],
  drill: [(options) => verbs.drill(file, { ...options, confirm: 'prod', select: {}, force: true })],
  'image load': [(options) => verbs.loadImages(file, [join(root, 'web.tar')], options)],
  'image remove': [(options) => verbs.removeImages(file, ['example.com/web:1.0'], options)],
}

/**
 * Also on the path, but hosts of another cluster do not refuse them in the same way. Each has its
 * test below.
 */
const withOwnRule = ['up', 'leave']

const exceptions = {
  down: 'removes a lab from this computer, even if its file and its records are lost',
  heal: 'reverts faults, which must work while the cluster is at its worst',
  adopt: 'fetches the keys and records by which the path identifies machines',
}

const changeNoCluster = [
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
  // These run the user's own programs.
  ...['ssh', 'kubectl', 'elect', 'elect-status', 'exporter', 'dashboard'],
]

it('every command is on the path, changes no cluster, or is an exception with a reason', () => {
  const classified = [
    ...Object.keys(onThePath),
    ...withOwnRule,
    ...Object.keys(exceptions),
    ...changeNoCluster,
  ]

  expect(classified.sort()).toEqual(commands.map(({ path }) => path).sort())
})

describe('hosts of another cluster', () => {
  const calls = Object.entries(onThePath).flatMap(([command, all]) =>
    all.map((call) => ({ command, call })),
  )

  it.each(calls)(
    'get only the lock and the question of identity from $command',
    async ({ call }) => {
      await recordServing(cluster)
      const hosts = fakeHosts(ownedBy(foreign))
      const problems = await thrownBy(
        call({ ...changeOptions(), overwrite: true, acceptLoss: true }),
      )

      expect(namesOf(problems)).toContain('machine-of-another-cluster cp-1')
      expect(hosts.others()).toEqual([])
      expect(hosts.sent.join()).toContain('operator-lock.sh')
      expect(readFileSync(file, 'utf8')).toBe(text)
    },
  )

  it('are not changed by leave, which keeps the keys', async () => {
    await recordServing(cluster)
    const hosts = fakeHosts(ownedBy(foreign))
    const problems = await thrownBy(verbs.leave(file, { ...changeOptions(), confirm: 'prod' }))
    expect(namesOf(problems)).toEqual(
      expect.arrayContaining(
        cluster.machines.map(({ name }) => `machine-of-another-cluster ${name}`),
      ),
    )
    // It asks the API for hosted control planes, and the machines for faults that a drill has left.
    expect(
      hosts.others().filter((request) => !/^dial |^# guest\/faults\/undo\/find\.sh/.test(request)),
    ).toEqual([])
    expect(existsSync(getStateDir('prod', 'hosts').pki)).toBe(true)
  })
})

describe('a dry run', () => {
  const filesHere = (): [string, string][] =>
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
      expect.arrayContaining([...Object.keys(onThePath), ...withOwnRule, 'down', 'heal']),
    )
  })

  // A drill has its own list. A recovery first examines copies of the data, for which it takes the
  // lock.
  const calls = Object.entries({ ...onThePath, drill: [], recover: onThePath.recover.slice(1) })
    .flatMap(([command, all]) => all.map((call) => ({ command, call })))
    .concat(
      { command: 'leave', call: (options) => verbs.leave(file, options) },
      { command: 'heal', call: (options) => verbs.heal(file, options) },
    )

  it('of any command takes no lock, and writes nothing here or on the hosts', async () => {
    const hosts = fakeHosts(ownedBy(await recordServing(cluster)))
    const before = filesHere()

    // All at once, because they wait for an API that does not exist. Without it, some cannot tell
    // what they would do.
    const outcomes = calls.map(async ({ command, call }) => {
      const outcome = await dryRunOf(call({ ...changeOptions(), dryRun: true })).catch(
        (error) => error.problem ?? Promise.reject(error),
      )
      expect(outcome.steps?.length ?? outcome.code, command).toBeTruthy()
    })

    await Promise.all(outcomes)
    expect(
      hosts.sent.filter((request) => /^(write|upload) |operator-lock\.sh/.test(request)),
    ).toEqual([])
    expect(filesHere()).toEqual(before)
  })

  it('of certs rotate-ca shows its three rounds, and how the machines get other certificates', async () => {
    fakeHosts(ownedBy(await recordServing(cluster)))
    const plan = await dryRunOf(
      verbs.rotateCAs(file, undefined, undefined, { ...changeOptions(), dryRun: true }),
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
  await writeApplied(state, changeOf(loadCluster(newText, 'prod.yaml').cluster as Cluster))
  expect(namesOf(await thrownBy(verbs.up(file, changeOptions())))).toEqual([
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
])('recover does not touch etcd with %s', async (_, refusal, given, record) => {
  const hosts = fakeHosts(
    ownedBy(
      `${await recordServing(cluster)}applied ${JSON.stringify(changeOf(cluster, record))}\n`,
    ),
  )

  writeFileSync(file, given)
  for (const call of onThePath.recover ?? []) {
    expect(namesOf(await thrownBy(call(changeOptions())))).toEqual([refusal])
  }
  expect(hosts.others()).toEqual([])
})

describe('a preview', () => {
  const done: string[] = []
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
    run: async () => void done.push('changed'),
    getOutcome: () => ({ changed: 1, checks: [] }),
  }

  it.each([
    [{}, ['edit-in-the-way lb-1', 'pods-without-controller']],
    [{ overwrite: true }, ['pods-without-controller']],
    [{ overwrite: true, acceptLoss: true }, []],
  ])(
    'takes no lock, and lists the refusals that the change throws: %j',
    async (permissions, expected) => {
      done.length = 0
      const hosts = fakeHosts(ownedBy(await recordServing(cluster)))
      const options = { ...changeOptions(), ...permissions }
      const { refusals = [] } = await previewChange(
        command,
        createTarget(cluster, 'hosts'),
        options,
      )

      expect([namesOf(refusals), done]).toEqual([expected, []])
      expect(hosts.sent.join()).not.toContain('operator-lock.sh')
      expect(await thrownBy(runChange(command, createTarget(cluster, 'hosts'), options))).toEqual(
        refusals,
      )
      expect(done).toEqual(expected.length > 0 ? [] : ['changed'])
    },
  )
})

describe('no source file goes around the path', () => {
  const src = new URL('../../src/', import.meta.url)

  const filesWith = (pattern: RegExp): string[] =>
    readdirSync(src, { recursive: true, encoding: 'utf8' })
      .filter(
        (path) => path.endsWith('.ts') && pattern.test(readFileSync(new URL(path, src), 'utf8')),
      )
      .sort()

  it('to take the locks', () => {
    // drill.ts has heal. Images can be loaded for a cluster that does not exist yet.
    const commandFiles = ['adopt', 'down', 'drill', 'load-images', 'observe'].map(
      (name) => `operate/commands/${name}.ts`,
    )
    expect(filesWith(/\/locks\.js'/)).toEqual([
      'features/takeover/operate/take-over.ts',
      'operate/change/path.ts',
      ...commandFiles,
    ])
    expect(filesWith(/\bwithLocks\b/)).toEqual([
      'operate/change/locks.ts',
      'operate/change/path.ts',
    ])
  })

  it('to run steps', () => {
    expect(
      filesWith(/\brunTree\b/).filter((path) => !/^operate\/(commands|reconcile)\//.test(path)),
    ).toEqual(['operate/change/engine.ts'])
  })
})
