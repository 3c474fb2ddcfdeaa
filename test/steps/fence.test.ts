import { beforeEach, expect, it } from 'vitest'
import { defaultCluster } from '../../src/config/init.js'
import { isFenced } from '../../src/drain/fence.js'
import { problemError } from '../../src/model/problem.js'
import { uncordonAfterUpgrade } from '../../src/steps/drain.js'
import { fence, unfence } from '../../src/steps/fence.js'
import { ModelCluster } from '../drain/support/model.js'

let model: ModelCluster
/** What w-1 prints for a command. Undefined while it is unreachable. */
let output: (() => string) | undefined
let ctx: Parameters<typeof fence>[0]
const isWorkerFenced = () => isFenced(model.nodes.get('w-1'))

beforeEach(() => {
  model = new ModelCluster()
  for (const name of ['w-1', 'w-2']) model.addNode(name)
  model.run('db', { replicas: 1, kind: 'StatefulSet' }, ['w-1'])
  model.silence('w-1')
  output = undefined

  const run = async () => {
    if (output === undefined) throw problemError('command-timed-out', { timeoutMs: 5000 })
    return { stdout: output() }
  }

  const { access } = model

  // Kubernetes collects the pods of a node with the taint.
  const sleep = async (ms) => {
    await access.clock.sleep(ms)
    if (isWorkerFenced()) model.pods.clear()
  }

  ctx = {
    ...access,
    clock: { ...access.clock, sleep },
    cluster: defaultCluster(),
    fleet: { machine: () => ({ exec: run, sh: run }) },
    facts: async () => ({ files: {} }),
    inService: async () => true,
    emit: () => {},
    invalidateCache: () => {},
  }
})

it('releases the pods of a host that does not respond', async () => {
  expect(await fence(ctx, 'w-1')).toEqual({ pods: ['default/db-1'], volumes: [], waiting: [] })
  expect(isWorkerFenced()).toBe(true)
})

it('names a pod that the scheduler can place on the dead machine again', async () => {
  for (const pod of model.pods.values()) pod.spec.tolerations = [{ operator: 'Exists' }]

  expect(await fence(ctx, 'w-1')).toMatchObject({ returning: ['default/db-1'] })
})

it('refuses a host that responds', async () => {
  output = () => ''

  await expect(fence(ctx, 'w-1')).rejects.toMatchObject({ problem: { code: 'Q4310' } })
  expect(isWorkerFenced()).toBe(false)
})

it('powers a lab machine off before the taint', async () => {
  const taintAtPowerOff = []
  await fence(ctx, 'w-1', {
    isRunning: async () => true,
    powerOff: async () => void taintAtPowerOff.push(isWorkerFenced()),
  })

  expect([taintAtPowerOff, isWorkerFenced()]).toEqual([[false], true])
})

it('names a volume that stays attached', async () => {
  model.attachments.push({
    metadata: { name: 'a' },
    spec: { nodeName: 'w-1', source: { persistentVolumeName: 'pv-1' } },
  })

  await expect(fence(ctx, 'w-1')).rejects.toMatchObject({
    problem: { code: 'Q4311', data: { open: 'volume pv-1' } },
  })
})

it('unfences a machine only after the containers of its released pods have stopped', async () => {
  await fence(ctx, 'w-1')
  await expect(unfence(ctx, 'w-1')).rejects.toMatchObject({ problem: { code: 'Q4312' } })

  model.nodes.get('w-1').status = { conditions: [{ type: 'Ready', status: 'True' }] }
  output = () => 'db-1\n'
  await expect(unfence(ctx, 'w-1')).rejects.toMatchObject({
    problem: { data: { reason: expect.stringContaining('db-1') } },
  })
  expect([isWorkerFenced(), (await uncordonAfterUpgrade.observe(ctx, 'w-1')).state]).toEqual([
    true,
    'todo',
  ])

  output = () => ''
  await uncordonAfterUpgrade.run(ctx, 'w-1')
  expect(isWorkerFenced()).toBe(false)
})
