import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { validateAdmission } from '../../../src/features/takeover/operate/admission.js'
import { hasCalico } from '../../../src/features/takeover/operate/proxy-mode.js'
import {
  withKubernetesService,
  withoutSpareSlice,
} from '../../../src/features/takeover/steps/kubernetes-service.js'
import { readOriginalObjects } from '../../../src/features/takeover/steps/original-objects.js'
import { readyPodsWork } from '../../../src/features/takeover/steps/ready-pods.js'
import { declareObjects } from '../../../src/steps/cluster-objects.js'
import { ApiServer, apiServerBinary } from '../../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../../client/support/etcd-cluster.js'
import { adopted } from './support/clusters.js'

const [etcdPath, serverPath] = [etcdBinary(), apiServerBinary()]

describe.skipIf(!etcdPath || !serverPath)(
  'objects of an adopted cluster in a real API server',
  () => {
    let etcd: EtcdCluster
    let server: ApiServer
    beforeAll(async () => {
      etcd = await EtcdCluster.start(etcdPath ?? '', 1)
      server = await ApiServer.start(serverPath ?? '', etcd)
    }, 180_000)
    afterAll(async () => {
      await server?.stop()
      await etcd?.stop()
    })

    const createContext = (overrides = {}) => ({
      cluster: adopted,
      api: async () => server.client,
      resetApiClient: () => {},
      emit: () => {},
      ...overrides,
    })

    const applyAsUser = async (path: string, object: object) => {
      const call = { body: object, headers: { 'content-type': 'application/apply-patch+yaml' } }
      expect(
        (await server.client.raw('PATCH', `${path}?fieldManager=kubectl&force=true`, call)).status,
      ).toBeLessThan(300)
    }

    it('what the user changed before quorate adopt is no edit, and what changed afterwards is', async () => {
      const edit = (Corefile: string) =>
        applyAsUser('/api/v1/namespaces/kube-system/configmaps/coredns', {
          apiVersion: 'v1',
          kind: 'ConfigMap',
          metadata: { name: 'coredns' },
          data: { Corefile },
        })

      await edit('.:53 { before }')
      const ctx = createContext({
        adopted: {
          machines: new Map(),
          objects: await readOriginalObjects(createContext(), server.client),
        },
      })

      expect((await declareObjects.observe(ctx, '')).edits).toBeUndefined()

      await edit('.:53 { after }')
      expect((await declareObjects.observe(ctx, '')).edits).toMatchObject([
        { of: 'ConfigMap kube-system/coredns', kept: false },
      ])
    })

    it('Calico is recognised in any namespace', async () => {
      const [labels, containers] = [{ app: 'node' }, [{ name: 'node', image: 'none' }]]
      const spec = {
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec: { containers } },
      }

      const createDaemonSet = (name) =>
        server.client.create({
          apiVersion: 'apps/v1',
          kind: 'DaemonSet',
          metadata: { name, namespace: 'default' },
          spec,
        })

      await createDaemonSet('cilium')
      expect(await hasCalico(server.client)).toBe(false)

      await createDaemonSet('calico-node')
      expect(await hasCalico(server.client)).toBe(true)
    })

    it("pods get the endpoint while the last of kubeadm's API servers restarts", async () => {
      const path = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes'
      const slice = {
        apiVersion: 'discovery.k8s.io/v1',
        kind: 'EndpointSlice',
        metadata: { name: 'kubernetes' },
        addressType: 'IPv4',
        endpoints: [],
      }

      const restart = async () => {
        await applyAsUser(path, slice)
        const addresses = async () =>
          (await server.client.get(path)).endpoints?.flatMap(({ addresses }) => addresses)

        await vi.waitFor(
          async () => expect(await addresses()).toEqual([adopted.endpoint.address]),
          { timeout: 60_000 },
        )
      }

      const ctx = createContext({ adopted: { machines: new Map([['cp-1', {}]]), objects: [] } })
      await withKubernetesService({ run: restart }, new Map([['cp-2', server.client]])).run(
        ctx,
        'cp-1',
      )
    })

    it('pods keep the endpoint if the command is killed during that restart, until the Service is declared', async () => {
      const slices = '/apis/discovery.k8s.io/v1/namespaces/default/endpointslices'

      const addresses = async () =>
        (
          await server.client.list(slices, {
            labelSelector: 'kubernetes.io/service-name=kubernetes',
          })
        ).items.flatMap(({ metadata, endpoints }) =>
          metadata.name === 'kubernetes' ? [] : endpoints.flatMap(({ addresses }) => addresses),
        )

      const ctx = createContext({ adopted: { machines: new Map([['cp-1', {}]]), objects: [] } })
      const declare = withoutSpareSlice({
        observe: async () => ({ state: 'done' }),
        run: async () => {},
      })

      await declare.run(ctx, '')
      expect(await addresses()).toEqual([])

      // The slice of the API servers has only the last one.
      const lastSlice = {
        endpoints: [{ addresses: [adopted.machines.find(({ name }) => name === 'cp-1').address] }],
      }
      const client = { find: async () => lastSlice, apply: (object) => server.client.apply(object) }
      let addressesAtRestart: string[]

      await withKubernetesService(
        { run: async () => (addressesAtRestart = await addresses()) },
        new Map([['cp-2', client]]),
      ).run(ctx, 'cp-1')

      expect(addressesAtRestart).toEqual([adopted.endpoint.address])
      expect(await declare.observe(ctx, '')).toMatchObject({ state: 'todo' })

      await declare.run(ctx, '')
      expect(await declare.observe(ctx, '')).toEqual({ state: 'done' })
    })

    it('finds a policy that rejects the namespace of the test pods or their DaemonSet', async () => {
      const listRejections = async () => {
        const context = {
          baseline: { cluster: adopted, takeover: {} },
          session: async () => ({ ctx: createContext() }),
        }

        return (await validateAdmission(context)).map(({ data }) => data.reasons).join()
      }

      expect(await listRejections()).toBe('')
      expect(await server.client.find('/api/v1/namespaces/quorate-system')).toBeUndefined()

      const common = { apiVersion: 'admissionregistration.k8s.io/v1', metadata: { name: 'team' } }
      const rule = {
        apiGroups: ['', 'apps'],
        apiVersions: ['v1'],
        operations: ['CREATE'],
        resources: ['namespaces', 'daemonsets'],
      }

      const validations = [
        {
          expression: "has(object.metadata.labels) && 'team' in object.metadata.labels",
          message: 'name a team',
        },
      ]

      await server.client.apply({
        ...common,
        kind: 'ValidatingAdmissionPolicy',
        spec: { matchConstraints: { resourceRules: [rule] }, validations },
      })

      await server.client.apply({
        ...common,
        kind: 'ValidatingAdmissionPolicyBinding',
        spec: { policyName: 'team', validationActions: ['Deny'] },
      })

      await vi.waitFor(
        async () =>
          expect(await listRejections()).toMatch(
            /^Namespace: .*name a team; DaemonSet .*name a team$/,
          ),
        { timeout: 60_000 },
      )
    })

    describe('after a restart of a kubelet', () => {
      const pods = '/api/v1/namespaces/default/pods'

      const reportReady = (name: string, status: string, second = 0) =>
        server.client.patch(`${pods}/${name}/status`, {
          status: {
            phase: 'Running',
            conditions: [
              { type: 'Ready', status, lastTransitionTime: new Date(second * 1000).toISOString() },
            ],
          },
        })

      const renewLease = (second: number) =>
        server.client.apply({
          apiVersion: 'coordination.k8s.io/v1',
          kind: 'Lease',
          metadata: { name: 'w-1', namespace: 'kube-node-lease' },
          spec: { renewTime: new Date(second * 1000).toISOString().replace('Z', '000Z') },
        })

      beforeAll(async () => {
        await server.client.apply({
          apiVersion: 'v1',
          kind: 'ServiceAccount',
          metadata: { name: 'default', namespace: 'default' },
        })

        await server.client.apply({ apiVersion: 'v1', kind: 'Node', metadata: { name: 'w-1' } })

        const containers = [
          {
            name: 'web',
            image: 'web',
            readinessProbe: { tcpSocket: { port: 80 }, periodSeconds: 5 },
          },
        ]

        for (const name of ['web', 'broken']) {
          await server.client.create({
            apiVersion: 'v1',
            kind: 'Pod',
            metadata: { name, namespace: 'default' },
            spec: { nodeName: 'w-1', containers },
          })
        }

        await reportReady('broken', 'False')
      })

      /**
       * Returns how many seconds the step waited. `kubelet` maps a second to the kubelet's action.
       */
      const measureWait = async (
        kubelet: Record<number, () => Promise<unknown>>,
        endpoint = server.client,
      ): Promise<number> => {
        await Promise.all([reportReady('web', 'True'), renewLease(0)])
        let second = 0
        const ctx = createContext({
          endpoint,
          clock: { nowMs: () => second * 1000, sleep: async () => kubelet[++second]?.() },
        })
        const { withReadyPodsRecorded, waitUntilReadyAgain } = readyPodsWork(['w-1'])

        await withReadyPodsRecorded({ run: async () => kubelet[0]?.() }).run(ctx, 'w-1')
        expect(await waitUntilReadyAgain.observe(ctx, 'w-1')).toMatchObject({ state: 'todo' })

        await waitUntilReadyAgain.run(ctx, 'w-1')
        return second
      }

      it('waits for the pods that were Ready, and does not trust the status from before', async () => {
        expect(
          await measureWait({
            1: () => renewLease(1),
            3: () => reportReady('web', 'False', 3),
            20: () => reportReady('web', 'True', 20),
          }),
        ).toBe(20)
      })

      it('accepts a pod that stays Ready when the new kubelet has had the time to probe it', async () => {
        expect(await measureWait({ 4: () => renewLease(4) })).toBe(19)
      })

      it('does not wait for a kubelet whose endpoint a later step starts', async () => {
        expect(
          await measureWait({}, { version: () => Promise.reject(new Error('no route')) }),
        ).toBe(15)
      })

      it('names the pods when it gives up', async () => {
        await expect(
          measureWait({ 0: () => reportReady('web', 'False'), 1: () => renewLease(1) }),
        ).rejects.toMatchObject({
          problem: {
            code: 'Q8621',
            data: { pods: expect.stringMatching(/^Pod default\/web has 0 of 1 [^;]+$/) },
          },
        })
      })
    })
  },
)
