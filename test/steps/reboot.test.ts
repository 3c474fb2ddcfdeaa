import { beforeEach, expect, it } from 'vitest'
import { isCordoned, type Node } from '../../src/client/kubernetes-node.js'
import { defaultCluster } from '../../src/config/init.js'
import { cordon } from '../../src/drain/cordon.js'
import { hasAwayTaint } from '../../src/drain/daemon-pods.js'
import { controlPlanes } from '../../src/model/cluster.js'
import { problemCodes } from '../../src/model/problem-codes.js'
import { expandStages } from '../../src/plan/expand.js'
import { rebootStages } from '../../src/plan/reboot-phases.js'
import { planRollout } from '../../src/plan/rollout.js'
import type { StepContext } from '../../src/steps/context.js'
import { buildRebootWork, listBootNeeds } from '../../src/steps/reboot.js'
import { buildTestPod } from '../../src/steps/smoke-test/manifest.js'
import { ModelCluster } from '../drain/support/model.js'
import { fakeFleet } from '../support/fake-machine.js'

const cluster = defaultCluster()
let model: ModelCluster
/** Boot id of each machine that responds. */
let bootIds: Map<string, string>
let reboots: string[]
/** Requests for a reboot that are lost with their connection. */
let lostRequests: number
/** Queries of the boot ID that a running machine does not answer in time. */
let lostQueries: number
let refusal: string | undefined
/** Whether a machine has the rules of kube-proxy. */
let hasRules: (name: string) => boolean

beforeEach(() => {
  model = new ModelCluster()
  for (const name of ['cp-1', 'w-1', 'w-2']) model.addNode(name)
  bootIds = new Map(cluster.machines.map((machine) => [machine.name, 'first']))
  reboots = []
  lostRequests = 0
  lostQueries = 0
  refusal = undefined
  hasRules = () => true
})

const fleet = fakeFleet(cluster.machines, (script, { name }) => {
  if (script.startsWith('cat ')) {
    if (lostQueries-- > 0) return { exit: 255 }
    return bootIds.has(name) ? { stdout: `${bootIds.get(name)}\n` } : { exit: 255 }
  }
  if (script.startsWith('nft ')) return { exit: hasRules(name) ? 0 : 1 }

  if (script.includes('systemctl reboot')) {
    if (lostRequests-- > 0) return { exit: 255 }
    if (refusal) return { exit: 75, stderr: refusal }
    reboots.push(name)
    bootIds.delete(name)
  }

  return {}
})

const powerOn = async (name: string): Promise<void> => {
  if (bootIds.has(name)) return

  bootIds.set(name, 'second')
  const node = model.nodes.get(name)
  if (node) {
    node.status = {
      conditions: [{ type: 'Ready', status: 'True' }],
      nodeInfo: { bootID: 'second' },
    }
  }
}

const context = (): StepContext =>
  ({
    ...model.access,
    cluster,
    fleet,
    emit: () => {},
    invalidateCache: () => {},
    inService: async () => false,
    etcd: [],
  }) as unknown as StepContext

/** Runs the step of a machine if it is necessary. */
const reboot = async (name: string, overrides: Partial<StepContext> = {}): Promise<string> => {
  const work = buildRebootWork({ before: { [name]: 'first' }, powerOn })
  const ctx = { ...context(), ...overrides }
  const status = await work.observe(ctx, name)
  if (status.state !== 'done') await work.run(ctx, name)

  return status.state === 'todo' ? status.reason : status.state
}

const node = (name: string) => model.nodes.get(name) as Node

it('evicts the pods of a machine, reboots it once, and uncordons it after its kubelet has reported', async () => {
  model.run('web', { replicas: 1, kind: 'ReplicaSet' }, ['w-1'])
  expect(await reboot('w-1')).toBe('not rebooted yet')

  const [web] = [...model.pods.values()]
  expect([
    reboots,
    web?.spec?.nodeName === 'w-1',
    isCordoned(node('w-1')),
    node('w-1').spec?.taints,
  ]).toEqual([['w-1'], false, false, []])
  expect(await reboot('w-1')).toBe('done')
})

it('fails, also in a second run, and keeps the node cordoned if its Services do not return', async () => {
  hasRules = (name) => bootIds.get(name) === 'first'

  for (let run = 0; run < 2; run++) {
    await expect(reboot('w-1')).rejects.toMatchObject({
      problem: { code: problemCodes['services-missing-after-reboot'], machine: 'w-1' },
    })
  }
  expect([reboots, isCordoned(node('w-1'))]).toEqual([['w-1'], true])
})

it('reboots no other machine while an application is down, also in a second run', async () => {
  model.run('web', { replicas: 1, kind: 'ReplicaSet', startS: 500 }, ['w-1'])
  const failure = { problem: { code: problemCodes['applications-not-ready'], machine: 'w-1' } }
  await expect(reboot('w-1')).rejects.toMatchObject(failure)

  const work = buildRebootWork({ before: { 'w-1': 'first', 'w-2': 'first' }, powerOn })
  await work.observe(context(), 'w-1')
  await expect(work.run(context(), 'w-2')).rejects.toMatchObject(failure)
  expect([reboots, isCordoned(node('w-1'))]).toEqual([['w-1'], false])

  expect(await reboot('w-1')).toBe('its applications were not ready again yet')
  expect(await reboot('w-1')).toBe('done')
})

it('fails if the pod of a DaemonSet does not return', async () => {
  model.run('ingress', { replicas: 2, kind: 'DaemonSet' }, ['w-1', 'w-2'])

  await expect(reboot('w-1')).rejects.toMatchObject({
    problem: { data: { reason: 'DaemonSet default/ingress has 0 of 1 pods ready' } },
  })
})

it('says until when it waits for the machine', async () => {
  const notes = []

  await reboot('w-1', { emit: (event) => notes.push(event.note) })

  expect(notes).toContainEqual(
    expect.stringMatching(/waiting for the machine to boot, until \d\d:\d\d UTC/),
  )
})

it('asks a node without rules again only after its reboot', async () => {
  const asked: string[] = []
  hasRules = (name) => {
    asked.push(name)
    return false
  }

  const work = buildRebootWork({ before: { 'w-1': 'first', 'w-2': 'first' }, powerOn })
  for (const name of ['w-1', 'w-2']) await work.run(context(), name)

  expect(asked).toEqual(['cp-1', 'cp-2', 'cp-3', 'w-1', 'w-2', 'w-1'])
})

it('does not wait for rules that no node has', async () => {
  hasRules = () => false

  await reboot('w-1')

  expect([reboots, isCordoned(node('w-1'))]).toEqual([['w-1'], false])
})

it('requests the reboot again if the request was lost', async () => {
  lostRequests = 2

  await reboot('w-1')

  expect([reboots, isCordoned(node('w-1'))]).toEqual([['w-1'], false])
})

it('drains and reboots a machine that does not respond at first', async () => {
  model.run('web', { replicas: 1, kind: 'ReplicaSet' }, ['w-1'])
  lostQueries = 4

  expect(await reboot('w-1')).toBe('does not respond')

  const [web] = [...model.pods.values()]
  expect([reboots, web.spec.nodeName === 'w-1', isCordoned(node('w-1'))]).toEqual([
    ['w-1'],
    false,
    false,
  ])
})

it('finishes an earlier machine first, even if the next one does not respond at first', async () => {
  model.run('web', { replicas: 1, kind: 'ReplicaSet', startS: 500 }, ['w-1'])
  const failure = { problem: { code: problemCodes['applications-not-ready'], machine: 'w-1' } }
  await expect(reboot('w-1')).rejects.toMatchObject(failure)

  const work = buildRebootWork({ before: { 'w-1': 'first', 'w-2': 'first' }, powerOn })
  await work.observe(context(), 'w-1')
  lostQueries = 1

  await expect(work.run(context(), 'w-2')).rejects.toMatchObject(failure)
  expect(reboots).toEqual(['w-1'])
})

it('is not refused for a test pod of a killed run, but for a pod of the same name', async () => {
  const { name, labels } = buildTestPod(cluster, 'w-1').metadata
  model.run(name, { replicas: 1 }, ['w-1'])
  const [pod] = [...model.pods.values()]

  pod.metadata.labels = { ...labels, 'app.kubernetes.io/managed-by': 'helm' }
  await expect(reboot('w-1')).rejects.toMatchObject({
    problem: { code: problemCodes['pods-without-controller'] },
  })

  pod.metadata.labels = labels
  await reboot('w-1')
  expect([reboots, isCordoned(node('w-1'))]).toEqual([['w-1'], false])
})

it('changes nothing on a machine that never responds', async () => {
  lostQueries = Number.POSITIVE_INFINITY

  await expect(reboot('w-1')).rejects.toMatchObject({
    problem: { code: problemCodes['machine-not-rebooted'], machine: 'w-1' },
  })
  expect([reboots, isCordoned(node('w-1'))]).toEqual([[], false])
})

it('waits longer for the only API server than a request does', async () => {
  let availableAtMs = 0
  const { api: getApi } = context()

  const api: StepContext['api'] = async (deadlineMs) => {
    if (bootIds.get('cp-1') === 'second') availableAtMs ||= model.nowMs + 40_000
    return model.nowMs < availableAtMs ? undefined : getApi(deadlineMs)
  }

  await reboot('cp-1', { api })
  expect([reboots, isCordoned(node('cp-1'))]).toEqual([['cp-1'], false])
})

it('continues after a kill without a second reboot', async () => {
  await cordon(context(), 'w-1', 'reboot')
  bootIds.delete('w-1')
  await powerOn('w-1')

  expect(await reboot('w-1')).toBe('accepts no pods yet')
  expect([reboots, isCordoned(node('w-1'))]).toEqual([[], false])
})

it('starts a stopped machine, and keeps a machine cordoned that another user cordoned', async () => {
  bootIds.delete('w-1')
  Object.assign(node('w-1').spec ?? {}, { unschedulable: true })

  expect(await reboot('w-1')).toBe('does not respond')
  expect([reboots, isCordoned(node('w-1'))]).toEqual([[], true])
})

it('changes nothing if the other machines cannot take over', async () => {
  model.run('db', { replicas: 3, kind: 'StatefulSet' }, ['w-1', 'w-2'])
  model.protect('db', 3)

  await expect(reboot('w-1')).rejects.toMatchObject({
    problem: { code: problemCodes['pod-budget-never-met'] },
  })
  expect([reboots, isCordoned(node('w-1')), hasAwayTaint(node('w-1'))]).toEqual([[], false, false])
})

it('refuses to stop a pod without a controller, and keeps it but not those of DaemonSets if that is accepted', async () => {
  model.run('alone', { replicas: 1 }, ['w-1'])
  model.run('ingress', { replicas: 1, kind: 'DaemonSet' }, ['w-1'])

  const status = await buildRebootWork({ before: { 'w-1': 'first' } }).observe(context(), 'w-1')
  expect(status.losses).toMatchObject([{ loses: 'pod', application: 'Pod default/alone-1' }])
  await expect(reboot('w-1')).rejects.toMatchObject({
    problem: { code: problemCodes['pods-without-controller'] },
  })
  expect(reboots).toEqual([])

  await reboot('w-1', { acceptLoss: true })
  expect([reboots, [...model.pods.keys()]]).toEqual([['w-1'], ['alone-1']])
})

it('leaves a pod with a local volume on its machine, whatever its budget says', async () => {
  model.localVolume('data', 'w-1')
  model.run(
    'db',
    {
      replicas: 1,
      kind: 'StatefulSet',
      spec: { volumes: [{ persistentVolumeClaim: { claimName: 'data' } }] },
    },
    ['w-1'],
  )

  model.protect('db', 1)
  await expect(reboot('w-1')).rejects.toMatchObject({
    problem: { code: 'Q4301', data: { application: 'StatefulSet default/db' } },
  })

  await reboot('w-1', { acceptLoss: true })
  expect([reboots, model.evictions, model.countReadyPods('db')]).toEqual([['w-1'], [], 1])
})

it('reports why systemd refuses the reboot, and uncordons the node', async () => {
  refusal = 'Operation inhibited by "apt"'

  await expect(reboot('w-1')).rejects.toMatchObject({
    problem: { code: 'Q4304', data: { reason: refusal } },
  })
  expect([isCordoned(node('w-1')), hasAwayTaint(node('w-1'))]).toEqual([false, false])
})

it.each(['boot', 'kubelet', 'Services'])(
  'stops waiting for the %s on the signal',
  async (awaitedStage) => {
    const controller = new AbortController()
    hasRules = (name) => bootIds.get(name) === 'first'

    const start = {
      boot: async () => {},
      kubelet: async (name) => void bootIds.set(name, 'second'),
      Services: powerOn,
    }[awaitedStage]

    const { clock } = model.access
    const sleep = (ms) =>
      (reboots.length > 0 && controller.abort(new Error('interrupted'))) || clock.sleep(ms)

    const ctx = { ...context(), signal: controller.signal, clock: { ...clock, sleep } }
    await expect(
      buildRebootWork({ before: { 'w-1': 'first' }, powerOn: start }).run(ctx, 'w-1'),
    ).rejects.toThrow('interrupted')
    expect(model.nowMs).toBeLessThan(1000)
  },
)

it('reboots one worker first, then up to a third together', () => {
  const workers = Array.from({ length: 9 }, (_, i) => ({
    name: `x-${i}`,
    address: `10.99.1.${i}`,
    roles: ['worker' as const],
  }))

  const largeCluster = { ...cluster, machines: [...controlPlanes(cluster), ...workers] }
  const slots = expandStages(
    largeCluster,
    rebootStages(new Set(largeCluster.machines.map((machine) => machine.name))),
  )
  const { batches } = planRollout(largeCluster, slots, {
    interrupts: new Set(slots.map((slot) => slot.id)),
    impaired: [],
    leaders: [],
    replacesEndpoint: false,
    etcdRoleChanges: [],
  })

  expect(batches.map((batch) => batch.machines.length)).toEqual([1, 1, 1, 1, 3, 3, 2])
})

it('reboots machines with the API one at a time, the etcd leader and the holder of the virtual IP last', () => {
  const slots = expandStages(
    cluster,
    rebootStages(new Set(cluster.machines.map((machine) => machine.name))),
  )
  const interrupts = new Set(
    slots.filter((slot) => slot.phase === 'reboot/machine').map((slot) => slot.id),
  )

  const { batches } = planRollout(cluster, slots, {
    interrupts,
    impaired: [],
    leaders: ['lb-1', 'cp-2'],
    replacesEndpoint: false,
    etcdRoleChanges: [],
  })

  expect(batches.map((batch) => batch.machines.join())).toEqual([
    'lb-2',
    'cp-1',
    'cp-3',
    'lb-1',
    'cp-2',
    'w-1',
    'w-2',
  ])
  expect(
    batches.every(
      (batch) => batch.gate.includes('nodes/ready') && batch.gate.includes('virtual-ip/one-holder'),
    ),
  ).toBe(true)
})

it.each([
  ['w-2', ['w-1', 'w-2'], 'todo'],
  ['w-2', ['w-2'], 'blocked'],
  ['w-1', ['w-1', 'w-2'], 'blocked'],
])('with a replica stuck on the other worker, %s of %j is %s', async (name, targets, state) => {
  const conditions = [{ type: 'Ready', status: 'False', lastTransitionTime: '2020-01-01' }]
  model.run('web', { replicas: 2, kind: 'ReplicaSet', unreadyStatus: { conditions } }, [
    'w-1',
    'w-2',
  ])
  model.protect('web', 1)
  model.pods.get(name === 'w-1' ? 'web-2' : 'web-1').readyAtMs = Number.POSITIVE_INFINITY
  for (const { status } of model.nodes.values()) status.nodeInfo = { bootID: 'first' }

  const before = Object.fromEntries(targets.map((target) => [target, 'first']))

  expect(await buildRebootWork({ before }).observe(context(), name)).toMatchObject({ state })
})

it.each([
  ['w-1', ['nodes/ready']],
  ['cp-1', ['nodes/ready', 'control-plane/ready']],
])('%s needs the components of %j after its boot', (name, checkIds) => {
  expect(listBootNeeds(context(), name).map(({ checkId }) => checkId)).toEqual(checkIds)
})
