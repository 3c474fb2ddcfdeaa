import { beforeEach, describe, expect, it } from 'vitest'
import { isRollingOut } from '../../../src/drain/controllers.js'
import { cordon, uncordon } from '../../../src/drain/cordon.js'
import { watchWaitingEvictions } from '../../../src/drain/eviction-watch.js'
import { findDegradedApplications } from '../../../src/steps/applications/degraded.js'
import { recordApplications, requireApplications } from '../../../src/steps/applications/guard.js'
import { waitForApplications } from '../../../src/steps/applications/recovery.js'
import { movePods } from '../../../src/steps/move-pods.js'
import { previewDrain } from '../../../src/steps/preview-drain.js'
import { findApplicationRegressions } from '../../../src/steps/smoke-test/applications.js'
import { ModelCluster } from '../../drain/support/model.js'

let model: ModelCluster
let notes: string[]

beforeEach(() => {
  model = new ModelCluster()
  notes = []
  for (const name of ['w-1', 'w-2']) model.addNode(name)
})

const createContext = (acceptLoss = false) => ({
  ...model.access,
  acceptLoss,
  emit: ({ text }) => text && notes.push(text),
  fleet: { machine: () => ({ sh: async () => ({ stdout: 'docker.io/library/web:1\n' }) }) },
})

const drain = ({ acceptLoss = false, ...options } = {}) =>
  movePods(createContext(acceptLoss), 'w-1', 'step', { kind: 'drain', ...options })

const preview = () => previewDrain(createContext(), 'w-1', { kind: 'reboot' })

const failure = (code: string, reason: RegExp) => ({
  problem: { code, data: { reason: expect.stringMatching(reason) } },
})

const never = Number.POSITIVE_INFINITY

const unpullable = {
  phase: 'Pending',
  containerStatuses: [{ state: { waiting: { reason: 'ErrImagePull', message: 'not found' } } }],
}

const startingFor = (seconds: number) => {
  const startedAt = new Date(Date.now() - seconds * 1000).toISOString()
  return {
    conditions: [{ type: 'Ready', status: 'False', lastTransitionTime: startedAt }],
    containerStatuses: [{ state: { running: { startedAt } } }],
  }
}

const withStartupProbe = {
  containers: [{ image: 'web:1', startupProbe: { failureThreshold: 90 } }],
}

const runWeb = (fields = {}, nodes = ['w-1']) =>
  model.run('web', { replicas: nodes.length, kind: 'ReplicaSet', ...fields }, nodes)

const breakPods = (...names: string[]) => {
  for (const name of names) model.pods.get(name).readyAtMs = never
}

describe('after a drain', () => {
  it.each(['ReplicaSet', 'StatefulSet', 'Database'])(
    'a stuck pod of a %s fails each run',
    async (kind) => {
      runWeb({ kind, startS: never, unreadyStatus: unpullable })

      for (let run = 1; run <= 2; run++) {
        await expect(drain()).rejects.toMatchObject(failure('Q4432', /default\/web .*not found/))
        expect(model.nowMs).toBeLessThan(run * 30_000)
        expect(model.nodes.get('w-1').spec.unschedulable).toBeUndefined()
      }

      await drain({ acceptLoss: true })
      expect(notes.at(-1)).toMatch(/losses are accepted.*default\/web/)
      expect(model.nodes.get('w-1').metadata.annotations).toEqual({
        'quorate.dev/cordoned-for': 'drain',
      })
    },
  )

  it('Jobs and applications that were broken do not count', async () => {
    runWeb({ startS: never, unreadyStatus: unpullable })
    breakPods('web-1')
    model.run(
      'job',
      { replicas: 1, kind: 'Job', startS: never, spec: { restartPolicy: 'Never' } },
      ['w-1'],
    )

    expect((await drain()).evicted).toHaveLength(2)
  })

  it.each([
    ['its startupProbe allows', { spec: withStartupProbe, unreadyStatus: startingFor(0) }],
    ['it pulls or initializes', { unreadyStatus: { phase: 'Pending' } }],
  ])('a pod may take as long as %s', async (_, fields) => {
    runWeb({ startS: 800, ...fields })

    await drain()

    expect(model.countReadyPods('web')).toBe(1)
  })

  it('the next run continues to wait for a slower pod', async () => {
    runWeb({ startS: 300, unreadyStatus: startingFor(0) })

    await expect(drain()).rejects.toMatchObject(failure('Q4438', /running but not ready/))
    await drain()

    expect([model.countReadyPods('web'), model.evictions.length]).toEqual([1, 1])
  })

  it("the user's time limit applies", async () => {
    runWeb({ startS: 60, unreadyStatus: startingFor(0) })

    await expect(drain({ withinMs: 20_000 })).rejects.toMatchObject(failure('Q4438', /web/))
  })

  it.each([true, false])(
    'a pod on another node counts if it was preempted: %s',
    async (isPreempted) => {
      runWeb({}, ['w-2'])
      model.run('dns', { replicas: 1, kind: 'ReplicaSet', spec: { priority: 9 } }, ['w-1'])
      model.reject = () => {
        model.pods.delete('web-1')
        if (isPreempted) model.preemptions.push({ involvedObject: { uid: 'web-1' } })
      }

      const result = await drain().catch((error) => error)

      expect(result).toMatchObject(isPreempted ? failure('Q4432', /web.*preempted/) : { held: [] })
    },
  )
})

describe('with a baseline of an earlier release', () => {
  const applications = [{ name: 'ReplicaSet default/web', path: '/web', readyHere: 1, ready: 2 }]

  it('a replica without a node is tolerated only while its node stays away', async () => {
    const conditions = [{ type: 'PodScheduled', status: 'False', reason: 'Unschedulable' }]
    runWeb({ unreadyStatus: { phase: 'Pending', conditions } }, [undefined, 'w-2'])
    breakPods('web-1')

    const wait = (staysAway) =>
      waitForApplications(model.access, 'w-1', applications, { staysAway })

    expect(await wait(true)).toMatchObject({ outcome: 'ready', degraded: [{ ready: 1 }] })
    expect(await wait(false)).toMatchObject({ outcome: 'failed' })
  })

  it('a pod that stops passing its probe is a regression, but one that starts is not', async () => {
    runWeb({ unreadyStatus: startingFor(0) }, ['w-1', 'w-2'])
    breakPods('web-1')
    const find = () => findApplicationRegressions(createContext(), 'w-1', { applications })

    await expect(find()).rejects.toMatchObject(failure('Q4438', /web/))

    model.workloads.get('web').unreadyStatus.containerStatuses = startingFor(900).containerStatuses
    expect(await find()).toEqual([expect.stringContaining('has 1 of 2 pods ready')])
  })
})

describe('a budget with too few ready pods', () => {
  beforeEach(() => model.protect('web', 1))

  it('refuses the plan and the run, unless it lets unready pods go', async () => {
    runWeb({ unreadyStatus: startingFor(5) }, ['w-1', 'w-2'])
    breakPods('web-1', 'web-2')

    expect((await preview()).obstacles).toMatchObject([{ code: 'Q4428', data: { budget: 'web' } }])
    await expect(drain()).rejects.toMatchObject(failure('Q4428', /web-1.*web-2/))
    expect((await drain({ kind: 'reboot', acceptLoss: true })).left).toEqual(['default/web-1'])

    model.budgets[0].spec.unhealthyPodEvictionPolicy = 'AlwaysAllow'
    expect((await preview()).obstacles).toEqual([])
  })

  it('is met once the drain has replaced a pod that fails on this node', async () => {
    runWeb({ unreadyStatus: startingFor(900) }, ['w-1', 'w-1'])
    breakPods('web-2')

    expect((await preview()).obstacles).toEqual([])
  })

  it('does not refuse the plan of a run that continues to wait for the pod', async () => {
    runWeb({ unreadyStatus: startingFor(900) }, ['w-1', 'w-2'])
    breakPods('web-2')
    expect((await preview()).obstacles).toHaveLength(1)

    const applications = [{ name: 'ReplicaSet default/web', readyHere: 1, ready: 2 }]
    await expect(
      findApplicationRegressions(createContext(), 'w-2', { applications }),
    ).rejects.toMatchObject(failure('Q4438', /web-2/))
    expect((await preview()).obstacles).toEqual([])
  })

  it('is named and waited for while a pod starts', async () => {
    runWeb({ spec: withStartupProbe, unreadyStatus: startingFor(200) }, ['w-1', 'w-2'])
    model.pods.get('web-2').readyAtMs = 650_000

    expect((await preview()).notes.join()).toMatch(/waits for .*budget default\/web .*web-2/)
    expect((await drain()).evicted).toEqual(['default/web-1'])
  })
})

it.each(['Q4428', 'Q4421'])('a stuck replacement ends the drain with %s', async (code) => {
  runWeb({ startS: never, unreadyStatus: unpullable }, ['w-1', 'w-1'])
  if (code === 'Q4428') model.protect('web', 1)

  await expect(drain()).rejects.toMatchObject(failure(code, /web-3 on w-2 cannot pull/))
  expect(model.nowMs).toBeLessThan(30_000)
  expect(model.countReadyPods('web')).toBe(1)
})

it('an image that is absent and never pulled refuses the plan and the run', async () => {
  runWeb({ spec: { initContainers: [{ image: 'local:1', imagePullPolicy: 'Never' }] } })
  const refusal = failure('Q4421', /w-2 lacks the image local:1/)

  expect((await preview()).losses).toMatchObject([refusal])
  await expect(drain()).rejects.toMatchObject(refusal)
  expect((await drain({ kind: 'reboot', acceptLoss: true })).left).toEqual(['default/web-1'])
})

it('a ReplicaSet with a changed template needs its new image, also for a spare replica', async () => {
  const template = { spec: { containers: [{ image: 'web:2', imagePullPolicy: 'Never' }] } }
  runWeb({ spec: { containers: [{ image: 'web:1' }] }, controllerSpec: { template } }, [
    'w-1',
    'w-2',
  ])

  expect((await preview()).losses).toMatchObject([failure('Q4421', /w-2 lacks the image web:2/)])
})

it('a pod whose template names its node needs no image elsewhere', async () => {
  const spec = { nodeName: 'w-1', containers: [{ image: 'local:1', imagePullPolicy: 'Never' }] }
  runWeb({ spec, controllerSpec: { template: { spec } } })

  expect((await preview()).losses).toEqual([])
})

it('a preempted application is named even if it recovers', async () => {
  runWeb({}, ['w-2'])
  model.run('dns', { replicas: 1, kind: 'ReplicaSet', spec: { priority: 9 } }, ['w-1'])
  model.preemptions.push({ involvedObject: { uid: 'web-1' } })

  await drain()

  expect(notes.at(-1)).toMatch(/preempted .*default\/web$/)
})

it('a pull that cannot be tested has not passed', async () => {
  runWeb({ spec: { containers: [{ image: 'web:1', imagePullPolicy: 'Always' }] } })
  const refusal = failure('Q4421', /cannot be tested whether w-2 gets the image web:1/)

  // The model admits no pod.
  expect((await preview()).losses).toMatchObject([refusal])
  await expect(drain()).rejects.toMatchObject(refusal)
  expect(model.evictions).toEqual([])
})

it("the plan and the run name the emptyDirs of the user's pods", async () => {
  const spec = { volumes: [{ name: 'data', emptyDir: {} }] }
  const labels = { 'app.kubernetes.io/managed-by': 'quorate' }
  runWeb({ spec })
  model.run('own', { replicas: 1, kind: 'ReplicaSet', spec, labels }, ['w-1'])
  const note = 'deletes the emptyDir data of these pods: default/web-1 (data)'

  expect(await preview()).toMatchObject({ losses: [], obstacles: [], notes: [note] })
  await drain()
  expect(notes.filter((text) => text.includes('emptyDir'))).toEqual([note])
})

it.each([
  [{}, true],
  [{ paused: true }, false],
  [{ updateStrategy: { type: 'OnDelete' } }, false],
  [{ updateStrategy: { rollingUpdate: { partition: 2 } } }, false],
  [{ updateStrategy: { rollingUpdate: { partition: 1 } } }, true],
])('a workload with %j and one of three pods updated rolls out: %s', (spec, expected) => {
  const workload = { apiVersion: 'apps/v1', metadata: {}, spec: { replicas: 3, ...spec } }

  expect(isRollingOut({ ...workload, status: { updatedReplicas: 1 } })).toBe(expected)
})

it('a pod gets its time again when its node returns from maintenance', async () => {
  runWeb({ unreadyStatus: { ...startingFor(900), ...unpullable } }, ['w-1', 'w-2'])
  breakPods('web-2')
  const watch = watchWaitingEvictions(model.access, 'w-1')
  const { items } = await model.client.list('/api/v1/pods')
  const lookLater = () => {
    model.advance(60_000)
    return watch(items.slice(0, 1), new Set())
  }

  await cordon(model.access, 'w-2', 'reboot')
  await lookLater()
  await uncordon(model.access, 'w-2', 'reboot')

  expect(await lookLater()).toMatchObject({ blocked: [{ cause: 'last-replica' }], hopeless: [] })
  expect((await lookLater()).hopeless).toHaveLength(1)
})

it.each([
  ['quorate.dev/away', 1],
  ['dedicated', 0],
])('a node with the taint %s lacks %i DaemonSets', async (key, count) => {
  model.addNode('w-1', [{ key, effect: 'NoExecute' }])
  runWeb({ kind: 'DaemonSet', controllerSpec: { template: {} } }, ['w-2'])
  const baseline = [{ name: 'DaemonSet default/web', path: '/web', readyHere: 1, ready: 2 }]

  expect(await findDegradedApplications(model.client, 'w-1', baseline)).toHaveLength(count)
})

it('with accepted losses, a pending pod of a DaemonSet gets no extra time', async () => {
  runWeb({ kind: 'DaemonSet', unreadyStatus: { phase: 'Pending' } })
  const ctx = createContext(true)
  await recordApplications(ctx, 'w-1')
  model.pods.get('web-1').readyAtMs = 300_000

  await requireApplications(ctx, 'w-1')

  expect(notes).toEqual([expect.stringMatching(/losses are accepted.*default\/web/)])
})

it("a replica may lack a node that keeps the user's cordon", async () => {
  const conditions = [{ type: 'PodScheduled', status: 'False', reason: 'Unschedulable' }]
  runWeb({ unreadyStatus: { phase: 'Pending', conditions } }, [undefined, 'w-2'])
  breakPods('web-1')
  const applications = [{ name: 'ReplicaSet default/web', readyHere: 1, ready: 2 }]
  const find = () =>
    findApplicationRegressions(createContext(), 'w-1', { applications }, { mayStayCordoned: true })
  expect(await find()).toHaveLength(1)

  model.nodes.get('w-1').spec.unschedulable = true

  expect(await find()).toEqual([])
  expect(notes).toEqual([expect.stringContaining('until another node fits')])
})

describe('a pull that does not end', () => {
  const drainWhilePulling = (onPoll: () => unknown) => {
    runWeb({ spec: { containers: [{ image: 'web:2' }] } })
    const client = {
      ...model.client,
      raw: async (method, path) =>
        path.includes('/eviction')
          ? model.client.raw(method, path)
          : { status: 201, body: Buffer.from('{}') },
      find: async (path) => {
        if (!path.includes('pull-test')) return model.client.find(path)

        await onPoll()
        return { metadata: {}, spec: { nodeName: 'w-2' }, status: { containerStatuses: [] } }
      },
    }
    const ctx = { ...createContext(), api: async () => client }

    return movePods(ctx, 'w-1', 'step', { kind: 'reboot', withinMs: 20_000 })
  }

  it("is subject to the user's time limit", async () => {
    await expect(drainWhilePulling(() => {})).rejects.toMatchObject(
      failure('Q4421', /still pulling/),
    )
    expect(model.nowMs).toBeLessThan(30_000)
  })

  it('is dropped when its node enters maintenance', async () => {
    const { evicted } = await drainWhilePulling(() => {
      model.addNode('w-3')
      return cordon(model.access, 'w-2', 'reboot')
    })

    expect(evicted).toEqual(['default/web-1'])
  })
})
