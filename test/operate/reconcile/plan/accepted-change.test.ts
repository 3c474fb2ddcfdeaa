import { writeFileSync } from 'node:fs'
import { afterEach, beforeEach, describe, expect, it } from 'vitest'
import { defaultCluster } from '../../../../src/config/init.js'
import type { Cluster, MachineSpec } from '../../../../src/model/cluster.js'
import { ProblemError } from '../../../../src/model/problem.js'
import { problemCodes } from '../../../../src/model/problem-codes.js'
import { runPlanGuards } from '../../../../src/operate/change/guards.js'
import { createHostsProvider } from '../../../../src/operate/provider/hosts.js'
import type { PreviousCluster } from '../../../../src/operate/reconcile/machines/previous-machines.js'
import { buildCluster, planCluster } from '../../../../src/operate/reconcile/plan/build.js'
import { ModelCluster } from '../../../drain/support/model.js'
import { fakeFleet } from '../../../support/fake-machine.js'
import { buildBaseline } from '../../support/baseline.js'
import { fakeWorld, type World } from '../../support/fake-world.js'
import { buildChangeRecord } from '../../support/state-root.js'

const cluster = defaultCluster()
let world: World

beforeEach(() => {
  world = fakeWorld(cluster)
})

afterEach(() => world.remove())

/** The code of the first problem, or the text of another error. */
const describeError = (error: unknown): string => {
  const first = error instanceof AggregateError ? error.errors[0] : error
  return first instanceof ProblemError ? first.problem.code : String(first)
}

/**
 * Starts a change of a cluster that was created from the file `applied`. Returns why it stopped.
 */
const startChange = async (applied: Cluster): Promise<string> => {
  const session = await world.session()
  writeFileSync(session.state.cluster, JSON.stringify(buildChangeRecord(applied)))

  const onAccepted = async (): Promise<never> => {
    throw new Error('accepted')
  }

  return buildCluster(session, { provider: createHostsProvider(session.fleet) }, () => false, {
    onAccepted,
  }).then(() => 'done', describeError)
}

/**
 * The codes with which the guards refuse to remove the node w-9. The guards run before the command
 * saves the file.
 */
const listRemovalRefusals = async (api: ModelCluster): Promise<string[]> => {
  const session = await world.session()
  const machines: MachineSpec[] = [{ name: 'w-9', address: '10.99.0.39', roles: ['worker'] }]
  const previousCluster = { ...cluster, machines: [...cluster.machines, ...machines] }
  const fleet = fakeFleet(machines)
  const target = {
    fleet,
    provider: createHostsProvider(fleet),
  } as unknown as PreviousCluster['target']
  Object.assign(session.ctx, api.access, { inService: async () => true })
  writeFileSync(session.state.cluster, JSON.stringify(buildChangeRecord(previousCluster)))

  const plan = await planCluster(session, createHostsProvider(session.fleet), {
    previous: {
      machines,
      before: previousCluster,
      unfinished: [],
      target,
      responds: async () => true,
    },
  })

  // The fake machines have no etcd, which blocks other steps.
  const steps = plan.steps.filter(({ id }) => id.startsWith('leave/'))
  return runPlanGuards(
    buildBaseline({ kind: 'apply', leaving: ['w-9'] }, { cluster }, previousCluster),
    { ...plan, steps },
    {},
  ).map(({ code }) => code)
}

describe('an edited cluster file', () => {
  it('is saved before the first step', async () => {
    expect(await startChange(cluster)).toContain('accepted')
  })

  it('is not saved if the cluster refuses the change', async () => {
    const podSubnet = '10.77.0.0/16'
    expect(
      await startChange({ ...cluster, network: { ...cluster.network, podSubnet } }),
    ).not.toContain('accepted')
  })

  it('is not saved if the pods of a removed machine cannot move', async () => {
    const api = new ModelCluster()
    for (const name of ['w-1', 'w-9']) api.addNode(name)
    Object.assign(api.nodes.get('w-9')?.status ?? {}, {
      addresses: [{ type: 'InternalIP', address: '10.99.0.39' }],
    })

    expect(await listRemovalRefusals(api)).toEqual([])

    api.run('standalone', { replicas: 1 }, ['w-9'])
    expect(await listRemovalRefusals(api)).toContain(problemCodes['pods-without-controller'])
  })
})
