import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { loadCluster } from '../../../src/config/load.js'
import type { Cluster } from '../../../src/model/cluster.js'
import { problem, problemError } from '../../../src/model/problem.js'
import { isNoWorse } from '../../../src/model/tolerated-failures.js'
import { findMaintenanceTarget } from '../../../src/operate/access/find-target.js'
import type { Session } from '../../../src/operate/access/session.js'
import { type Baseline, observeBaseline } from '../../../src/operate/change/baseline.js'
import type { Intent } from '../../../src/operate/change/command.js'
import { runIdentityGuards, runPlanGuards } from '../../../src/operate/change/guards.js'
import { findToleratedFailures } from '../../../src/operate/change/tolerated-failures.js'
import { demo, machine } from '../../support/demo.js'
import {
  buildBaseline,
  failingCheck,
  listProblemNames,
  passingCheck,
  planWith,
} from '../support/baseline.js'
import { recordServing } from '../support/fake-hosts.js'
import { buildChangeRecord, newStateForEachTest, root } from '../support/state-root.js'

const apply: Intent = { kind: 'apply', file: 'demo.yaml', version: 'newer' }

const reboot = (...machines: string[]): Intent => ({
  kind: 'maintenance',
  machines,
  stoppedMachines: machines,
  canRepair: true,
})

const listIdentityRefusals = (baseline: Baseline): string[] =>
  listProblemNames(runIdentityGuards(baseline))

const listPlanRefusals = (baseline: Baseline, plan = planWith(), permissions = {}): string[] =>
  listProblemNames(runPlanGuards(baseline, plan, permissions))

const unreachable = (...names: string[]) =>
  new Map(names.map((name) => [name, problemError('ssh-connection-failed', {}, { machine: name })]))

const withAddresses = (addresses: Record<string, string>): Cluster => ({
  ...demo,
  machines: demo.machines.map((machine) => ({
    ...machine,
    address: addresses[machine.name] ?? machine.address,
  })),
})

describe('a dead worker', () => {
  const checks = [passingCheck('endpoint/answers'), failingCheck('nodes/ready', 'w-2')]

  const listAbsentMachines = async (
    intent: Intent,
    connectionErrors: Baseline['connectionErrors'],
  ): Promise<readonly string[]> =>
    (
      await observeBaseline(
        buildBaseline(intent, { connectionErrors }),
        async () => ({}) as Session,
      )
    ).absent

  it('does not prevent the reboot of another machine, and no gate waits for it', () => {
    const baseline = buildBaseline(reboot('lb-1'), { checks })
    expect([...listIdentityRefusals(baseline), ...listPlanRefusals(baseline)]).toEqual([])
    expect(findToleratedFailures(baseline)).toEqual({
      workers: ['w-2'],
      failedChecks: { 'nodes/ready': ['w-2'] },
    })
  })

  it('does not make a gate tolerate a failure of another machine, or a new cluster-wide failure', () => {
    const tolerated = findToleratedFailures(buildBaseline(reboot('lb-1'), { checks }))
    const laterResults = [
      failingCheck('nodes/ready', 'w-2'),
      failingCheck('nodes/ready', 'w-1'),
      failingCheck('nodes/ready', 'w-1', 'w-2'),
      failingCheck('endpoint/answers'),
    ]

    expect(laterResults.map((result) => isNoWorse(tolerated, result))).toEqual([
      true,
      false,
      false,
      false,
    ])
  })

  it('is waited for if it is the machine that reboots', () => {
    expect(findToleratedFailures(buildBaseline(reboot('w-2'), { checks }))).toEqual({
      workers: [],
      failedChecks: {},
    })
  })

  it('prevents the reboot of the last one that serves', () => {
    expect(listPlanRefusals(buildBaseline(reboot('w-1'), { checks }))).toEqual([
      'replacement-is-down w-1',
    ])
  })

  it('is left out only if it is unreachable and the operator has not named it', async () => {
    expect(await listAbsentMachines(apply, unreachable('w-2', 'cp-1', 'lb-1'))).toEqual(['w-2'])
    expect(await listAbsentMachines(reboot('w-2'), unreachable('w-2'))).toEqual([])
    expect(
      await listAbsentMachines(apply, new Map([['w-2', problemError('ssh-login-refused')]])),
    ).toEqual([])
  })
})

it('a gate accepts a failure only of the same check on the same machine as before', () => {
  const tolerated = { workers: [], failedChecks: { 'balancer/running': ['lb-2'] } }
  const laterResults = [
    passingCheck('etcd/members'),
    failingCheck('balancer/running', 'lb-2'),
    failingCheck('balancer/running', 'lb-1'),
    failingCheck('virtual-ip/standby', 'lb-2'),
  ]

  expect(laterResults.map((result) => isNoWorse(tolerated, result))).toEqual([
    true,
    true,
    false,
    false,
  ])
})

it('an apply does not wait for load balancers to agree if one of them has an edit that it keeps', () => {
  const checks = [
    passingCheck('endpoint/answers'),
    failingCheck('balancer/same-config', 'lb-1'),
    failingCheck('balancer/running', 'lb-2'),
  ]

  expect(findToleratedFailures(buildBaseline(apply, { checks })).failedChecks).toEqual({
    'balancer/same-config': ['lb-1'],
  })
})

describe('exchanged addresses', () => {
  newStateForEachTest()
  const cluster = withAddresses({ 'w-1': '10.99.0.32', 'w-2': '10.99.0.31' })

  it('in the file are refused by the records', () => {
    const baseline = buildBaseline(reboot('w-1'), { cluster }, demo)
    expect(listIdentityRefusals(baseline)).toEqual([
      'machine-at-other-address w-1',
      'machine-at-other-address w-2',
    ])
    expect(runIdentityGuards(baseline)[0]?.data).toEqual({
      address: '10.99.0.32',
      name: 'w-1',
      found: 'is w-2 in the cluster',
    })
    expect(listIdentityRefusals(buildBaseline(apply, { cluster }, demo))).toEqual([
      'host-has-another-name w-1',
      'host-has-another-name w-2',
    ])
  })

  it.each([apply, reboot('w-1')])(
    "of the hosts are refused by the node's own name: $kind",
    (intent) => {
      const withNodeName = (node: string): Baseline =>
        buildBaseline(intent, { owners: new Map([['w-1', { caDigest: 'own', node }]]) })
      expect(listIdentityRefusals(withNodeName('w-1'))).toEqual([])
      expect(listIdentityRefusals(withNodeName('w-2'))).toEqual(['machine-at-other-address w-1'])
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
      text.replace(/10\.99\.0\.3([12]),/g, (_, lastDigit) => `10.99.0.3${3 - Number(lastDigit)},`),
    )

    const resolveWorkerAddress = async (selectedMachine: string): Promise<string | undefined> =>
      (await findMaintenanceTarget(file, () => {}, [selectedMachine])).cluster.machines.find(
        ({ name }) => name === 'w-1',
      )?.address

    expect([await resolveWorkerAddress('lb-1'), await resolveWorkerAddress('w-1')]).toEqual([
      '10.99.0.31',
      '10.99.0.32',
    ])
  })
})

it('a new host must respond before the one that it replaces is touched', () => {
  const buildReplacement = (connectionErrors: Baseline['connectionErrors']): Baseline =>
    buildBaseline(
      { kind: 'apply', leaving: ['w-1'] },
      { cluster: withAddresses({ 'w-1': '10.99.0.99' }), connectionErrors },
      demo,
    )

  expect(listIdentityRefusals(buildReplacement(unreachable('w-1')))).toEqual([
    'ssh-connection-failed w-1',
  ])
  expect(listIdentityRefusals(buildReplacement(unreachable('w-2')))).toEqual([])
  expect(listPlanRefusals(buildReplacement(unreachable()))).toEqual([])
})

describe('an old copy of the file', () => {
  const [old, next] = [demo, { ...demo, kubernetesVersion: 'v1.37.3' }]

  it('does not roll back to an older Kubernetes, and the refusal names the command that does', () => {
    const baseline = buildBaseline(apply, { cluster: old }, next)
    expect(listIdentityRefusals(baseline)).toEqual(['version-in-file-differs'])
    expect(runIdentityGuards(baseline)[0]?.data).toMatchObject({
      from: 'v1.37.3',
      to: 'v1.36.3',
      flags: '--back --to v1.36.3',
    })
    expect(
      listIdentityRefusals(
        buildBaseline({ kind: 'apply', version: 'any' }, { cluster: old }, next),
      ),
    ).toEqual([])
    expect(listIdentityRefusals(buildBaseline(apply, { cluster: next }, old))).toEqual([])
  })

  it('removes only the machines that the operator names', () => {
    const cluster = { ...demo, machines: demo.machines.filter(({ name }) => name !== 'w-2') }
    const listRemovalRefusals = (leaving: NonNullable<Intent['leaving']>): string[] =>
      listPlanRefusals(buildBaseline({ kind: 'apply', leaving }, { cluster }, demo))

    expect([listRemovalRefusals([]), listRemovalRefusals(['w-1'])]).toEqual([
      ['machines-not-in-file'],
      ['machines-not-in-file'],
    ])
    expect([listRemovalRefusals(['w-2']), listRemovalRefusals('any')]).toEqual([[], []])
  })
})

it('a change is refused if the records of this computer are stale', () => {
  const withHostRecord = (applied: Baseline['applied']): Baseline =>
    buildBaseline(
      { kind: 'apply' },
      { owners: new Map([['cp-1', { caDigest: 'own', ...(applied ? { applied } : {}) }]]) },
    )

  expect(listIdentityRefusals(withHostRecord(buildChangeRecord(demo)))).toEqual([])
  expect(
    listIdentityRefusals(
      withHostRecord(buildChangeRecord(demo, { generation: 2, at: '2026-12-25T10:00:00Z' })),
    ),
  ).toEqual(['cluster-changed-elsewhere'])
})

describe.each([apply, reboot('w-1')])('the effects of a plan: $kind', (intent) => {
  const baseline = buildBaseline(intent)

  it('an edit is overwritten only with --overwrite', () => {
    const planWithEdit = (kept: boolean) =>
      planWith({ machine: 'lb-1', edits: [{ of: '/etc/haproxy/haproxy.cfg', lines: [], kept }] })

    expect(listPlanRefusals(baseline, planWithEdit(false), { acceptLoss: true })).toEqual([
      'edit-in-the-way lb-1',
    ])
    expect(listPlanRefusals(baseline, { ...planWith(), first: planWithEdit(false) })).toEqual([
      'edit-in-the-way lb-1',
    ])
    expect(listPlanRefusals(baseline, planWithEdit(false), { overwrite: true })).toEqual([])
    expect(listPlanRefusals(baseline, planWithEdit(true))).toEqual([])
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
    expect(listPlanRefusals(baseline, plan, { overwrite: true })).toEqual([
      'pods-without-controller',
    ])
    expect(listPlanRefusals(baseline, plan, { acceptLoss: true })).toEqual([])
  })
})

it('a resumed reboot waits for the pods that it has evicted itself, but not for one that failed before it', () => {
  const checks = [failingCheck('workload/pods', 'w-1')]
  expect(
    findToleratedFailures(buildBaseline(reboot('w-1'), { checks, drainedNodes: ['w-1'] }))
      .failedChecks,
  ).toEqual({})
  expect(
    findToleratedFailures(buildBaseline(reboot('w-1'), { checks, drainedNodes: [] })).failedChecks,
  ).toEqual({
    'workload/pods': ['w-1'],
  })
})

describe('the reboot of an etcd member while another one is down', () => {
  const extraMembers = [4, 5].map((n) => machine(`cp-${n}`, 20 + n, 'a', ['control-plane', 'etcd']))
  const fiveMembers = { ...demo, machines: [...demo.machines, ...extraMembers] }

  it.each([
    { checks: [failingCheck('etcd/members', 'cp-2')] },
    { connectionErrors: unreachable('cp-2') },
  ])('needs five members: %#', (outage) => {
    expect(listPlanRefusals(buildBaseline(reboot('cp-1'), outage))).toEqual([
      'replacement-is-down cp-1',
    ])
    expect(
      listPlanRefusals(buildBaseline(reboot('cp-1'), { ...outage, cluster: fiveMembers })),
    ).toEqual([])
  })

  it('is refused with five members if two are down', () => {
    const checks = [failingCheck('etcd/members', 'cp-2', 'cp-5')]
    expect(
      listPlanRefusals(buildBaseline(reboot('cp-1'), { checks, cluster: fiveMembers })),
    ).toEqual(['replacement-is-down cp-1'])
  })

  it('is allowed for the member that is down, and with --force', () => {
    const checks = [failingCheck('etcd/members', 'cp-2')]
    expect(listPlanRefusals(buildBaseline(reboot('cp-2'), { checks }))).toEqual([])
    expect(listPlanRefusals(buildBaseline({ ...reboot('cp-1'), force: true }, { checks }))).toEqual(
      [],
    )
  })
})

describe('a blocked step', () => {
  const blockedStep = {
    machine: 'cp-2',
    state: 'blocked',
    problem: problem('etcd-quorum-missing', {}, { machine: 'cp-2' }),
  } as const

  const listRefusals = (intent: Intent, ...checks: Baseline['checks']): string[] =>
    listPlanRefusals(buildBaseline(intent, { checks }), planWith(blockedStep))

  const endpointUp = passingCheck('endpoint/answers')

  it('prevents the whole change of a cluster that serves', () => {
    expect(listRefusals(apply, endpointUp)).toEqual(['etcd-quorum-missing cp-2'])
    expect(listRefusals(apply, endpointUp, failingCheck('nodes/ready', 'w-1'))).toEqual([
      'etcd-quorum-missing cp-2',
    ])
    expect(listRefusals(reboot('w-1'), failingCheck('endpoint/answers'))).toEqual([
      'etcd-quorum-missing cp-2',
    ])
  })

  it('prevents even a repair if the file drops a key that stored data needs', () => {
    const plan = planWith({
      ...blockedStep,
      problem: problem('encryption-change-unsafe', {}, { machine: 'cp-2' }),
    })

    for (const checks of [
      [failingCheck('endpoint/answers')],
      [endpointUp, failingCheck('control-plane/ready', 'cp-2')],
    ]) {
      expect(listPlanRefusals(buildBaseline(apply, { checks }), plan)).toEqual([
        'encryption-change-unsafe cp-2',
      ])
    }
  })

  it('does not prevent the repair of the cluster or of its machine', () => {
    expect(listRefusals(apply, failingCheck('endpoint/answers'))).toEqual([])
    expect(listRefusals(apply, endpointUp, failingCheck('control-plane/ready', 'cp-2'))).toEqual([])
    expect(
      listPlanRefusals(buildBaseline(apply), planWith({ ...blockedStep, unobserved: true })),
    ).toEqual([])
  })
})
