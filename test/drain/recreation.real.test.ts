import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { assessDrain } from '../../src/drain/predict-drain.js'
import { movePods } from '../../src/steps/move-pods.js'
import { ApiServer, apiServerBinary } from '../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../client/support/etcd-cluster.js'

describe.skipIf(!etcdBinary() || !apiServerBinary())(
  'running pods that could not be created again',
  () => {
    let etcd: EtcdCluster
    let server: ApiServer
    const waitOptions = { timeout: 30_000, interval: 100 }
    const create = (kind, namespace, name, fields = {}, apiVersion = 'v1') =>
      server.client.create({ apiVersion, kind, metadata: { name, namespace }, ...fields })

    const container = { name: 'c', image: 'none.invalid/none' }
    const labels = { app: 'web' }

    /**
     * A namespace with a controller and its ready pods, on a node of the same name. There is no
     * controller manager, so the test creates them.
     */
    const createApplication = async (
      namespace,
      {
        spec = {},
        podSpec = {},
        kind = 'ReplicaSet',
        more: controllerSpec = {},
        replicas = 1,
      } = {},
    ) => {
      await create('Namespace', undefined, namespace)
      await create('ServiceAccount', namespace, 'default')

      const template = { metadata: { labels }, spec: { containers: [container], ...spec } }
      const { metadata } = await create(
        kind,
        namespace,
        'web',
        { spec: { selector: { matchLabels: labels }, template, ...controllerSpec } },
        'apps/v1',
      )

      // As the controller would, so that the pods count as up to date.
      if (kind === 'DaemonSet') {
        const status = {
          observedGeneration: 1,
          updatedNumberScheduled: replicas,
          desiredNumberScheduled: replicas,
        }
        await server.client.patch(`/apis/apps/v1/namespaces/${namespace}/daemonsets/web/status`, {
          status,
        })
      }

      const ownerReferences = [
        { apiVersion: 'apps/v1', kind, name: 'web', uid: metadata.uid, controller: true },
      ]

      for (let i = 0; i < replicas; i++) {
        const pod = {
          metadata: { name: `web-${i}`, namespace, labels, ownerReferences },
          spec: { nodeName: namespace, containers: [container], ...podSpec },
        }
        await vi.waitFor(() => create('Pod', namespace, '', pod), waitOptions)

        const status = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] }
        await server.client.patch(`/api/v1/namespaces/${namespace}/pods/web-${i}/status`, {
          status,
        })
      }
    }

    const listPods = async (namespace) =>
      (await server.client.list(`/api/v1/namespaces/${namespace}/pods`)).items

    const createContext = () => ({
      api: async () => server.client,
      resetApiClient: () => {},
      emit: () => {},
    })

    const findLosses = async (namespace) => {
      return (await assessDrain(createContext(), namespace, { kind: 'drain' })).losses
    }

    /** The admission plugins read objects from caches. */
    const expectReason = (namespace, reason) =>
      vi.waitFor(
        async () =>
          expect((await findLosses(namespace)).map((loss) => loss.problem.data.reason)).toEqual([
            reason,
          ]),
        waitOptions,
      )

    const webhook = (namespace, fields) => {
      const rules = [
        { operations: ['CREATE'], apiGroups: [''], apiVersions: ['v1'], resources: ['pods'] },
      ]
      const namespaceSelector = { matchLabels: { 'kubernetes.io/metadata.name': namespace } }

      return {
        name: 'policy.example.com',
        rules,
        namespaceSelector,
        sideEffects: 'None',
        admissionReviewVersions: ['v1'],
        ...fields,
      }
    }

    beforeAll(async () => {
      etcd = await EtcdCluster.start(etcdBinary(), 1)
      server = await ApiServer.start(apiServerBinary(), etcd, {
        'disable-admission-plugins': 'TaintNodesByCondition',
      })

      const conditions = [{ type: 'Ready', status: 'True' }]
      await create('Node', undefined, 'spare', { status: { conditions } })
    })
    afterAll(async () => {
      await server?.stop()
      await etcd?.stop()
    })

    it('are found after Pod Security became stricter, without creating a pod', async () => {
      await createApplication('strict', { replicas: 2 })
      expect(await findLosses('strict')).toEqual([])
      expect(await listPods('strict')).toHaveLength(2)

      await server.client.patch('/api/v1/namespaces/strict', {
        metadata: { labels: { 'pod-security.kubernetes.io/enforce': 'restricted' } },
      })
      await expectReason('strict', expect.stringMatching(/^violates PodSecurity/))
      expect(await findLosses('strict')).toMatchObject([
        { application: 'ReplicaSet strict/web', problem: { code: 'Q4421', machine: 'strict' } },
      ])
    })

    it('are not evicted', async () => {
      const drain = movePods(createContext(), 'strict', 'step', { kind: 'drain' })

      await expect(drain).rejects.toMatchObject({ problem: { code: 'Q4421' } })
      expect((await listPods('strict')).map(({ metadata }) => metadata.deletionTimestamp)).toEqual([
        undefined,
        undefined,
      ])
    })

    it('are found below a lowered quota, but not in a full one', async () => {
      await createApplication('quota', {
        spec: { containers: [{ ...container, resources: { requests: { memory: '512Mi' } } }] },
      })
      await create('ResourceQuota', 'quota', 'team', {
        spec: { hard: { 'requests.memory': '1Gi' } },
      })

      const setQuotaUsage = (amount) =>
        server.client.patch('/api/v1/namespaces/quota/resourcequotas/team/status', {
          status: { hard: { 'requests.memory': '1Gi' }, used: { 'requests.memory': amount } },
        })

      await setQuotaUsage('1536Mi')
      await expectReason('quota', expect.stringContaining('exceeded quota: team'))

      await setQuotaUsage('900Mi')
      await vi.waitFor(async () => expect(await findLosses('quota')).toEqual([]), waitOptions)
    })

    it('are found for a StatefulSet with volumes whose service account is gone', async () => {
      const claim = {
        metadata: { name: 'data' },
        spec: { accessModes: ['ReadWriteOnce'], resources: { requests: { storage: '1Gi' } } },
      }
      const containers = [{ ...container, volumeMounts: [{ name: 'data', mountPath: '/data' }] }]

      await createApplication('db', {
        kind: 'StatefulSet',
        spec: { containers, serviceAccountName: 'db' },
        more: { volumeClaimTemplates: [claim] },
      })

      await expectReason('db', expect.stringContaining('serviceaccount "db" not found'))

      await create('ServiceAccount', 'db', 'db')
      expect(await findLosses('db')).toEqual([])
    })

    it('are found if a required ConfigMap or Secret is gone', async () => {
      const containers = [
        {
          ...container,
          envFrom: [
            { configMapRef: { name: 'extra', optional: true } },
            { configMapRef: { name: 'site' } },
          ],
        },
      ]

      await createApplication('files', {
        spec: { containers, volumes: [{ name: 'tls', secret: { secretName: 'tls' } }] },
      })
      await expectReason('files', 'the ConfigMap site does not exist')

      await create('ConfigMap', 'files', 'site')
      await expectReason('files', 'the Secret tls does not exist')

      await create('Secret', 'files', 'tls')
      expect(await findLosses('files')).toEqual([])
    })

    it.each([
      ['Secret', 'secretKeyRef', 'secret'],
      ['ConfigMap', 'configMapKeyRef', 'configMap'],
    ])('are found if a %s has lost a required key', async (kind, reference, source) => {
      const namespace = `keys-${kind.toLowerCase()}`
      const env = [
        { name: 'A', valueFrom: { [reference]: { name: 'db', key: 'user' } } },
        { name: 'B', valueFrom: { [reference]: { name: 'db', key: 'extra', optional: true } } },
      ]
      const sources = [{ [source]: { name: 'db', items: [{ key: 'tls.key', path: 'key' }] } }]
      const volumes = [{ name: 'keys', projected: { sources } }]

      await createApplication(namespace, { spec: { containers: [{ ...container, env }], volumes } })
      const { metadata } = await create(kind, namespace, 'db')
      const path = await server.client.getObjectPath({ apiVersion: 'v1', kind, metadata })
      await expectReason(namespace, `the ${kind} db has no key user`)

      await server.client.patch(path, { data: { user: 'YQ==' } })
      await expectReason(namespace, `the ${kind} db has no key tls.key`)

      const complete = await server.client.patch(path, { data: { 'tls.key': '' }, immutable: true })
      expect(await findLosses(namespace)).toEqual([])
      expect(await server.client.get(path)).toEqual(complete)
    })

    it.each([
      ['deletes', 'deleted-agent', []],
      ['leaves', 'tolerant-agent', [{ operator: 'Exists' }]],
    ])(
      'include the pod of a DaemonSet that a reboot %s, if its Secret is gone',
      async (_, namespace, tolerations) => {
        const spec = {
          tolerations,
          automountServiceAccountToken: false,
          volumes: [{ name: 'login', secret: { secretName: 'login' } }],
        }
        await createApplication(namespace, { kind: 'DaemonSet', spec, podSpec: spec, replicas: 2 })

        const findRebootLosses = async () =>
          (await assessDrain(createContext(), namespace, { kind: 'reboot' })).losses
        expect(await findRebootLosses()).toMatchObject([
          { problem: { data: { reason: 'the Secret login does not exist' } } },
        ])

        await create('Secret', namespace, 'login')
        expect(await findRebootLosses()).toEqual([])
      },
    )

    it('are found behind a webhook that does not respond', async () => {
      await createApplication('closed')
      const webhooks = [
        webhook('closed', { clientConfig: { service: { namespace: 'gone', name: 'policy' } } }),
      ]

      await create(
        'ValidatingWebhookConfiguration',
        undefined,
        'closed',
        { webhooks },
        'admissionregistration.k8s.io/v1',
      )

      await expectReason(
        'closed',
        expect.stringContaining('failed calling webhook "policy.example.com"'),
      )
    })

    it.each([
      ['its only pod', 'alone', 1, {}, ['Q4422']],
      ['one of two pods', 'two', 2, {}, []],
      [
        'a pod that it excludes',
        'excluded',
        1,
        { objectSelector: { matchLabels: { checked: 'yes' } } },
        [],
      ],
      [
        'a pod in a namespace that it excludes',
        'exempt',
        1,
        { namespaceSelector: { matchLabels: { checked: 'yes' } } },
        [],
      ],
      ['a pod that it may miss', 'open', 1, { failurePolicy: 'Ignore' }, []],
    ])('evaluates a working webhook by %s', async (_, namespace, replicas, fields, codes) => {
      await createApplication(namespace, { replicas })
      await create('Service', namespace, 'policy', {
        spec: { selector: labels, ports: [{ port: 443 }] },
      })

      // No pod runs here that could serve the webhook. The rule matches an API version that does
      // not exist, so the API server never calls it.
      const rules = [
        { operations: ['CREATE'], apiGroups: [''], apiVersions: ['v9'], resources: ['pods'] },
      ]

      const webhooks = [
        webhook(namespace, {
          rules,
          clientConfig: { service: { namespace, name: 'policy' } },
          ...fields,
        }),
      ]

      await create(
        'MutatingWebhookConfiguration',
        undefined,
        namespace,
        { webhooks },
        'admissionregistration.k8s.io/v1',
      )

      expect((await findLosses(namespace)).map((loss) => loss.problem.code)).toEqual(codes)
    })
  },
)
