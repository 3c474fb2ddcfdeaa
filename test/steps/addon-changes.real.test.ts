import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest'
import { findBinaries } from '../../src/bundle/ready.js'
import { defaults } from '../../src/config/defaults.js'
import { findRelease } from '../../src/features/addons/client.js'
import { describeUnreadyAddons } from '../../src/features/addons/observe.js'
import { reconcileCharts } from '../../src/features/addons/steps/charts.js'
import { withComponentRemoval } from '../../src/features/addons/steps/disabled-components.js'
import { reconcileBuiltIn, reconcileManifests } from '../../src/features/addons/steps/sets.js'
import { problemCodes } from '../../src/model/problem-codes.js'
import { declareObjects } from '../../src/steps/cluster-objects.js'
import { ApiServer } from '../client/support/api-server.js'
import { EtcdCluster } from '../client/support/etcd-cluster.js'
import { demo } from '../demo.js'
import { endChild } from '../end-child.js'
import { findHelm } from '../in-use/helm.js'
import { contextOn, failureOf, objects } from './support/addons.js'

const { claim, configMap, crd, deployment, namespace, widget } = objects
const dir = mkdtempSync(join(tmpdir(), 'quorate-addon-changes-'))
const timeoutSeconds = 120
const patiently = { timeout: timeoutSeconds * 1000, interval: 200 }
let store: EtcdCluster
let server: ApiServer
let controllers: ChildProcess
let kubeconfig: string

const textOf = (list) =>
  list
    .map((object) => `---\n${typeof object === 'string' ? object : JSON.stringify(object)}\n`)
    .join('')

const manifest = (...list) => {
  const path = join(mkdtempSync(join(dir, 'manifest')), 'objects.yaml')
  writeFileSync(path, textOf(list))
  return { manifests: [path] }
}

const chart = (name, list, kinds = []) => {
  const path = mkdtempSync(join(dir, 'chart'))
  writeFileSync(
    join(path, 'Chart.yaml'),
    JSON.stringify({ apiVersion: 'v2', name, version: '1.0.0' }),
  )
  for (const [directory, content] of Object.entries({ templates: list, crds: kinds })) {
    mkdirSync(join(path, directory))
    if (content.length > 0) writeFileSync(join(path, directory, 'all.yaml'), textOf(content))
  }

  return { charts: [{ name, path, wait: false }] }
}

const works = [reconcileBuiltIn, reconcileManifests, reconcileCharts]

const ctx = (addons, more = {}) =>
  contextOn(server, { timeoutSeconds, ...addons }, { inService: async () => true, ...more })

/** The three steps at the same time, as in a command. */
const apply = async (addons, more = {}) => {
  const results = await Promise.allSettled(works.map((work) => work.run(ctx(addons, more), '')))
  for (const result of results) if (result.status === 'rejected') throw result.reason
}

const plan = async (addons) => {
  const seen = await Promise.all(works.map((work) => work.observe(ctx(addons), '')))
  const all = (field) => seen.flatMap((step) => step[field] ?? [])
  return {
    isDone: seen.every(({ state }) => state === 'done'),
    deleted: all('differences').flatMap(({ of, action }) =>
      action === 'delete' && !of.startsWith('Release') ? [of] : [],
    ),
    losses: all('losses').map(({ application, problem }) => `${application}: ${problem.data.what}`),
    edits: all('edits'),
  }
}

const find = async (object) => server.client.find(await server.client.getObjectPath(object))

const uidOf = async (object) => {
  const live = await find(object)
  return live?.metadata.deletionTimestamp ? undefined : live?.metadata.uid
}

const edit = async (object, body) => {
  const headers = { 'content-type': 'application/merge-patch+json' }
  expect(
    (
      await server.client.raw(
        'PATCH',
        `${await server.client.getObjectPath(object)}?fieldManager=somebody`,
        { body, headers },
      )
    ).status,
  ).toBe(200)
}

const revisions = (name) => findRelease(server.client, { name, namespace: 'default' })
/** No pod runs here, so only a workload without replicas becomes ready. */
const web = (spec = {}) => ({ ...deployment, spec: { ...deployment.spec, replicas: 0, ...spec } })

beforeAll(async () => {
  vi.stubEnv('PATH', `${dirname(await findHelm())}:${process.env.PATH}`)
  for (const kind of ['CACHE', 'CONFIG', 'DATA']) vi.stubEnv(`HELM_${kind}_HOME`, join(dir, 'helm'))

  const binaries = await findBinaries({ kubernetesVersion: defaults.kubernetesVersion })
  store = await EtcdCluster.start(binaries.etcd, 1)
  server = await ApiServer.start(binaries['kube-apiserver'], store)
  kubeconfig = await server.kubeconfig('controllers')

  const names =
    'deployment,replicaset,daemonset,statefulset,job,ttl-after-finished,garbagecollector,serviceaccount,pvc-protection'
  const args = [
    `--kubeconfig=${kubeconfig}`,
    `--controllers=${names}`,
    '--leader-elect=false',
    '--secure-port=0',
  ]

  controllers = spawn(binaries['kube-controller-manager'], args, { stdio: 'ignore' })
  await vi.waitFor(
    () => server.client.get('/api/v1/namespaces/default/serviceaccounts/default'),
    patiently,
  )
  await server.client.create(crd)
}, 1_200_000)

afterEach(() => apply({}, { acceptLoss: true }))

afterAll(async () => {
  vi.unstubAllEnvs()
  if (controllers) await endChild(controllers)
  await server?.stop()
  await store?.stop()
  rmSync(dir, { recursive: true })
})

describe('deleting', () => {
  it('needs permission for an unknown kind, and for data at any depth', async () => {
    const all = [widget('db'), configMap('root'), configMap('parent'), configMap('filled'), web()]
    await apply(manifest(...all))

    const createBelow = async (owner, object) => {
      const ownerReferences = [
        {
          apiVersion: owner.apiVersion,
          kind: owner.kind,
          name: owner.metadata.name,
          uid: await uidOf(owner),
        },
      ]

      await server.client.create({ ...object, metadata: { ...object.metadata, ownerReferences } })
    }

    const storage = {
      volumeClaimTemplates: [claim('data')],
      persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' },
    }
    await createBelow(configMap('root'), {
      ...web({ replicas: 1, ...storage }),
      kind: 'StatefulSet',
    })
    await createBelow(configMap('parent'), widget('child'))

    await edit(configMap('filled'), { data: { key: 'generated' } })
    await expect
      .poll(async () => (await find(claim('data-web-0')))?.metadata.ownerReferences, patiently)
      .toHaveLength(1)
    expect((await plan({})).losses).toEqual([
      'Widget default/db: any data that this kind stands for',
      'ConfigMap default/root: the volume of the claim data-web-0',
      'ConfigMap default/parent: everything that it owns, such as Widget child',
      'ConfigMap default/filled: what others have stored in it',
    ])
    expect((await failureOf(apply({}))).code).toBe(problemCodes['addon-removal-loses'])
    expect(await Promise.all(all.map(uidOf))).not.toContain(undefined)
  })

  const inChart = (name) => (object) => chart(name, [object])
  it.each([
    ['a chart', 'a manifest', inChart('old'), manifest],
    ['a manifest', 'a chart', manifest, inChart('new')],
    ['a chart', 'another chart', inChart('old'), inChart('new')],
  ])('%s waits until the API accepts %s', async (_from, _to, before, after) => {
    await apply(before(configMap('serving')))
    expect(JSON.stringify(await failureOf(apply(after(web({ replicas: -1 })))))).toContain(
      'must be greater than or equal to 0',
    )
    expect(await uidOf(configMap('serving'))).toBeDefined()
  })

  it('tells two groups with the same kind apart', async () => {
    const spec = { ...crd.spec, names: { kind: 'Job', plural: 'jobs' } }
    const groups = ['a.example.com', 'b.example.com']
    for (const group of groups) {
      await server.client.create({
        ...crd,
        metadata: { name: `jobs.${group}` },
        spec: { ...spec, group },
      })
    }

    const [first, second] = groups.map((group) => ({
      apiVersion: `${group}/v1`,
      kind: 'Job',
      metadata: { name: 'same' },
    }))

    await apply(manifest(first, second))
    expect((await plan(manifest(first, second))).isDone).toBe(true)

    await apply(manifest(second), { acceptLoss: true })
    expect([await uidOf(first), await uidOf(second)]).toEqual([undefined, expect.any(String)])
  })
})

describe('an object that moves', () => {
  it('between charts and manifests is never deleted, and belongs to its new owner', async () => {
    const app = (place) => [
      web(),
      claim('moving'),
      { ...configMap('moving'), data: { place, [place]: 'x' } },
      configMap(place),
    ]

    const uids = () => Promise.all(app('').slice(0, 3).map(uidOf))
    await apply(chart('first', app('a')))

    const before = await uids()
    for (const [from, place, addons] of [
      ['a', 'b', manifest(...app('b'))],
      ['b', 'c', chart('second', app('c'))],
      ['c', 'd', chart('third', app('d'))],
      ['d', 'e', { ...chart('third', [configMap('rest')]), ...manifest(...app('e')) }],
    ]) {
      expect(await plan(addons)).toEqual({
        isDone: false,
        deleted: [`ConfigMap default/${from}`],
        losses: [],
        edits: [],
      })

      await apply(addons)
      expect([await uids(), await uidOf(configMap(from))]).toEqual([before, undefined])
      expect((await find(configMap('moving'))).data).toEqual({ place, [place]: 'x' })
      expect((await plan(addons)).isDone).toBe(true)
    }

    await apply({}, { acceptLoss: true })
    expect(await uids()).toEqual([undefined, undefined, undefined])
  })

  it('from and to a built-in add-on stays, even if its previous owner comes first', async () => {
    const account = {
      apiVersion: 'v1',
      kind: 'ServiceAccount',
      metadata: { name: 'quorate-metrics', namespace: 'kube-system' },
    }

    const builtIn = ctx({}, { cluster: { ...demo, metrics: { enabled: true } } })
    await reconcileBuiltIn.run(builtIn, '')

    const uid = await uidOf(account)
    for (const [work, addons] of [
      [reconcileManifests, manifest(account)],
      [reconcileCharts, chart('account', [account])],
    ]) {
      for (const step of [reconcileBuiltIn, work]) await step.run(ctx(addons), '')
      for (const step of [work, reconcileBuiltIn]) await step.run(builtIn, '')
      expect((await find(account)).metadata).toMatchObject({
        uid,
        labels: { 'quorate.dev/addon': 'built-in' },
      })
    }
  })

  it('stays with its owner if the API rejects the new version', async () => {
    const fixed = (text) => ({ ...configMap('fixed', text), immutable: true })
    const before = chart('fixed', [fixed('one')])
    await apply(before)

    const live = await find(fixed(''))
    expect((await failureOf(apply(manifest(fixed('two'))))).data.reason).toMatch(
      /immutable.*delete configmap fixed/,
    )
    expect([await find(fixed('')), (await plan(before)).isDone]).toEqual([live, true])
  })

  it('into the directory crds of a chart stays', async () => {
    const kind = {
      ...crd,
      metadata: { name: 'widgets.example.org' },
      spec: { ...crd.spec, group: 'example.org' },
    }

    await apply(manifest(kind))
    const uid = await uidOf(kind)
    await apply(chart('kinds', [configMap('beside')], [kind]))
    expect(await uidOf(kind)).toBe(uid)
  })
})

describe('a component that is switched off', () => {
  const step = withComponentRemoval(declareObjects)
  const on = { ...demo, loadBalancer: { addressPool: ['10.99.0.200-10.99.0.209'] } }
  const withoutDns = { ...on, dns: { ...on.dns, enabled: false } }

  const within = (cluster, addons, more = {}) => ({
    cluster: { ...cluster, addons: { timeoutSeconds, ...addons } },
    ...more,
  })

  const run = (work, cluster, addons, more) => work.run(ctx({}, within(cluster, addons, more)), '')
  const named = (object, name, namespace) => ({ ...object, metadata: { name, namespace } })
  const coredns = named(deployment, 'coredns', 'kube-system')
  beforeEach(() => run(step, on))
  afterAll(() => run(step, demo, {}, { acceptLoss: true }))

  it('needs permission for data that would go with it', async () => {
    const [off, controller] = [
      { ...on, loadBalancer: undefined },
      named(deployment, 'controller', 'metallb-system'),
    ]

    const ownerReferences = [
      {
        apiVersion: 'apps/v1',
        kind: 'Deployment',
        name: 'controller',
        uid: await uidOf(controller),
      },
    ]

    await server.client.create({
      ...widget('state'),
      metadata: { name: 'state', namespace: 'metallb-system', ownerReferences },
    })

    expect((await step.observe(ctx({}, within(off)), '')).losses).toMatchObject([
      { application: 'Deployment metallb-system/controller' },
    ])
    expect((await failureOf(run(step, off))).data.what).toBe(
      'everything that it owns, such as Widget state',
    )
    expect(await uidOf(controller)).toBeDefined()
  })

  it('waits until the API accepts its replacement', async () => {
    const failure = await failureOf(
      run(step, withoutDns, manifest(web({ replicas: -1 })), { acceptLoss: true }),
    )
    expect([failure.data.reason, await uidOf(coredns)]).toEqual([
      expect.stringContaining('greater than or equal to 0'),
      expect.any(String),
    ])
  })

  const service = {
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name: 'kube-dns', namespace: 'kube-system' },
  }

  const replacement = {
    ...service,
    spec: { selector: { app: 'own' }, ports: [{ name: 'dns', port: 53, protocol: 'UDP' }] },
  }

  it.each([
    ['a manifest', () => manifest(replacement), [step, reconcileManifests]],
    ['a chart', () => chart('dns', [replacement]), [step, reconcileCharts]],
    ['a chart that comes first', () => chart('dns', [replacement]), [reconcileCharts, step]],
  ])('hands an object over to %s', async (_, place, order) => {
    const [uid, addons] = [await uidOf(service), place()]
    for (const work of order) await run(work, withoutDns, addons, { acceptLoss: true })
    expect([await uidOf(service), await uidOf(coredns)]).toEqual([uid, undefined])
    expect((await find(service)).spec.selector).toEqual({ app: 'own' })
    for (const work of order) {
      expect((await work.observe(ctx({}, within(withoutDns, addons)), '')).state).toBe('done')
    }

    for (const work of order) await run(work, withoutDns, {}, { acceptLoss: true })
    expect(await uidOf(service)).toBeUndefined()
  })
})

describe('a Job of a manifest', () => {
  const job = (name, image = 'one') => ({
    apiVersion: 'batch/v1',
    kind: 'Job',
    metadata: { name },
    spec: {
      ttlSecondsAfterFinished: 0,
      backoffLimit: 0,
      template: { spec: { restartPolicy: 'Never', containers: [{ name, image }] } },
    },
  })

  /** Ends its pod as a kubelet would, and waits until the Job has deleted itself. */
  const end = async (name, phase) => {
    const pods = '/api/v1/namespaces/default/pods'
    const selectors = { labelSelector: `job-name=${name}`, fieldSelector: 'status.phase=Pending' }
    const pod = await vi.waitUntil(
      async () => (await server.client.list(pods, selectors)).items[0],
      patiently,
    )

    await server.client.patch(`${pods}/${pod.metadata.name}/status`, { status: { phase } })
    await vi.waitUntil(async () => !(await find(job(name))), patiently)
  }

  it('runs once, also across other changes that fail, and again if it changes', async () => {
    await Promise.all([apply(manifest(job('seed'))), end('seed', 'Succeeded')])
    expect((await plan(manifest(job('seed')))).isDone).toBe(true)

    await failureOf(apply(manifest(job('seed'), configMap('No Name'))))
    await apply(manifest(job('seed'), configMap('other')))
    expect([
      await find(job('seed')),
      await describeUnreadyAddons(server.client, ctx({}).cluster, {}),
    ]).toEqual([undefined, []])

    await Promise.all([apply(manifest(job('seed', 'two'))), end('seed', 'Succeeded')])
  })

  it('is an error if it fails and deletes itself, and is tried again', async () => {
    const [failure] = await Promise.all([
      failureOf(apply(manifest(job('bad')))),
      end('bad', 'Failed'),
    ])

    expect(failure.data.reasons).toMatch(/^Job default\/bad: .*backoff limit/)

    await Promise.all([apply(manifest(job('bad'))), end('bad', 'Succeeded')])
  })

  it('cannot change while it exists, and does not run again if it ends after the command', async () => {
    await failureOf(apply({ ...manifest(job('slow')), timeoutSeconds: 1 }))
    expect((await failureOf(apply(manifest(job('slow', 'two'))))).data.reason).toMatch(
      /spec.template.*field is immutable.*delete job slow$/,
    )

    await end('slow', 'Succeeded')
    const fieldSelector = 'involvedObject.name=slow,reason=Completed'
    await vi.waitUntil(
      async () => (await server.client.list('/api/v1/events', { fieldSelector })).items[0],
      patiently,
    )
    await apply(manifest(job('slow')))

    expect(await find(job('slow'))).toBeUndefined()
  })
})

describe('a workload', () => {
  it.each([
    ['manifest', (list) => manifest(...list)],
    ['chart', (list) => chart('web', list)],
  ])('of a %s loses a default that its new version forbids', async (_, place) => {
    const both = (ofDeployment, ofSet) =>
      place([web(ofDeployment), { ...web(ofSet), kind: 'StatefulSet', metadata: { name: 'set' } }])

    await apply(both({}, {}))
    await apply(both({ strategy: { type: 'Recreate' } }, { updateStrategy: { type: 'OnDelete' } }))
    expect((await find(deployment)).spec.strategy).toEqual({ type: 'Recreate' })
  })

  it('that was deleted fails the check, like any other object', async () => {
    const addons = { ...manifest(web()), ...chart('checked', [configMap('checked')]) }
    await apply(addons)
    const check = () => describeUnreadyAddons(server.client, ctx(addons).cluster, {})
    expect(await check()).toEqual([])

    for (const object of [deployment, configMap('checked')]) {
      await server.client.delete(await server.client.getObjectPath(object))
    }
    expect(await check()).toEqual(['Deployment web: missing', 'ConfigMap default/checked: missing'])
  })

  const awaited = (object) => ({
    charts: chart(object.metadata.name, [object]).charts.map((entry) => ({ ...entry, wait: true })),
  })

  it.each([
    ['DaemonSet', 'manifest', manifest],
    ['StatefulSet', 'manifest', manifest],
    ['Deployment', 'manifest', manifest],
    ['DaemonSet', 'chart', awaited],
    ['Deployment', 'chart', awaited],
  ])(
    'whose pods a policy refuses fails at once, with the cause: %s of a %s',
    async (kind, source, place) => {
      const name = `${kind.toLowerCase()}-${source}`

      const enforce = (level) =>
        server.client.apply({
          ...namespace(name),
          metadata: { name, labels: { 'pod-security.kubernetes.io/enforce': level } },
        })

      await enforce('restricted')
      await vi.waitFor(
        () => server.client.get(`/api/v1/namespaces/${name}/serviceaccounts/default`),
        patiently,
      )

      const node = await server.client.apply({
        apiVersion: 'v1',
        kind: 'Node',
        metadata: { name: 'node' },
      })

      await edit(node, { spec: { taints: null } })
      const addons = place({ ...deployment, kind, metadata: { name, namespace: name } })
      const { data } = await failureOf(apply(addons))
      expect(data).toEqual({
        seconds: expect.any(Number),
        reasons: expect.stringContaining('violates PodSecurity'),
      })
      expect(data.seconds).toBeLessThan(timeoutSeconds)
      expect((await revisions(name)).map(({ status }) => status)).toEqual(
        source === 'chart' ? ['failed'] : [],
      )

      // Now only the time limit ends the wait.
      await enforce('privileged')
      const late = await failureOf(
        apply({ ...addons, timeoutSeconds: source === 'chart' ? 15 : 2 }),
      )

      expect(late).toMatchObject(
        source === 'chart' ? { code: problemCodes['helm-failed'] } : { data: { seconds: 2 } },
      )
    },
  )
})

describe('a chart', () => {
  it('can have YAML that only helm and kubectl accept', async () => {
    const addons = chart('loose', [
      'apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: loose\ndata:\n  text: "first\n  second"',
    ])
    expect((await plan(addons)).isDone).toBe(false)

    await apply(addons)
    expect([(await find(configMap('loose'))).data.text, (await plan(addons)).isDone]).toEqual([
      'first second',
      true,
    ])
  })

  it('is refused before its first change if an edit or the API is in the way', async () => {
    const version = (text, spec = {}) => chart('scaled', [configMap('scaled', text), web(spec)])
    await apply(version('one'))
    expect((await failureOf(apply(version('two', { minReadySeconds: -1 })))).code).toBe(
      problemCodes['addon-not-applied'],
    )

    await edit(deployment, { spec: { replicas: 2 } })
    expect((await plan(version('two'))).edits).toMatchObject([
      {
        of: 'Deployment default/web',
        lines: [expect.stringContaining('.spec.replicas')],
        kept: false,
      },
    ])
    expect((await failureOf(apply(version('two')))).code).toBe(problemCodes['edit-in-the-way'])
    expect(await revisions('scaled')).toMatchObject([{ revision: 1, status: 'deployed' }])

    await apply(version('two'), { overwrite: true })
    expect([
      (await find(configMap('scaled'))).data.text,
      (await find(deployment)).spec.replicas,
    ]).toEqual(['two', 0])
  })

  it('stays rolled back after a failed upgrade, until the file changes', async () => {
    const [good, broken] = [
      chart('back', [configMap('back', 'good')]),
      chart('back', [configMap('back', 'bad'), web({ replicas: -1 })]),
    ]
    await apply(good)

    expect((await failureOf(apply(broken))).code).toBe(problemCodes['helm-failed'])

    execFileSync('helm', ['rollback', 'back', '1', `--kubeconfig=${kubeconfig}`])
    expect(await plan(broken)).toMatchObject({ isDone: true, edits: [{ kept: true }] })

    await apply(broken)
    expect((await find(configMap('back'))).data.text).toBe('good')

    await apply(good)
    expect(await plan(good)).toMatchObject({ isDone: true, edits: [] })
  })

  it('can bring the kind of its own objects and of a manifest, while another object leaves', async () => {
    const kind = {
      ...crd,
      metadata: { name: 'widgets.example.net' },
      spec: { ...crd.spec, group: 'example.net' },
    }

    const [own, other] = ['own', 'other'].map((name) => ({
      ...widget(name),
      apiVersion: 'example.net/v1',
    }))
    await apply(manifest(configMap('former')))
    await apply({ ...chart('operator', [own], [kind]), ...manifest(other) })

    expect(await Promise.all([own, other, configMap('former')].map(uidOf))).toEqual([
      expect.any(String),
      expect.any(String),
      undefined,
    ])
  })
})
