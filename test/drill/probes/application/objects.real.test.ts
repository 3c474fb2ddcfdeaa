import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { defaultCluster } from '../../../../src/config/init.js'
import { createClusterQueries } from '../../../../src/drill/cluster-queries.js'
import { locateProbe } from '../../../../src/drill/probes/application/locate.js'
import { parseProbes } from '../../../../src/drill/probes/application/probe.js'
import { explainApplicationNotReady } from '../../../../src/drill/probes/application/readiness.js'
import { observeApplication } from '../../../../src/drill/probes/application/replicas.js'
import { findWeaknesses } from '../../../../src/drill/report/application-causes.js'
import { ApiServerPool } from '../../../../src/observe/api-server-pool.js'
import { ApiServer, apiServerBinary } from '../../../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../../../client/support/etcd-cluster.js'

const cluster = defaultCluster()

describe.skipIf(!etcdBinary() || !apiServerBinary())(
  'a probe and the objects of a real API server',
  () => {
    let etcd: EtcdCluster
    let server: ApiServer
    let webIp: string
    const create = (kind, name, spec, metadata = { namespace: 'shop' }) =>
      server.client.create({ apiVersion: 'v1', kind, metadata: { name, ...metadata }, spec })

    const locate = (url) => locateProbe(server.client, cluster, parseProbes([url])[0])
    const observe = async (url) => observeApplication(server.client, cluster, await locate(url))

    const createPod = async (name, app, nodeName, status, podSpec = {}, container = {}) => {
      const containers = [{ name: 'c', image: 'none.invalid/none', ...container }]
      const ownerReferences = [
        { apiVersion: 'apps/v1', kind: 'ReplicaSet', name: app, uid: app, controller: true },
      ]
      await create(
        'Pod',
        name,
        { nodeName, containers, ...podSpec },
        { namespace: 'shop', labels: { app }, ownerReferences },
      )

      await server.client.patch(`/api/v1/namespaces/shop/pods/${name}/status`, { status })
    }

    const createSlice = (name, pods) =>
      server.client.create({
        apiVersion: 'discovery.k8s.io/v1',
        kind: 'EndpointSlice',
        metadata: { name, namespace: 'shop', labels: { 'kubernetes.io/service-name': name } },
        addressType: 'IPv4',
        endpoints: Object.entries(pods).map(([pod, nodeName], i) => ({
          addresses: [`10.244.0.${i + 1}`],
          conditions: { ready: true },
          nodeName,
          targetRef: { kind: 'Pod', name: pod },
        })),
      })

    const ready = { phase: 'Running', conditions: [{ type: 'Ready', status: 'True' }] }

    beforeAll(async () => {
      etcd = await EtcdCluster.start(etcdBinary(), 1)
      server = await ApiServer.start(apiServerBinary(), etcd)
      await create('Namespace', 'shop', {}, {})
      await create('ServiceAccount', 'default')

      const ports = [{ port: 80, nodePort: 30_080 }]
      webIp = (
        await create('Service', 'web', {
          type: 'NodePort',
          selector: { app: 'web' },
          ports,
          externalIPs: ['192.0.2.7'],
        })
      ).spec.clusterIP

      for (const app of ['db', 'new', 'empty']) {
        await create('Service', app, { selector: { app }, ports: [{ port: 5432 }] })
      }
      await create('Service', 'headless', { clusterIP: 'None', ports: [{ port: 80 }] })

      const access = { accessModes: ['ReadWriteOnce'] }
      await create(
        'PersistentVolume',
        'disk',
        { ...access, capacity: { storage: '1Gi' }, hostPath: { path: '/srv' } },
        {},
      )

      await create('PersistentVolumeClaim', 'data', {
        ...access,
        volumeName: 'disk',
        resources: { requests: { storage: '1Gi' } },
      })

      const withReadinessProbe = { readinessProbe: { tcpSocket: { port: 80 } } }
      await createPod('web-1', 'web', 'w-1', ready, {}, withReadinessProbe)
      await createPod('web-2', 'web', 'w-2', ready, {}, withReadinessProbe)
      await createSlice('web', { 'web-1': 'w-1', 'web-2': 'w-2' })
      await createPod('web-old', 'web', 'w-2', { phase: 'Failed' })
      await createPod('db-0', 'db', 'w-2', ready, {
        volumes: [{ name: 'd', persistentVolumeClaim: { claimName: 'data' } }],
      })

      const waiting = {
        name: 'c',
        image: 'x',
        imageID: '',
        ready: false,
        restartCount: 0,
        state: { waiting: { reason: 'ImagePullBackOff' } },
      }

      await createPod('new-0', 'new', 'w-1', { containerStatuses: [waiting] })
    })

    afterAll(async () => {
      await server?.stop()
      await etcd?.stop()
    })

    it('reaches a Service from pods, by each of its names and by its cluster IP', async () => {
      for (const host of ['web.shop', 'web.shop.svc', 'web.shop.svc.cluster.local.', webIp]) {
        expect((await locate(`http://${host}/`)).clusterIp, host).toBe(webIp)
      }
    })

    it('reaches other addresses from this computer, and finds their Service', async () => {
      expect(await observe('http://10.99.0.31:30080/')).toMatchObject({
        service: 'shop/web',
        machine: 'w-1',
      })
      expect(await observe('http://192.0.2.7/')).toMatchObject({ service: 'shop/web' })
      for (const url of ['http://192.0.2.7:81/', 'https://shop.example/']) {
        expect(await observe(url)).toEqual({ url })
      }
      expect((await locate('http://192.0.2.7/')).clusterIp).toBeUndefined()
    })

    it.each([
      ['http://web.default.svc/', 'the namespace default has no Service web; web.shop.svc exists'],
      ['http://web.shop.svc:8080/', 'the Service shop/web has no TCP port 8080, only 80'],
      ['http://headless.shop.svc/', 'the Service shop/headless has no cluster IP'],
      [
        'https://web.shop.svc:80/',
        'requests to a Service come from pods, without TLS; use tcp://web.shop.svc:80',
      ],
      ['tcp://db-0.db.shop.svc:5432', 'it names a pod, not a Service'],
    ])('refuses %s', async (url, reason) => {
      await expect(locate(url)).rejects.toMatchObject({
        problem: { code: 'Q6504', data: { reason } },
      })
    })

    it('finds the weaknesses of an application, and none in a sound one', async () => {
      expect(findWeaknesses(await observe('http://web.shop/'))).toEqual([])
      expect(findWeaknesses(await observe('tcp://db.shop:5432')).map(({ kind }) => kind)).toEqual([
        'one-replica',
        'local-volume',
        'no-readiness-probe',
      ])
    })

    it('proposes fast failover, or says why it does not cover an application', async () => {
      const probe = await locate('http://web.shop/')
      const observeWith = (spec) =>
        observeApplication(server.client, { ...cluster, ...spec }, probe)
      const listRisks = async (spec) =>
        findWeaknesses(await observeWith(spec)).map(({ says }) => says)
      const isProposed = async (spec) => (await observeWith(spec)).lacksFastFailover === true

      expect(await isProposed({ fastFailover: false })).toBe(true)
      expect(await isProposed({ fastFailover: true })).toBe(false)
      expect(await isProposed({ fastFailover: false, timing: 'wide-area' })).toBe(false)

      // The exemption comes from another Service than the probed one.
      await create('Service', 'agent', { internalTrafficPolicy: 'Local', ports: [{ port: 80 }] })
      await createSlice('agent', { 'web-1': 'w-1', 'web-2': 'w-2' })

      expect(await listRisks({ fastFailover: true })).toEqual([
        'pod web-1 (like 1 more) is exempt from fast failover, because its Service agent has the traffic policy Local',
      ])
      expect(await listRisks({ fastFailover: false })).toEqual([])
      expect(await isProposed({ fastFailover: false })).toBe(false)
    })

    it('says why an application is not ready', async () => {
      const series = (sample) => [{ samples: Array(5).fill(sample) }]
      const [refusedSeries, successfulSeries] = [
        series({ ok: false, why: 'connect refused' }),
        series({ ok: true }),
      ]
      const [starting, web] = [
        await observe('tcp://new.shop:5432'),
        await observe('http://web.shop/'),
      ]

      expect(explainApplicationNotReady(starting, undefined, refusedSeries, true)).toBe(
        '5 of 5 requests failed (connect refused); pod new-0 is not ready (ImagePullBackOff)',
      )
      expect(
        explainApplicationNotReady(
          await observe('tcp://empty.shop:5432'),
          undefined,
          refusedSeries,
          true,
        ),
      ).toContain('no pod has the labels')
      expect(explainApplicationNotReady(web, undefined, [], true)).toContain(
        'no request could be sent',
      )

      const halfReady = { ...web, replicas: [web.replicas[0], ...starting.replicas] }
      expect([
        explainApplicationNotReady(halfReady, web, successfulSeries, true),
        explainApplicationNotReady(halfReady, halfReady, successfulSeries, true),
      ]).toEqual([expect.stringContaining('new-0'), undefined])
    })

    it('sees that Kubernetes has marked a Node as not ready, or has deleted it', async () => {
      const { isNodeReady } = createClusterQueries(new ApiServerPool([server.client]))
      const isReady = () => isNodeReady('lost', new AbortController().signal)
      const setReady = (status) =>
        server.client.patch('/api/v1/nodes/lost/status', {
          status: { conditions: [{ type: 'Ready', status }] },
        })

      expect(await isReady()).toBe(false)

      await create('Node', 'lost', {}, {})
      await setReady('True')
      expect(await isReady()).toBe(true)

      await setReady('Unknown')
      expect(await isReady()).toBe(false)
    })
  },
)
