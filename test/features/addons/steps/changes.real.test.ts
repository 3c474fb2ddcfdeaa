import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import {
  afterAll,
  afterEach,
  beforeAll,
  beforeEach,
  describe,
  expect,
  it,
  onTestFinished,
  vi,
} from 'vitest'
import { findBinaries } from '../../../../src/bundle/ready.js'
import { defaults } from '../../../../src/config/defaults.js'
import { findRelease } from '../../../../src/features/addons/client.js'
import { describeUnreadyAddons } from '../../../../src/features/addons/observe.js'
import { contributeAddons } from '../../../../src/features/addons/operate/scope.js'
import { reconcileCharts } from '../../../../src/features/addons/steps/charts.js'
import { withComponentRemoval } from '../../../../src/features/addons/steps/disabled-components.js'
import { reconcileBuiltIn, reconcileManifests } from '../../../../src/features/addons/steps/sets.js'
import { getProblemTexts } from '../../../../src/model/codes.js'
import { problemCodes } from '../../../../src/model/problem-codes.js'
import { buildStepTree } from '../../../../src/operate/change/contribution.js'
import { writeApplied } from '../../../../src/operate/state/applied.js'
import { getStateDir } from '../../../../src/operate/state/state.js'
import { expandStages } from '../../../../src/plan/expand.js'
import { planSteps, runSteps } from '../../../../src/run/runner.js'
import { declareObjects } from '../../../../src/steps/cluster-objects.js'
import { bindSteps } from '../../../../src/steps/work.js'
import { ApiServer } from '../../../client/support/api-server.js'
import { EtcdCluster } from '../../../client/support/etcd-cluster.js'
import { buildChangeRecord } from '../../../operate/support/state-root.js'
import { bootstrap } from '../../../plan/support/bootstrap.js'
import { demo } from '../../../support/demo.js'
import { killChildProcess } from '../../../support/kill-child.js'
import { neverMs } from '../../../support/never.js'
import { findHelm } from '../../../support/shop/helm.js'
import { catchProblem, createAddonContext, objects } from '../support/addons.js'

const { claim, configMap, crd, deployment, namespace, widget } = objects
const dir = mkdtempSync(join(tmpdir(), 'quorate-addon-changes-'))
const timeoutSeconds = 120
const waitOptions = { timeout: timeoutSeconds * 1000, interval: 200 }
let etcd: EtcdCluster
let server: ApiServer
let controllers: ChildProcess
let kubeconfig: string

const toYamlStream = (resources) =>
  resources
    .map((object) => `---\n${typeof object === 'string' ? object : JSON.stringify(object)}\n`)
    .join('')

const manifest = (...resources) => {
  const path = join(mkdtempSync(join(dir, 'manifest')), 'objects.yaml')
  writeFileSync(path, toYamlStream(resources))
  return { manifests: [path] }
}

const chart = (name, resources, crds = []) => {
  const path = mkdtempSync(join(dir, 'chart'))
  writeFileSync(
    join(path, 'Chart.yaml'),
    JSON.stringify({ apiVersion: 'v2', name, version: '1.0.0' }),
  )
  for (const [directory, content] of Object.entries({ templates: resources, crds })) {
    mkdirSync(join(path, directory))
    if (content.length > 0) writeFileSync(join(path, directory, 'all.yaml'), toYamlStream(content))
  }

  return { charts: [{ name, path, wait: false }] }
}

const addonSteps = [reconcileBuiltIn, reconcileManifests, reconcileCharts]

const ctx = (addons, overrides = {}) =>
  createAddonContext(
    server,
    { timeoutSeconds, ...addons },
    { inService: async () => true, ...overrides },
  )

/** Runs the three steps concurrently, as a command does. */
const apply = async (addons, overrides = {}) => {
  const results = await Promise.allSettled(
    addonSteps.map((work) => work.run(ctx(addons, overrides), '')),
  )
  for (const result of results) if (result.status === 'rejected') throw result.reason
}

const plan = async (addons) => {
  const statuses = await Promise.all(addonSteps.map((work) => work.observe(ctx(addons), '')))
  const collect = (field) => statuses.flatMap((step) => step[field] ?? [])
  return {
    isDone: statuses.every(({ state }) => state === 'done'),
    deleted: collect('differences').flatMap(({ of, action }) =>
      action === 'delete' && !of.startsWith('Release') ? [of] : [],
    ),
    losses: collect('losses').map(
      ({ application, problem }) => `${application}: ${problem.data.what}`,
    ),
    edits: collect('edits'),
  }
}

const find = async (object) => server.client.find(await server.client.getObjectPath(object))

const getUid = async (object) => {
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
  etcd = await EtcdCluster.start(binaries.etcd, 1)
  server = await ApiServer.start(binaries['kube-apiserver'], etcd)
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
    waitOptions,
  )
  await server.client.create(crd)
}, 1_200_000)

afterEach(() => apply({}, { acceptLoss: true }))

afterAll(async () => {
  vi.unstubAllEnvs()
  if (controllers) await killChildProcess(controllers)
  await server?.stop()
  await etcd?.stop()
  rmSync(dir, { recursive: true })
})

describe('deleting', () => {
  it('needs permission for an unknown kind, and for data at any depth', async () => {
    const declaredObjects = [
      widget('db'),
      configMap('root'),
      configMap('parent'),
      configMap('filled'),
      web(),
    ]
    await apply(manifest(...declaredObjects))

    const createOwnedBy = async (owner, object) => {
      const ownerReferences = [
        {
          apiVersion: owner.apiVersion,
          kind: owner.kind,
          name: owner.metadata.name,
          uid: await getUid(owner),
        },
      ]

      await server.client.create({ ...object, metadata: { ...object.metadata, ownerReferences } })
    }

    const storage = {
      volumeClaimTemplates: [claim('data')],
      persistentVolumeClaimRetentionPolicy: { whenDeleted: 'Delete' },
    }
    await createOwnedBy(configMap('root'), {
      ...web({ replicas: 1, ...storage }),
      kind: 'StatefulSet',
    })
    await createOwnedBy(configMap('parent'), widget('child'))

    await edit(configMap('filled'), { data: { key: 'generated' } })
    await expect
      .poll(async () => (await find(claim('data-web-0')))?.metadata.ownerReferences, waitOptions)
      .toHaveLength(1)

    expect((await plan({})).losses).toEqual([
      'Widget default/db: any data that this kind stands for',
      'ConfigMap default/root: the volume of the claim data-web-0',
      'ConfigMap default/parent: everything that it owns, such as Widget child',
      'ConfigMap default/filled: what others have stored in it',
    ])
    expect((await catchProblem(apply({}))).code).toBe(problemCodes['addon-removal-loses'])
    expect(await Promise.all(declaredObjects.map(getUid))).not.toContain(undefined)
  })

  const inChart = (name) => (object) => chart(name, [object])
  it.each([
    ['a chart', 'a manifest', inChart('old'), manifest],
    ['a manifest', 'a chart', manifest, inChart('new')],
    ['a chart', 'another chart', inChart('old'), inChart('new')],
  ])('%s waits until the API accepts %s', async (_from, _to, before, after) => {
    await apply(before(configMap('serving')))

    expect(JSON.stringify(await catchProblem(apply(after(web({ replicas: -1 })))))).toContain(
      'must be greater than or equal to 0',
    )
    expect(await getUid(configMap('serving'))).toBeDefined()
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
    expect([await getUid(first), await getUid(second)]).toEqual([undefined, expect.any(String)])
  })
})

describe('an object that moves', () => {
  it('between charts and manifests is never deleted, and belongs to its new owner', async () => {
    const app = (source) => [
      web(),
      claim('moving'),
      { ...configMap('moving'), data: { place: source, [source]: 'x' } },
      configMap(source),
    ]

    const uids = () => Promise.all(app('').slice(0, 3).map(getUid))
    await apply(chart('first', app('a')))

    const before = await uids()
    for (const [from, to, addons] of [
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
      expect([await uids(), await getUid(configMap(from))]).toEqual([before, undefined])
      expect((await find(configMap('moving'))).data).toEqual({ place: to, [to]: 'x' })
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

    const uid = await getUid(account)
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
    const immutableConfigMap = (text) => ({ ...configMap('fixed', text), immutable: true })
    const before = chart('fixed', [immutableConfigMap('one')])
    await apply(before)

    const live = await find(immutableConfigMap(''))
    expect((await catchProblem(apply(manifest(immutableConfigMap('two'))))).data.reason).toMatch(
      /immutable.*delete configmap fixed/,
    )
    expect([await find(immutableConfigMap('')), (await plan(before)).isDone]).toEqual([live, true])
  })

  it('into the crds directory of a chart stays', async () => {
    const definition = {
      ...crd,
      metadata: { name: 'widgets.example.org' },
      spec: { ...crd.spec, group: 'example.org' },
    }

    await apply(manifest(definition))
    const uid = await getUid(definition)

    await apply(chart('kinds', [configMap('beside')], [definition]))

    expect(await getUid(definition)).toBe(uid)
  })
})

describe('a Service that needs what another one has', () => {
  const service = (name, spec) => ({
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name },
    spec: { ports: [{ port: 80 }], ...spec },
  })
  const withNodePort = (nodePort) => ({ type: 'NodePort', ports: [{ port: 80, nodePort }] })
  const remove = async (object) => server.client.delete(await server.client.getObjectPath(object))
  const shop = (...resources) => chart('shop', resources)

  const explain = async (addons) => {
    const problem = await catchProblem(apply(addons))
    const { message, remedy } = getProblemTexts(problem)
    return { message, remedy, cause: problem.diagnosis?.causes[0].text }
  }

  describe.each([
    ['node port 30080', withNodePort(30_080)],
    ['cluster IP 10.96.0.80', { clusterIP: '10.96.0.80' }],
    [
      'node port 30081',
      { type: 'LoadBalancer', externalTrafficPolicy: 'Local', healthCheckNodePort: 30_081 },
    ],
  ])('the %s', (value, spec) => {
    it.each([
      ['in a manifest', manifest, manifest],
      ['in a chart', shop, shop],
      ['from a manifest into a chart', manifest, shop],
      ['from a chart into a manifest', shop, manifest],
    ])(
      'after a rename %s, keeps the previous one until the user deletes it',
      async (_, from, to) => {
        const [former, renamed] = [service('former', spec), service('renamed', spec)]
        await apply(from(former))
        const uid = await getUid(former)

        // A retry until this timeout would fail the test.
        const addons = { ...to(renamed), timeoutSeconds: neverMs / 1000 }
        expect(await explain(addons)).toEqual({
          message: expect.stringContaining('is already allocated'),
          cause: expect.stringContaining(`Service default/former has the ${value}`),
          remedy: expect.stringContaining('delete -n default service former; quorate apply'),
        })
        expect(await getUid(former)).toBe(uid)

        await remove(former)
        await apply(addons)
        expect(await find(renamed)).toMatchObject({ spec })
        expect((await plan(addons)).isDone).toBe(true)
      },
    )
  })

  it('leaves the workloads as they are', async () => {
    const spec = withNodePort(30_080)
    await apply(manifest(service('former', spec), web()))
    await explain(manifest(service('renamed', spec), web({ minReadySeconds: 5 })))

    expect((await find(deployment)).spec.minReadySeconds).toBeUndefined()
  })

  it('advises no deletion of a Service that is foreign, or still declared', async () => {
    const [holder, added] = ['holder', 'added'].map((name) => service(name, withNodePort(30_080)))
    const remedy = expect.stringMatching(/^give Service (default\/)?added another node port/)

    await server.client.create({ ...holder, metadata: { name: 'holder', namespace: 'default' } })
    expect(await explain(manifest(added))).toMatchObject({
      cause: 'Service default/holder has the node port 30080, and no add-on has created it',
      remedy,
    })
    await remove(holder)

    await apply(manifest(holder))
    expect(await explain(manifest(holder, added))).toMatchObject({
      cause: 'Service default/holder has the node port 30080, and is in an add-on too',
      remedy,
    })
  })

  it('gets a port that the same change releases', async () => {
    await apply(manifest(service('b', withNodePort(30_080))))
    await apply(
      manifest(service('a', withNodePort(30_080)), service('b', withNodePort(30_082)), web()),
    )

    expect((await find(service('a'))).spec.ports[0].nodePort).toBe(30_080)
    expect(await find(deployment)).toBeDefined()
  })
})

describe('a component that is disabled', () => {
  const step = withComponentRemoval(declareObjects)
  const enabled = { ...demo, loadBalancer: { addressPool: ['10.99.0.200-10.99.0.209'] } }
  const withoutDns = { ...enabled, dns: { ...enabled.dns, enabled: false } }

  const withAddons = (cluster, addons, overrides = {}) => ({
    cluster: { ...cluster, addons: { timeoutSeconds, ...addons } },
    ...overrides,
  })

  const run = (work, cluster, addons, overrides) =>
    work.run(ctx({}, withAddons(cluster, addons, overrides)), '')
  const withName = (object, name, namespace) => ({ ...object, metadata: { name, namespace } })
  const coredns = withName(deployment, 'coredns', 'kube-system')
  beforeEach(() => run(step, enabled))
  afterAll(() => run(step, demo, {}, { acceptLoss: true }))

  it('needs permission for data that would be deleted with it', async () => {
    const [disabled, controller] = [
      { ...enabled, loadBalancer: undefined },
      withName(deployment, 'controller', 'metallb-system'),
    ]

    const ownerReferences = [
      {
        apiVersion: 'apps/v1',
        kind: 'Deployment',
        name: 'controller',
        uid: await getUid(controller),
      },
    ]

    await server.client.create({
      ...widget('state'),
      metadata: { name: 'state', namespace: 'metallb-system', ownerReferences },
    })

    expect((await step.observe(ctx({}, withAddons(disabled)), '')).losses).toMatchObject([
      { application: 'Deployment metallb-system/controller' },
    ])
    expect((await catchProblem(run(step, disabled))).data.what).toBe(
      'everything that it owns, such as Widget state',
    )
    expect(await getUid(controller)).toBeDefined()
  })

  it('waits until the API accepts its replacement', async () => {
    const failure = await catchProblem(
      run(step, withoutDns, manifest(web({ replicas: -1 })), { acceptLoss: true }),
    )
    expect([failure.data.reason, await getUid(coredns)]).toEqual([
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
  ])('hands an object over to %s', async (_, buildAddons, order) => {
    const [uid, addons] = [await getUid(service), buildAddons()]

    for (const work of order) await run(work, withoutDns, addons, { acceptLoss: true })

    expect([await getUid(service), await getUid(coredns)]).toEqual([uid, undefined])
    expect((await find(service)).spec.selector).toEqual({ app: 'own' })
    for (const work of order) {
      expect((await work.observe(ctx({}, withAddons(withoutDns, addons)), '')).state).toBe('done')
    }

    for (const work of order) await run(work, withoutDns, {}, { acceptLoss: true })
    expect(await getUid(service)).toBeUndefined()
  })

  describe('in one change with an add-on', () => {
    const withoutProxy = { ...enabled, kubeProxy: { enabled: false } }
    const withoutMetallb = { ...enabled, loadBalancer: undefined }
    const daemonSet = { ...deployment, kind: 'DaemonSet' }
    const speaker = withName(daemonSet, 'speaker', 'metallb-system')

    /** The steps of `apply` that change objects, with their real dependencies. */
    const buildSteps = async (cluster, addons, recorded = enabled) => {
      const context = ctx({}, withAddons(cluster, addons, { acceptLoss: true }))
      const state = getStateDir(demo.name, 'hosts', dir)
      mkdirSync(state.dir, { recursive: true })
      await writeApplied(state, buildChangeRecord(recorded))

      const session = { cluster: context.cluster, state, ctx: context }
      const tree = buildStepTree([...bootstrap, await contributeAddons(session, { addons: 'all' })])
      const noWork = { observe: async () => ({ state: 'done' }) }
      return bindSteps(expandStages(context.cluster, tree.stages), context, ({ phase }) =>
        /^(addons\/|cluster\/objects)/.test(phase) ? tree.work[phase] : noWork,
      )
    }

    const change = async (...args) => {
      const options = { emit: () => {}, nowMs: () => 0 }
      const { results } = await runSteps(await buildSteps(...args), options)
      return Object.fromEntries(results.map(({ step, outcome }) => [step, outcome]))
    }

    const planObjects = async (...args) =>
      (await planSteps(await buildSteps(...args))).find(({ id }) => id === 'cluster/objects')

    const unready = (object = deployment) => ({ ...manifest(object), timeoutSeconds: 2 })

    it.each([
      ['CoreDNS', withoutDns, coredns],
      ['kube-proxy', withoutProxy, withName(daemonSet, 'kube-proxy', 'kube-system')],
      ['MetalLB', withoutMetallb, speaker],
    ])(
      '%s is deleted after the add-on is ready, and before the checks',
      async (_, file, object) => {
        expect(await change(file, unready())).toMatchObject({
          'addons/manifests': 'failed',
          'claims/hold': 'not-run',
        })
        expect(await getUid(object)).toBeDefined()

        // No controller deletes a namespace here, so this one has to stay for the next test.
        const addons = manifest(web(), configMap('own', 'x', 'metallb-system'))
        expect(await change(file, addons)).toMatchObject({ 'claims/hold': 'done' })
        expect(await getUid(object)).toBeUndefined()
      },
    )

    it('waits for a chart too, also if another command has recorded the file', async () => {
      const [release] = chart('dns', [deployment]).charts
      const addons = { charts: [{ ...release, wait: true }], timeoutSeconds: 2 }

      expect(await change(withoutDns, addons, withoutDns)).toMatchObject({
        'addons/charts': 'failed',
      })
      expect(await getUid(coredns)).toBeDefined()
    })

    it('lets no add-on delay the checks once it is gone', async () => {
      await change(withoutDns, {})

      expect(await change(withoutDns, unready(), withoutDns)).toMatchObject({
        'addons/manifests': 'failed',
        'claims/hold': 'done',
      })
    })

    it('is deleted first if the add-on needs its host port, and the plan says so', async () => {
      const containers = [{ name: 'web', image: 'web', ports: [{ containerPort: 7946 }] }]
      const template = { ...deployment.spec.template, spec: { hostNetwork: true, containers } }
      const own = { ...deployment, spec: { ...deployment.spec, template } }
      const addons = {
        ...manifest(own, configMap('own', 'x', 'metallb-system')),
        timeoutSeconds: 2,
      }

      expect((await planObjects(withoutMetallb, addons)).reason).toMatch(
        /MetalLB \(before .* web needs the host port 7946\/TCP/,
      )

      await change(withoutMetallb, addons)
      expect(await getUid(speaker)).toBeUndefined()
    })

    it('gives its Service only to a replacement with a ready pod', async () => {
      const startPod = async (name, labels) => {
        const pod = {
          apiVersion: 'v1',
          kind: 'Pod',
          metadata: { name, namespace: 'kube-system', labels },
          spec: deployment.spec.template.spec,
        }
        await server.client.create(pod)

        const path = await server.client.getObjectPath(pod)
        const conditions = [{ type: 'Ready', status: 'True' }]
        await server.client.patch(`${path}/status`, { status: { conditions } })
        onTestFinished(() => server.client.delete(path))
      }

      const { selector, clusterIP } = (await find(service)).spec
      const withAddress = {
        ...withName(replacement, 'own', 'kube-system'),
        spec: { ...replacement.spec, clusterIP },
      }

      const listRefusals = async () => [
        (await planObjects(withoutDns, manifest(replacement))).problem?.code,
        (await planObjects(withoutDns, manifest(withAddress))).problem?.code,
      ]

      // While CoreDNS is down, the replacement may be the repair.
      expect(await listRefusals()).toEqual([undefined, undefined])

      await startPod('built-in', selector)
      expect(await listRefusals()).toEqual(['Q4547', 'Q4547'])

      await startPod('own', replacement.spec.selector)
      expect(await listRefusals()).toEqual([undefined, undefined])

      const uid = await getUid(service)
      await change(withoutDns, manifest(replacement))
      expect([await getUid(service), await getUid(coredns)]).toEqual([uid, undefined])
      await change(withoutDns, {})
    })
  })
})

describe('a Secret that leaves a chart', () => {
  const secret = (name, stringData, annotations = {}) =>
    `apiVersion: v1\nkind: Secret\nmetadata: ${JSON.stringify({ name, annotations })}\n` +
    `stringData: { ${stringData} }`

  const password = 'password: {{ randAlphaNum 16 | quote }}'

  const withValues = ({ charts: [release] }, values) => ({ charts: [{ ...release, values }] })

  it('needs permission if the chart has generated its value', async () => {
    await apply(chart('db', [secret('login', `user: admin, ${password}`), configMap('rest')]))

    for (const addons of [{}, chart('db', [configMap('rest')])]) {
      expect((await plan(addons)).losses).toEqual([
        'Secret default/login: what the chart has generated (password)',
      ])
      expect((await catchProblem(apply(addons))).code).toBe(problemCodes['addon-removal-loses'])
    }
    expect(await getUid(objects.secret(''))).toBeDefined()

    await apply({}, { acceptLoss: true })
    expect(await getUid(objects.secret(''))).toBeUndefined()
  })

  it('needs it if a subchart has, or if the value is part of a longer one', async () => {
    const parent = chart('db', [configMap('rest')])
    const [{ path }] = chart('child', [secret('login', 'url: "db://a:{{ uuidv4 }}@db"')]).charts
    cpSync(path, join(parent.charts[0].path, 'charts/child'), { recursive: true })
    await apply(parent)

    expect((await plan({})).losses).toEqual([expect.stringContaining('generated (url)')])
  })

  it('needs none if it is kept, a certificate, or comes from the values', async () => {
    const secrets = [
      secret('kept', password, { 'helm.sh/resource-policy': 'keep' }),
      secret('given', 'password: {{ .Values.word | default (randAlphaNum 16) | quote }}'),
      secret('url', 'url: "db://admin:{{ .Values.word }}@{{ .Release.Name }}:5432"'),
      '{{ $ca := genCA "db" 1 }}',
      secret('tls', 'crt: {{ quote $ca.Cert }}, key: {{ quote $ca.Key }}'),
    ]
    await apply(withValues(chart('db', secrets), { word: 's3cr3t-of-mine' }))

    expect(await plan({})).toMatchObject({
      deleted: ['given', 'url', 'tls'].map((name) => `Secret default/${name}`),
      losses: [],
    })
  })

  it('needs none if the chart computes it without chance', async () => {
    await apply(chart('db', [secret('login', 'digest: {{ sha256sum "x" | quote }}')]))

    expect(await plan({})).toMatchObject({ deleted: ['Secret default/login'], losses: [] })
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

  /** Finishes the Job's pod as a kubelet would, and waits until the Job has deleted itself. */
  const finishJob = async (name, phase) => {
    const pods = '/api/v1/namespaces/default/pods'
    const selectors = { labelSelector: `job-name=${name}`, fieldSelector: 'status.phase=Pending' }
    const pod = await vi.waitUntil(
      async () => (await server.client.list(pods, selectors)).items[0],
      waitOptions,
    )

    await server.client.patch(`${pods}/${pod.metadata.name}/status`, { status: { phase } })
    await vi.waitUntil(async () => !(await find(job(name))), waitOptions)
  }

  it('runs once, also across other changes that fail, and again if it changes', async () => {
    await Promise.all([apply(manifest(job('seed'))), finishJob('seed', 'Succeeded')])
    expect((await plan(manifest(job('seed')))).isDone).toBe(true)

    await catchProblem(apply(manifest(job('seed'), configMap('No Name'))))
    await apply(manifest(job('seed'), configMap('other')))
    expect([
      await find(job('seed')),
      await describeUnreadyAddons(server.client, ctx({}).cluster, {}),
    ]).toEqual([undefined, []])

    await Promise.all([apply(manifest(job('seed', 'two'))), finishJob('seed', 'Succeeded')])
  })

  it('is an error if it fails and deletes itself, and is tried again', async () => {
    const [failure] = await Promise.all([
      catchProblem(apply(manifest(job('bad')))),
      finishJob('bad', 'Failed'),
    ])

    expect(failure.data.reasons).toMatch(/^Job default\/bad: .*backoff limit/)

    await Promise.all([apply(manifest(job('bad'))), finishJob('bad', 'Succeeded')])
  })

  it('cannot change while it exists, and does not run again if it finishes after the command', async () => {
    await catchProblem(apply({ ...manifest(job('slow')), timeoutSeconds: 1 }))
    expect((await catchProblem(apply(manifest(job('slow', 'two'))))).data.reason).toMatch(
      /spec.template.*field is immutable.*delete job slow$/,
    )

    await finishJob('slow', 'Succeeded')
    const fieldSelector = 'involvedObject.name=slow,reason=Completed'
    await vi.waitUntil(
      async () => (await server.client.list('/api/v1/events', { fieldSelector })).items[0],
      waitOptions,
    )
    await apply(manifest(job('slow')))

    expect(await find(job('slow'))).toBeUndefined()
  })

  const findEvents = async (name, reason) => {
    const fieldSelector = `involvedObject.name=${name},reason=${reason}`
    return (await server.client.list('/api/v1/events', { fieldSelector })).items[0]
  }

  /** Applies without waiting for a Job, and returns the warnings. */
  const applyBriefly = async (...resources) => {
    const warnings = []
    const emit = ({ problem }) => problem && warnings.push(problem.code)
    await apply({ ...manifest(...resources), timeoutSeconds: 1 }, { emit }).catch(() => {})
    return warnings
  }

  it('does not run again if it is gone and its events have expired, until its spec changes', async () => {
    await applyBriefly(job('unseen'))
    await finishJob('unseen', 'Succeeded')
    await vi.waitUntil(() => findEvents('unseen', 'Completed'), waitOptions)
    await server.client.delete('/api/v1/namespaces/default/events')

    expect(await applyBriefly(job('unseen'))).toEqual([problemCodes['job-outcome-unknown']])
    expect(await find(job('unseen'))).toBeUndefined()
    expect((await plan(manifest(job('unseen')))).isDone).toBe(true)

    const again = job('unseen')
    again.spec.template.metadata = { annotations: { run: '2' } }
    await Promise.all([apply(manifest(again)), finishJob('unseen', 'Succeeded')])
  })

  it('does not run again if the command was killed right after creating it', async () => {
    const send = server.client.apply.bind(server.client)
    let isKilled = false
    const spy = vi.spyOn(server.client, 'apply').mockImplementation(async (object, options) => {
      const result = await send(object, options)
      if (object.kind !== 'Job') return result

      isKilled = true
      return new Promise(() => {})
    })

    reconcileManifests.run(ctx(manifest(job('killed'))), '')
    await vi.waitUntil(() => isKilled, waitOptions)
    spy.mockRestore()
    await finishJob('killed', 'Succeeded')

    expect(await applyBriefly(job('killed'))).toEqual([problemCodes['job-outcome-unknown']])
    expect(await find(job('killed'))).toBeUndefined()
  })

  it('runs again if its events show that it has failed after the command', async () => {
    await applyBriefly(job('late'))
    await finishJob('late', 'Failed')
    await vi.waitUntil(() => findEvents('late', 'BackoffLimitExceeded'), waitOptions)

    await Promise.all([apply(manifest(job('late'))), finishJob('late', 'Succeeded')])
  })

  it('runs later if the API server has rejected it', async () => {
    const waiting = { ...job('waiting'), metadata: { name: 'waiting', namespace: 'jobs' } }
    await applyBriefly(waiting)
    await server.client.create(namespace('jobs'))

    expect(await applyBriefly(waiting)).toEqual([])
    expect(await find(waiting)).toBeDefined()
  })
})

describe('a workload', () => {
  it.each([
    ['manifest', (resources) => manifest(...resources)],
    ['chart', (resources) => chart('web', resources)],
  ])('of a %s loses a default that its new version forbids', async (_, buildAddons) => {
    const buildWorkloads = (deploymentSpec, statefulSetSpec) =>
      buildAddons([
        web(deploymentSpec),
        { ...web(statefulSetSpec), kind: 'StatefulSet', metadata: { name: 'set' } },
      ])

    await apply(buildWorkloads({}, {}))
    await apply(
      buildWorkloads({ strategy: { type: 'Recreate' } }, { updateStrategy: { type: 'OnDelete' } }),
    )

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

  const chartWithWait = (object) => ({
    charts: chart(object.metadata.name, [object]).charts.map((entry) => ({ ...entry, wait: true })),
  })

  it.each([
    ['DaemonSet', 'manifest', manifest],
    ['StatefulSet', 'manifest', manifest],
    ['Deployment', 'manifest', manifest],
    ['DaemonSet', 'chart', chartWithWait],
    ['Deployment', 'chart', chartWithWait],
  ])(
    'whose pods a policy refuses fails at once, with the cause: %s of a %s',
    async (kind, source, buildAddons) => {
      const name = `${kind.toLowerCase()}-${source}`

      const enforce = (level) =>
        server.client.apply({
          ...namespace(name),
          metadata: { name, labels: { 'pod-security.kubernetes.io/enforce': level } },
        })

      await enforce('restricted')
      await vi.waitFor(
        () => server.client.get(`/api/v1/namespaces/${name}/serviceaccounts/default`),
        waitOptions,
      )

      const node = await server.client.apply({
        apiVersion: 'v1',
        kind: 'Node',
        metadata: { name: 'node' },
      })

      await edit(node, { spec: { taints: null } })
      const addons = buildAddons({ ...deployment, kind, metadata: { name, namespace: name } })
      const { data } = await catchProblem(apply(addons))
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
      const timeoutFailure = await catchProblem(
        apply({ ...addons, timeoutSeconds: source === 'chart' ? 15 : 2 }),
      )

      expect(timeoutFailure).toMatchObject(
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

  it('is refused before its first change if an edit conflicts or the API rejects it', async () => {
    const version = (text, spec = {}) => chart('scaled', [configMap('scaled', text), web(spec)])
    await apply(version('one'))
    expect((await catchProblem(apply(version('two', { minReadySeconds: -1 })))).code).toBe(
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
    expect((await catchProblem(apply(version('two')))).code).toBe(problemCodes['edit-in-the-way'])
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

    expect((await catchProblem(apply(broken))).code).toBe(problemCodes['helm-failed'])

    execFileSync('helm', ['rollback', 'back', '1', `--kubeconfig=${kubeconfig}`])
    expect(await plan(broken)).toMatchObject({ isDone: true, edits: [{ kept: true }] })

    await apply(broken)
    expect((await find(configMap('back'))).data.text).toBe('good')

    await apply(good)
    expect(await plan(good)).toMatchObject({ isDone: true, edits: [] })
  })

  it('can provide the CRD for its own objects and for a manifest, while another object is removed', async () => {
    const definition = {
      ...crd,
      metadata: { name: 'widgets.example.net' },
      spec: { ...crd.spec, group: 'example.net' },
    }

    const [chartWidget, manifestWidget] = ['own', 'other'].map((name) => ({
      ...widget(name),
      apiVersion: 'example.net/v1',
    }))

    await apply(manifest(configMap('former')))
    await apply({ ...chart('operator', [chartWidget], [definition]), ...manifest(manifestWidget) })

    expect(
      await Promise.all([chartWidget, manifestWidget, configMap('former')].map(getUid)),
    ).toEqual([expect.any(String), expect.any(String), undefined])
  })
})
