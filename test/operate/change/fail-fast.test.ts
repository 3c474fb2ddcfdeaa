import { expect, it } from 'vitest'
import { isUnreachableError } from '../../../src/machine/ssh-errors.js'
import { problemError } from '../../../src/model/problem.js'
import { openConnections } from '../../../src/observe/connections.js'
import { hasPassedAllChecks, observeBaseline } from '../../../src/operate/change/baseline.js'
import { createChecksWork } from '../../../src/operate/change/check-steps.js'
import { createFailFastFleet } from '../../../src/operate/change/fail-fast.js'
import { SimulatedCluster } from '../../check/support/simulated-cluster.js'
import { demo } from '../../support/demo.js'
import { FakeMachine } from '../../support/fake-machine.js'
import { buildBaseline, failingCheck, passingCheck } from '../support/baseline.js'

const login = { address: '10.99.0.23', user: 'root', port: 22, said: 'no' }

const connectionErrors = new Map([
  ['cp-3', problemError('ssh-connection-failed', login)],
  ['cp-2', problemError('ssh-login-refused', login)],
])

it('queries every machine again, unless it was unreachable or powered off', async () => {
  const baseline = buildBaseline({ kind: 'apply' }, { connectionErrors, off: ['w-1'] })

  const query = (name, address = demo.machines.find((machine) => machine.name === name).address) =>
    createFailFastFleet({ machine: () => new FakeMachine(name, address) }, baseline)
      .machine(name)
      .sh('true')
      .then(() => 'queried', isUnreachableError)

  expect(await Promise.all([query('cp-1'), query('cp-2'), query('cp-3'), query('w-1')])).toEqual([
    'queried',
    'queried',
    true,
    true,
  ])
  // The running cluster has another host with this name.
  expect(await query('cp-3', '10.99.0.99')).toBe('queried')
})

it('the baseline sends no command to an unreachable machine, but sees that its etcd member serves', async ({
  onTestFinished,
}) => {
  const world = await SimulatedCluster.start(demo)
  const connections = openConnections({
    cluster: demo,
    fleet: world.fleet,
    adminTls: world.admin,
    etcdTls: world.admin,
  })

  onTestFinished(() => {
    connections.close()
    world.stop()
  })

  const unreachableMachine = new FakeMachine('cp-3', login.address)
  const fleet = {
    ...world.fleet,
    machine: (name) => (name === 'cp-3' ? unreachableMachine : world.fleet.machine(name)),
  }

  const session = {
    cluster: demo,
    fleet,
    connections,
    credentials: { api: world.admin, etcd: world.admin },
    ctx: {},
  }

  const observe = async () => {
    const { checks } = await observeBaseline(
      buildBaseline({ kind: 'maintenance' }, { connectionErrors }),
      async () => session,
    )

    return [
      checks.find(({ id }) => id === 'etcd/members').verdict,
      checks.find(({ verdict }) => verdict !== 'True').machines,
    ]
  }

  // The baseline has real deadlines, which a busy computer can miss.
  await expect.poll(observe, { timeout: 100_000 }).toEqual(['True', ['cp-3']])
  expect(unreachableMachine.scripts).toEqual([])
})

it('a plan reports the failures of the baseline without checking again', async () => {
  const baselineChecks = [passingCheck('endpoint/answers'), failingCheck('nodes/ready', 'cp-3')]
  const status = await createChecksWork(
    { connections: {} },
    { changed: () => false, onResults: () => {}, before: baselineChecks },
  ).observe()

  expect(status).toEqual({
    state: 'todo',
    reason: expect.stringContaining('1 of 2 checks fail: nodes/ready'),
  })
})

it('the baseline checks count as passed only if all passed, on the same cluster, with no machine absent', () => {
  const healthyBaseline = {
    ...buildBaseline({ kind: 'apply' }),
    files: [demo],
    absent: [],
    checks: [passingCheck('nodes/ready')],
  }

  expect(hasPassedAllChecks(healthyBaseline, structuredClone(demo))).toBe(true)
  expect(hasPassedAllChecks(healthyBaseline, { ...demo, machines: demo.machines.slice(1) })).toBe(
    false,
  )

  for (const overrides of [
    { checks: [] },
    { checks: [failingCheck('nodes/ready', 'w-1')] },
    { absent: ['w-1'] },
    { files: [demo, demo] },
  ]) {
    expect(
      hasPassedAllChecks({ ...healthyBaseline, ...overrides }, demo),
      JSON.stringify(Object.keys(overrides)),
    ).toBe(false)
  }
})
