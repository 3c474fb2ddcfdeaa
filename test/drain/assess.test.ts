import { describe, expect, it } from 'vitest'
import { renderDisruptions } from '../../src/cli/draw/differences.js'
import { createPalette } from '../../src/cli/style.js'
import { assessWorkloads } from '../../src/drain/assess.js'
import { listAbandonedHostPaths, listDisruptions } from '../../src/drain/disruptions.js'
import { application, buildState, inShop, onNode } from './support/applications.js'

const assess = (applications, objects = {}, intent = {}) => {
  const fullIntent = { kind: 'reboot', ...intent }
  const state = buildState([applications].flat(), objects)
  const assessment = assessWorkloads(state, 'w-1', fullIntent)
  const problems = [...assessment.obstacles, ...assessment.losses.map(({ problem }) => problem)]

  return {
    assessment,
    problems,
    codes: problems.map(({ code }) => code),
    kept: [...assessment.kept],
    evicted: assessment.podsToEvict.map(({ metadata }) => metadata.name),
    waits: assessment.delayed.map(({ cause }) => cause),
    disruptions: listDisruptions(assessment, fullIntent),
  }
}

const mounting = (volume: object, readOnly = false) => ({
  volumes: [{ name: 'data', ...volume }],
  containers: [{ volumeMounts: [{ name: 'data', readOnly }] }],
})
const claiming = (claimName: string, readOnly = false) =>
  mounting({ persistentVolumeClaim: { claimName } }, readOnly)

const requesting = (cpu: string, fields = {}) => ({
  containers: [{ resources: { requests: { cpu } } }],
  ...fields,
})

const budget = (rule: object, expectedPods: number, desiredHealthy: number) => ({
  budgets: [
    inShop(
      'guard',
      { selector: { matchLabels: { app: 'app' } }, ...rule },
      { expectedPods, desiredHealthy, currentHealthy: expectedPods },
    ),
  ],
})

const filling = (name: string, node: string, fields = {}) =>
  application('Deployment', [node], { name, pod: requesting('2', fields) })

describe('the single replica of a Deployment', () => {
  const single = (fields = {}) => application('Deployment', ['w-1'], fields)
  const strategy = (rollingUpdate) => ({ spec: { strategy: { rollingUpdate } } })
  const optOut = { annotations: { 'quorate.dev/drain': 'evict' } }
  const ownZone = { labelSelector: { matchLabels: { app: 'app' } }, topologyKey: 'zone' }
  const avoidsOwnZone = {
    affinity: { podAntiAffinity: { requiredDuringSchedulingIgnoredDuringExecution: [ownZone] } },
  }
  const oneSet = { 'count/replicasets.apps': '1' }
  const revision = { 'pod-template-hash': 'abc' }

  it.each([
    ['the default strategy', {}],
    ['a budget that one more pod satisfies', {}, budget({ minAvailable: 1 }, 1, 1)],
    ['an emptyDir', { pod: mounting({ emptyDir: {} }) }],
    ['a read-only hostPath', { pod: mounting({ hostPath: { path: '/etc/ssl' } }, true) }],
    [
      'a read-only claim for many nodes',
      { pod: claiming('files', true) },
      { claims: { files: { accessModes: ['ReadOnlyMany'] } } },
    ],
  ])('is replaced first with %s', (_, fields, objects) => {
    expect(assess(single(fields), objects)).toMatchObject({
      codes: [],
      evicted: [],
      disruptions: [{ effect: 'runs-twice', minReady: 1 }],
    })
  })

  it.each([
    ['it has the annotation', { metadata: optOut }],
    ['it has the annotation', { spec: { template: { metadata: optOut } } }],
    ['its strategy', { spec: { strategy: { type: 'Recreate' } } }],
    ['its strategy', strategy({ maxSurge: 0, maxUnavailable: '25%' })],
    ['its strategy', strategy({ maxSurge: 1, maxUnavailable: 1 })],
    ['it has a controller', { metadata: { ownerReferences: [{ controller: true }] } }],
    ['it is paused', { spec: { paused: true } }],
    ['its rollout is unfinished', { status: { updatedReplicas: 0 } }],
    ['it ignores a cordon', { pod: { tolerations: [{ operator: 'Exists' }] } }],
    ['it writes to the volume', { pod: mounting({ nfs: {} }) }],
    ['only one node can mount', { pod: claiming('disk', true) }, { claims: { disk: {} } }],
    ['a second pod would share', { pod: { resourceClaims: [{ resourceClaimName: 'gpu' }] } }],
    ['no Service selects it', {}, { services: [inShop('other', { selector: { app: 'other' } })] }],
    ['it is selected by', {}, { services: [inShop('app', { selector: revision })] }],
    ['it holds the Lease', {}, { leases: [inShop('leader', { holderIdentity: 'app-0_17' })] }],
    ['its ResourceQuota', {}, { quotas: [inShop('team', {}, { hard: oneSet, used: oneSet })] }],
    ['no node has room', { pod: avoidsOwnZone }],
  ])('is evicted, and announced as down because %s', (cause, fields, objects) => {
    const reason = expect.stringContaining(`is down for its start time, because ${cause}`)

    expect(assess(single(fields), objects)).toMatchObject({
      codes: [],
      evicted: ['app-0'],
      disruptions: [{ effect: 'down', minReady: 0, reason }],
    })
  })

  it('is not restarted past a budget that forbids every eviction', () => {
    const { codes, assessment } = assess(single(), budget({ maxUnavailable: 0 }, 1, 1))

    expect([codes, assessment.singleReplicas.restarts.size]).toEqual([['Q4070'], 0])
  })

  it('is named in the plan once, with the fallback and the way to opt out', () => {
    const { disruptions } = assess([single(), application('StatefulSet', ['w-1'], { name: 'db' })])
    const steps = ['w-1', 'w-2'].map((machine) => ({ machine, disruptions }))

    expect(renderDisruptions(steps, { palette: createPalette(false) }).slice(1)).toEqual([
      'Applications',
      '  ! StatefulSet shop/db is down for its start time  (w-1, w-2)',
      expect.stringMatching(/Deployment shop\/app runs twice.*\(w-1, w-2\)/),
      expect.stringContaining('rejected or reverted'),
      expect.stringContaining('quorate.dev/drain=evict'),
    ])
  })
})

describe('several replicas', () => {
  it.each([
    ['Deployment', ['w-1', 'w-1'], 1],
    ['Deployment', ['w-1', 'w-2', 'w-3', 'w-3 crashing'], 2],
    ['Deployment', Array(8).fill('w-1'), 6],
    ['StatefulSet', ['w-1'], 0],
    ['StatefulSet', ['w-1', 'w-1'], 1],
    ['StatefulSet', ['w-1', 'w-1', 'w-2'], 2],
    ['StatefulSet', ['w-1', 'w-2', 'w-2', 'w-3', 'w-3 crashing'], 3],
  ])('a %s on %j moves, and keeps %i ready', (kind, places, minReady) => {
    expect(assess(application(kind, places))).toMatchObject({
      codes: [],
      waits: [],
      disruptions: [{ minReady }],
    })
  })

  it.each([
    ['Deployment', ['w-1', 'w-2 crashing'], 'Q4421', 'crashes'],
    ['Deployment', ['w-1', 'w-2 standby'], 'Q4306', 'standbys'],
    ['StatefulSet', ['w-1', 'w-2', 'w-3 crashing'], 'Q4306', 'no ready majority'],
    ['StatefulSet', ['w-2 crashing', 'w-2', 'w-3', 'w-3', 'w-1'], 'Q4421', 'in order'],
  ])('a %s on %j is refused with %s', (kind, places, code, cause) => {
    const { codes, problems } = assess(application(kind, places))

    expect(codes).toEqual([code])
    expect(Object.values(problems[0].data).join()).toContain(cause)
  })

  it('wait for one that is starting', () => {
    expect(assess(application('StatefulSet', ['w-1', 'w-2', 'w-3 starting']))).toMatchObject({
      codes: [],
      waits: ['majority'],
    })
  })

  it('with accepted losses, a leader is evicted for its standby, but a last replica stays', () => {
    const assessWith = (state) =>
      assess(application('Deployment', ['w-1', `w-2 ${state}`]), {}, { acceptLoss: true })

    expect(assessWith('standby')).toMatchObject({ evicted: ['app-0'], kept: [] })
    expect(assessWith('crashing')).toMatchObject({ evicted: [], kept: ['shop/app-0'] })
  })

  it('that fit nowhere are announced, and do not refuse the drain', () => {
    const spares = application('Deployment', ['w-1', 'w-1', 'w-2', 'w-2'], { pod: requesting('1') })

    expect(assess([spares, filling('other', 'w-3')])).toMatchObject({
      codes: [],
      disruptions: [{ minReady: 2, reason: expect.stringContaining('insufficient cpu') }],
    })
  })

  it('do not count on the room of a member that is being replaced', () => {
    const member = application('StatefulSet', ['w-2'], { name: 'db', pod: requesting('2') })
    member.pods[0].metadata.deletionTimestamp = new Date().toISOString()

    expect(assess([filling('app', 'w-1'), member, filling('other', 'w-3')]).codes).toEqual([
      'Q4301',
    ])
  })

  describe('on local volumes', () => {
    const assessMembers = (places: string[], objects = {}, intent = {}) => {
      const members = application('StatefulSet', places, { pod: (i) => claiming(`data-${i}`) })
      const claims = Object.fromEntries(
        places.map((node, i) => [`data-${i}`, { nodes: onNode(node), isLocal: true }]),
      )

      return assess(members, { claims, ...objects }, intent)
    }

    it('stop with their node only while a majority stays', () => {
      expect(assessMembers(['w-1', 'w-2', 'w-3']).codes).toEqual([])
      expect(assessMembers(['w-1', 'w-1', 'w-2']).codes).toEqual(['Q4306'])
      expect(assessMembers(['w-1', 'w-1', 'w-2', 'w-2', 'w-3'])).toMatchObject({
        codes: [],
        evicted: ['app-1', 'app-0'],
        disruptions: [{ minReady: 3 }],
      })
    })

    it('stop as far as their budget allows', () => {
      const places = ['w-1', 'w-1', 'w-2']

      expect(assessMembers(places, budget({ minAvailable: 1 }, 3, 1)).codes).toEqual([])
      expect(assessMembers(places, budget({ minAvailable: 2 }, 3, 2)).codes).toEqual(['Q4428'])
    })
  })
})

describe('a member of a StatefulSet with a changed template', () => {
  const assessMembers = (places: string[], updateStrategy = undefined, objects = {}) => {
    const spec = updateStrategy ? { updateStrategy } : {}
    return assess(
      application('StatefulSet', places, { spec, status: { updateRevision: 'new' } }),
      objects,
    )
  }
  const stuck = ['w-1', 'w-2', 'w-2', 'w-3', 'w-3 crashing new']

  it('is not evicted while the rollout is stuck, whatever its budget allows', () => {
    expect(assessMembers(stuck).codes).toEqual(['Q4421'])
    expect(assessMembers(stuck, undefined, budget({ minAvailable: 1 }, 5, 1)).codes).toEqual([
      'Q4421',
    ])
  })

  it('is evicted if a partition keeps its template', () => {
    const partitioned = { type: 'RollingUpdate', rollingUpdate: { partition: 4 } }

    expect(assessMembers(stuck, partitioned)).toMatchObject({ codes: [], waits: [] })
  })

  it.each(['w-3', 'w-1'])('waits for a rollout that progresses on %s', (node) => {
    expect(assessMembers(['w-1', 'w-2', `${node} starting new`])).toMatchObject({
      codes: [],
      waits: ['rollout'],
    })
  })

  it('is refused at once if the majority would be lost after the rollout', () => {
    const pod = (i) => ({ nodeSelector: { host: i < 2 ? 'w-1' : 'w-2' } })
    const places = ['w-1', 'w-1', 'w-2 ready new']
    const members = application('StatefulSet', places, { pod, status: { updateRevision: 'new' } })

    expect(assess(members).codes).toEqual(['Q4306'])
  })

  it('is updated by its eviction only if another member is ready with that template', () => {
    expect(assessMembers(['w-1', 'w-2'], { type: 'OnDelete' }).codes).toEqual(['Q4421'])
    expect(assessMembers(['w-1', 'w-2 ready new'], { type: 'OnDelete' }).codes).toEqual([])
  })
})

describe('data', () => {
  const database = (pod = {}) =>
    application('StatefulSet', ['w-1', 'w-2'], {
      pod: (i) => ({ ...claiming(`data-${i}`), ...pod }),
    })
  const withClaim = (claim) => ({ claims: { 'data-0': claim } })
  const hostPath = { hostPath: '/srv/db', isLocal: true }

  it.each([
    ['a hostPath that every node has', hostPath],
    ['a claim that was deleted', { isTerminating: true }],
  ])('on %s is a loss, and stays in use through a reboot', (_, claim) => {
    expect(assess(database(), withClaim(claim)).codes).toEqual(['Q4305'])
    expect(assess(database(), withClaim(claim), { acceptLoss: true }).kept).toEqual(['shop/app-0'])
  })

  it('on a hostPath is safe if the pod can only return to it', () => {
    const pinned = database({ nodeSelector: { host: 'w-1' } })

    expect(assess(pinned, withClaim(hostPath)).codes).toEqual([])
    expect(assess(pinned, withClaim(hostPath), { kind: 'remove' }).codes).toEqual(['Q4305'])
    expect(assess(database(), withClaim({ ...hostPath, nodes: onNode('w-1') })).codes).toEqual([])
  })

  it('of a machine that leaves is given up by deleting its claim', () => {
    const claim = { nodes: onNode('w-1'), isLocal: true }
    const remove = (fields) =>
      assess(database(), withClaim({ ...claim, ...fields }), { kind: 'remove' })

    expect([remove({}).codes, remove({ isTerminating: true }).codes]).toEqual([['Q4090'], []])
  })

  it("in the pod's own hostPath is only named", () => {
    const pod = mounting({ hostPath: { path: '/var/log' } })
    const agent = application('DaemonSet', ['w-1', 'w-2'], { name: 'agent', pod })
    const { codes, assessment } = assess([application('Deployment', ['w-1'], { pod }), agent])

    expect([codes, listAbandonedHostPaths(assessment)]).toEqual([[], ['shop/app-0 (/var/log)']])
  })
})

const disruption = { onPodConditions: [{ type: 'DisruptionTarget' }] }
const policy = (action, rule) => ({ podFailurePolicy: { rules: [{ action, ...rule }] } })

it.each([
  [{}, 0, false],
  [{ backoffLimit: 0 }, 0, true],
  [{ backoffLimit: 2 }, 1, false],
  [{ backoffLimit: 2 }, 2, true],
  [{ backoffLimitPerIndex: 0, backoffLimit: 2 ** 31 - 1 }, 0, true],
  [{ backoffLimit: 0, ...policy('Ignore', disruption) }, 0, false],
  [policy('FailJob', { onExitCodes: { operator: 'NotIn', values: [1] } }), 0, true],
  [policy('FailJob', { onExitCodes: { operator: 'In', values: [42] } }), 0, false],
])('a Job with %j and %i failures is waited for: %s', (spec, failed, isAwaited) => {
  const pod = { restartPolicy: 'Never', nodeSelector: { host: 'w-1' } }
  const job = application('Job', ['w-1'], { spec, status: { failed }, pod })

  expect(assess(job)).toMatchObject({ codes: [], evicted: isAwaited ? [] : ['app-0'] })
  expect(assess(job, {}, { acceptLoss: true }).evicted).toEqual(['app-0'])
})

describe('a pod that fits only by preemption', () => {
  const urgent = filling('app', 'w-1', { priority: 100 })
  const spread = application('Deployment', ['w-2', 'w-3'], { name: 'two', pod: requesting('2') })

  it('is refused if the pod of the lowest priority is a last replica', () => {
    const others = [filling('one', 'w-2', { priority: 9 }), filling('lowest', 'w-3')]

    expect(assess([urgent, ...others]).problems).toMatchObject([
      { code: 'Q4307', data: { application: 'Deployment shop/lowest', node: 'w-3' } },
    ])
  })

  it('is refused if the other replicas of its victim are on the drained node', () => {
    const halves = application('Deployment', ['w-1', 'w-2'], { name: 'two', pod: requesting('1') })

    expect(assess([urgent, halves, filling('one', 'w-3', { priority: 100 })]).codes).toEqual([
      'Q4307',
    ])
  })

  it('may take the place of a spare replica, or of a pod that is meant to give way', () => {
    const placeholder = filling('placeholder', 'w-3', { priority: -1 })

    expect(assess([urgent, filling('one', 'w-2'), placeholder]).codes).toEqual([])
    expect(assess([urgent, spread])).toMatchObject({
      codes: [],
      disruptions: [{ effect: 'down' }, { application: 'Deployment shop/two', minReady: 1 }],
    })
  })
})

it('a reboot leaves the pod of a DaemonSet with an unproven template, unless that cannot save it', () => {
  const assessAgent = (places: string[], type = 'OnDelete') => {
    const spec = { updateStrategy: { type } }
    const metadata = { annotations: { 'deprecated.daemonset.template.generation': '2' } }
    const status = { updatedNumberScheduled: 0, desiredNumberScheduled: places.length }
    return assess(application('DaemonSet', places, { metadata, spec, status }))
  }

  expect(assessAgent(['w-1', 'w-2'])).toMatchObject({ codes: [], kept: ['shop/app-0'] })
  expect(assessAgent(['w-1 crashing', 'w-2']).kept).toEqual(['shop/app-0'])
  expect(assessAgent(['w-1', 'w-2'], 'RollingUpdate').codes).toEqual(['Q4421'])
  expect(assessAgent(['w-1 crashing', 'w-2'], 'RollingUpdate').codes).toEqual([])
  expect(assessAgent(['w-1']).codes).toEqual(['Q4421'])
  expect(assess(application('DaemonSet', ['w-1']))).toMatchObject({
    codes: [],
    kept: [],
    disruptions: [{ effect: 'down' }],
  })
})

it('a reboot does not complete the deletion of the claim of a DaemonSet', () => {
  const agent = application('DaemonSet', ['w-1'], { pod: claiming('logs') })

  expect(assess(agent, { claims: { logs: { isTerminating: true } } })).toMatchObject({
    codes: [],
    kept: ['shop/app-0'],
  })
})
