import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../src/config/init.js'
import { loadCluster } from '../../src/config/load.js'
import type { Cluster } from '../../src/model/cluster.js'
import { problem, problemError } from '../../src/model/problem.js'
import { isNoWorse } from '../../src/model/tolerated-failures.js'
import { findMaintenanceTarget } from '../../src/operate/access/find-target.js'
import type { Session } from '../../src/operate/access/session.js'
import { type Baseline, observeBaseline } from '../../src/operate/change/baseline.js'
import type { Intent } from '../../src/operate/change/command.js'
import { runIdentityGuards, runPlanGuards } from '../../src/operate/change/guards.js'
import { findToleratedFailures } from '../../src/operate/change/tolerated-failures.js'
import { demo, machine } from '../demo.js'
import { baselineOf, fails, holds, namesOf, planWith } from './baseline.js'
import { recordServing } from './fake-hosts.js'
import { changeOf, newStateForEachTest, root } from './state-root.js'

const apply: Intent = { kind: 'apply', file: 'demo.yaml', version: 'newer' }

const reboot = (...machines: string[]): Intent => ({
  kind: 'maintenance',
  machines,
  stops: machines,
  repairs: true,
})

const first = (baseline: Baseline): string[] => namesOf(runIdentityGuards(baseline))

const refused = (baseline: Baseline, plan = planWith(), permissions = {}): string[] =>
  namesOf(runPlanGuards(baseline, plan, permissions))

const silent = (...names: string[]) =>
  new Map(names.map((name) => [name, problemError('ssh-connection-failed', {}, { machine: name })]))

const moved = (addresses: Record<string, string>): Cluster => ({
  ...demo,
  machines: demo.machines.map((machine) => ({
    ...machine,
    address: addresses[machine.name] ?? machine.address,
  })),
})

describe('a dead worker', () => {
  const checks = [holds('endpoint/answers'), fails('nodes/ready', 'w-2')]

  const absentFor = async (
    intent: Intent,
    connectionErrors: Baseline['connectionErrors'],
  ): Promise<readonly string[]> =>
    (await observeBaseline(baselineOf(intent, { connectionErrors }), async () => ({}) as Session))
      .absent

  it('does not prevent the reboot of another machine, and no gate waits for it', () => {
    const baseline = baselineOf(reboot('lb-1'), { checks })
    expect([...first(baseline), ...refused(baseline)]).toEqual([])
    expect(findToleratedFailures(baseline)).toEqual({
      workers: ['w-2'],
      claims: { 'nodes/ready': ['w-2'] },
    })
  })

  it('excuses no failure of another machine, and no new one of the whole cluster', () => {
    const excused = findToleratedFailures(baselineOf(reboot('lb-1'), { checks }))
    const later = [
      fails('nodes/ready', 'w-2'),
      fails('nodes/ready', 'w-1'),
      fails('nodes/ready', 'w-1', 'w-2'),
      fails('endpoint/answers'),
    ]

    expect(later.map((result) => isNoWorse(excused, result))).toEqual([true, false, false, false])
  })

  it('is waited for if it is the machine that reboots', () => {
    expect(findToleratedFailures(baselineOf(reboot('w-2'), { checks }))).toEqual({
      workers: [],
      claims: {},
    })
  })

  it('prevents the reboot of the last one that serves', () => {
    expect(refused(baselineOf(reboot('w-1'), { checks }))).toEqual(['replacement-is-down w-1'])
  })

  it('is left out only if it is silent and the operator has not named it', async () => {
    expect(await absentFor(apply, silent('w-2', 'cp-1', 'lb-1'))).toEqual(['w-2'])
    expect(await absentFor(reboot('w-2'), silent('w-2'))).toEqual([])
    expect(await absentFor(apply, new Map([['w-2', problemError('ssh-login-refused')]]))).toEqual(
      [],
    )
  })
})

it('a gate accepts a failure only of the same check on the same machine as before', () => {
  const excused = { workers: [], claims: { 'balancer/running': ['lb-2'] } }
  const later = [
    holds('etcd/members'),
    fails('balancer/running', 'lb-2'),
    fails('balancer/running', 'lb-1'),
    fails('virtual-ip/standby', 'lb-2'),
  ]

  expect(later.map((result) => isNoWorse(excused, result))).toEqual([true, true, false, false])
})

it('an apply does not wait for load balancers to agree if one of them has an edit that it keeps', () => {
  const checks = [
    holds('endpoint/answers'),
    fails('balancer/same-config', 'lb-1'),
    fails('balancer/running', 'lb-2'),
  ]

  expect(findToleratedFailures(baselineOf(apply, { checks })).claims).toEqual({
    'balancer/same-config': ['lb-1'],
  })
})

describe('exchanged addresses', () => {
  newStateForEachTest()
  const cluster = moved({ 'w-1': '10.99.0.32', 'w-2': '10.99.0.31' })

  it('in the file are refused by the records', () => {
    const baseline = baselineOf(reboot('w-1'), { cluster }, demo)
    expect(first(baseline)).toEqual([
      'machine-at-other-address w-1',
      'machine-at-other-address w-2',
    ])
    expect(runIdentityGuards(baseline)[0]?.data).toEqual({
      address: '10.99.0.32',
      name: 'w-1',
      found: 'is w-2 in the cluster',
    })
    expect(first(baselineOf(apply, { cluster }, demo))).toEqual([
      'host-has-another-name w-1',
      'host-has-another-name w-2',
    ])
  })

  it.each([apply, reboot('w-1')])(
    "of the hosts are refused by the node's own name: $kind",
    (intent) => {
      const saying = (node: string): Baseline =>
        baselineOf(intent, { owners: new Map([['w-1', { caDigest: 'own', node }]]) })
      expect(first(saying('w-1'))).toEqual([])
      expect(first(saying('w-2'))).toEqual(['machine-at-other-address w-1'])
    },
  )

  it('are ignored in favor of the applied ones, unless the operator names such a machine', async () => {
    const text = renderInitialClusterFile({
      name: 'prod',
      controlPlanes: 3,
      workers: 2,
      balancers: 2,
      zones: 3,
    })
    await recordServing(loadCluster(text, 'prod.yaml').cluster as Cluster)

    const file = join(root, 'prod.yaml')
    writeFileSync(
      file,
      text.replace(/10\.99\.0\.3([12]),/g, (_, last) => `10.99.0.3${3 - Number(last)},`),
    )

    const addressFor = async (named: string): Promise<string | undefined> =>
      (await findMaintenanceTarget(file, () => {}, [named])).cluster.machines.find(
        ({ name }) => name === 'w-1',
      )?.address

    expect([await addressFor('lb-1'), await addressFor('w-1')]).toEqual([
      '10.99.0.31',
      '10.99.0.32',
    ])
  })
})

it('a new host must respond before the one that it replaces is touched', () => {
  const replacing = (connectionErrors: Baseline['connectionErrors']): Baseline =>
    baselineOf(
      { kind: 'apply', leaving: ['w-1'] },
      { cluster: moved({ 'w-1': '10.99.0.99' }), connectionErrors },
      demo,
    )

  expect(first(replacing(silent('w-1')))).toEqual(['ssh-connection-failed w-1'])
  expect(first(replacing(silent('w-2')))).toEqual([])
  expect(refused(replacing(silent()))).toEqual([])
})

describe('an old copy of the file', () => {
  const [old, next] = [demo, { ...demo, kubernetesVersion: 'v1.37.3' }]

  it('does not return to an older Kubernetes, and the refusal names the command that does', () => {
    const baseline = baselineOf(apply, { cluster: old }, next)
    expect(first(baseline)).toEqual(['version-in-file-differs'])
    expect(runIdentityGuards(baseline)[0]?.data).toMatchObject({
      from: 'v1.37.3',
      to: 'v1.36.3',
      flags: '--back --to v1.36.3',
    })
    expect(first(baselineOf({ kind: 'apply', version: 'any' }, { cluster: old }, next))).toEqual([])
    expect(first(baselineOf(apply, { cluster: next }, old))).toEqual([])
  })

  it('removes only the machines that the operator names', () => {
    const cluster = { ...demo, machines: demo.machines.filter(({ name }) => name !== 'w-2') }
    const refusedFor = (leaving: NonNullable<Intent['leaving']>): string[] =>
      refused(baselineOf({ kind: 'apply', leaving }, { cluster }, demo))

    expect([refusedFor([]), refusedFor(['w-1'])]).toEqual([
      ['machines-not-in-file'],
      ['machines-not-in-file'],
    ])
    expect([refusedFor(['w-2']), refusedFor('any')]).toEqual([[], []])
  })
})

it('a change is refused if the records of this computer are stale', () => {
  const knowing = (applied: Baseline['applied']): Baseline =>
    baselineOf(
      { kind: 'apply' },
      { owners: new Map([['cp-1', { caDigest: 'own', ...(applied ? { applied } : {}) }]]) },
    )

  expect(first(knowing(changeOf(demo)))).toEqual([])
  expect(first(knowing(changeOf(demo, { generation: 2, at: '2026-12-25T10:00:00Z' })))).toEqual([
    'cluster-changed-elsewhere',
  ])
})

describe.each([apply, reboot('w-1')])('the effects of a plan: $kind', (intent) => {
  const baseline = baselineOf(intent)

  it('an edit is overwritten only with --overwrite', () => {
    const edited = (kept: boolean) =>
      planWith({ machine: 'lb-1', edits: [{ of: '/etc/haproxy/haproxy.cfg', lines: [], kept }] })

    expect(refused(baseline, edited(false), { acceptLoss: true })).toEqual(['edit-in-the-way lb-1'])
    expect(refused(baseline, { ...planWith(), first: edited(false) })).toEqual([
      'edit-in-the-way lb-1',
    ])
    expect(refused(baseline, edited(false), { overwrite: true })).toEqual([])
    expect(refused(baseline, edited(true))).toEqual([])
  })

  it('an application loses something only with --accept-loss', () => {
    const losses = [
      {
        loses: 'pod' as const,
        application: 'Pod shop/db',
        problem: problem('pods-without-controller'),
      },
    ]

    const plan = planWith({ losses }, { losses })
    expect(refused(baseline, plan, { overwrite: true })).toEqual(['pods-without-controller'])
    expect(refused(baseline, plan, { acceptLoss: true })).toEqual([])
  })
})

it('a reboot that continues waits for the pods that it has ended itself, but not for one that failed before it', () => {
  const checks = [fails('workload/pods', 'w-1')]
  expect(
    findToleratedFailures(baselineOf(reboot('w-1'), { checks, drainedNodes: ['w-1'] })).claims,
  ).toEqual({})
  expect(
    findToleratedFailures(baselineOf(reboot('w-1'), { checks, drainedNodes: [] })).claims,
  ).toEqual({
    'workload/pods': ['w-1'],
  })
})

describe('the reboot of an etcd member while another one is down', () => {
  const added = [4, 5].map((n) => machine(`cp-${n}`, 20 + n, 'a', ['control-plane', 'etcd']))
  const five = { ...demo, machines: [...demo.machines, ...added] }

  it.each([{ checks: [fails('etcd/members', 'cp-2')] }, { connectionErrors: silent('cp-2') }])(
    'needs five members: %#',
    (down) => {
      expect(refused(baselineOf(reboot('cp-1'), down))).toEqual(['replacement-is-down cp-1'])
      expect(refused(baselineOf(reboot('cp-1'), { ...down, cluster: five }))).toEqual([])
    },
  )

  it('is refused with five members if two are down', () => {
    const checks = [fails('etcd/members', 'cp-2', 'cp-5')]
    expect(refused(baselineOf(reboot('cp-1'), { checks, cluster: five }))).toEqual([
      'replacement-is-down cp-1',
    ])
  })

  it('is allowed for the member that is down, and with --force', () => {
    const checks = [fails('etcd/members', 'cp-2')]
    expect(refused(baselineOf(reboot('cp-2'), { checks }))).toEqual([])
    expect(refused(baselineOf({ ...reboot('cp-1'), force: true }, { checks }))).toEqual([])
  })
})

describe('a blocked step', () => {
  const blocked = {
    machine: 'cp-2',
    state: 'blocked',
    problem: problem('etcd-quorum-missing', {}, { machine: 'cp-2' }),
  } as const

  const refusedWith = (intent: Intent, ...checks: Baseline['checks']): string[] =>
    refused(baselineOf(intent, { checks }), planWith(blocked))

  const serves = holds('endpoint/answers')

  it('prevents the whole change of a cluster that serves', () => {
    expect(refusedWith(apply, serves)).toEqual(['etcd-quorum-missing cp-2'])
    expect(refusedWith(apply, serves, fails('nodes/ready', 'w-1'))).toEqual([
      'etcd-quorum-missing cp-2',
    ])
    expect(refusedWith(reboot('w-1'), fails('endpoint/answers'))).toEqual([
      'etcd-quorum-missing cp-2',
    ])
  })

  it('prevents even a repair if the file drops a key that stored data needs', () => {
    const plan = planWith({
      ...blocked,
      problem: problem('encryption-change-unsafe', {}, { machine: 'cp-2' }),
    })

    for (const checks of [
      [fails('endpoint/answers')],
      [serves, fails('control-plane/ready', 'cp-2')],
    ]) {
      expect(refused(baselineOf(apply, { checks }), plan)).toEqual([
        'encryption-change-unsafe cp-2',
      ])
    }
  })

  it('does not prevent the repair of the cluster or of its machine', () => {
    expect(refusedWith(apply, fails('endpoint/answers'))).toEqual([])
    expect(refusedWith(apply, serves, fails('control-plane/ready', 'cp-2'))).toEqual([])
    expect(refused(baselineOf(apply), planWith({ ...blocked, unobserved: true }))).toEqual([])
  })
})
