// The objects of other distributions and of clouds, as their source creates them, in a real API server.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest'
import { sha256 } from '../../../src/base/sha256.js'
import { renderDrillWarning } from '../../../src/cli/draw/drill-warning.js'
import { createLeaseHeartbeats } from '../../../src/drill/faults/power/heartbeat.js'
import { PowerFault } from '../../../src/drill/faults/power/power-fault.js'
import {
  listPowerRecords,
  writePowerRecord,
} from '../../../src/drill/faults/power/power-records.js'
import { restoreRecordedMachines } from '../../../src/drill/faults/power/restore-power.js'
import { startProbePods } from '../../../src/drill/kubeconfig/probe-pods.js'
import { createReplacementSource } from '../../../src/drill/kubeconfig/replacements.js'
import { discoverServiceQueries } from '../../../src/drill/probes/samplers/in-cluster.js'
import { getProblemTexts } from '../../../src/model/codes.js'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { withKubeconfigTarget } from '../../../src/operate/access/kubeconfig-target.js'
import {
  healKubeconfig,
  planKubeconfigFaults,
} from '../../../src/operate/commands/drill-kubeconfig.js'
import { getLockPath, getPoweredOffDir } from '../../../src/operate/state/state.js'
import { takeLock } from '../../../src/run/lock.js'
import { ApiServer, apiServerBinary } from '../../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../../client/support/etcd-cluster.js'
import { simulateNodes } from './support/nodes.js'

const role = (name: string, value = '') => ({ [`node-role.kubernetes.io/${name}`]: value })
const ignore = () => {}
const options = { emit: ignore, signal: new AbortController().signal }

describe.skipIf(!etcdBinary() || !apiServerBinary())('a cluster that others have built', () => {
  const directory = mkdtempSync(join(tmpdir(), 'clusters-'))
  let etcd: EtcdCluster
  let server: ApiServer
  /** Another cluster with the same CA. */
  let neighbour: ApiServer
  let nodes: ReturnType<typeof simulateNodes>
  let path: string

  const create = (kind: string, metadata: object, spec?: object, apiVersion = 'v1') =>
    server.client.create({ apiVersion, kind, metadata, spec })

  /** Serves a kubeconfig whose port passes each connection to the next of these servers. */
  const forward = async (name: string, servers: ApiServer[]) => {
    const sockets = []
    const proxy = createServer((socket) => {
      const upstream = connect(servers[(sockets.length / 2) % servers.length].port, '127.0.0.1')
      sockets.push(socket.on('error', ignore), upstream.on('error', ignore))
      socket.pipe(upstream).pipe(socket)
    })
    await new Promise((resolve) => proxy.listen(0, '127.0.0.1', resolve))

    const close = () => {
      proxy.close()
      for (const socket of sockets) socket.destroy()
    }
    return { path: await server.kubeconfig(name, proxy.address().port), close }
  }

  beforeAll(async () => {
    vi.stubEnv('QUORATE_STATE', join(directory, 'state'))
    etcd = await EtcdCluster.start(etcdBinary(), 1)
    server = await ApiServer.start(apiServerBinary(), etcd, { 'advertise-address': '203.0.113.1' })
    neighbour = await ApiServer.start(apiServerBinary(), etcd, {
      'advertise-address': '203.0.113.2',
      'etcd-prefix': '/neighbour',
    })

    nodes = simulateNodes(server.client)
    path = await server.kubeconfig('owner')
    for (const namespace of ['default', 'kube-system']) {
      await create('ServiceAccount', { name: 'default', namespace })
    }
  })

  afterEach(async () => {
    await nodes.removeAll()
    await server.client.delete('/api/v1/namespaces/kube-system/pods')
    rmSync(join(directory, 'state'), { recursive: true, force: true })
  })

  afterAll(async () => {
    await nodes?.close()
    await Promise.all([server?.stop(), neighbour?.stop()])
    await etcd?.stop()
    vi.unstubAllEnvs()
    rmSync(directory, { recursive: true })
  })

  const preview = (source = { path }) => planKubeconfigFaults(source, { ...options, select: {} })

  describe('loses one of two API servers', () => {
    const addApiServerPod = (nodeName: string, etcdServers: string) =>
      create(
        'Pod',
        {
          name: `kube-apiserver-${nodeName}`,
          namespace: 'kube-system',
          labels: { component: 'kube-apiserver' },
        },
        {
          nodeName,
          terminationGracePeriodSeconds: 0,
          containers: [
            {
              name: 'c',
              image: 'none',
              command: ['kube-apiserver', `--etcd-servers=${etcdServers}`],
            },
          ],
        },
      )

    const urls = (...hosts: string[]) => hosts.map((host) => `https://${host}:2379`).join()
    const controlPlane = role('control-plane')
    const k3sServer = role('control-plane', 'true')

    it.each([
      ['kubeadm with external etcd', controlPlane, urls('e-1', 'e-2', 'e-3'), 0, 'cp-1,cp-2'],
      ['etcd behind one address', controlPlane, urls('198.51.100.1'), 0, 'cp-1,cp-2'],
      ['a third member outside', controlPlane, urls('203.0.113.1', 'cp-2', 'e-3'), 0, 'cp-1,cp-2'],
      ['one member, on cp-1', controlPlane, urls('203.0.113.1'), 0, 'cp-2'],
      ['k3s with etcd nodes', k3sServer, undefined, 3, 'cp-1,cp-2'],
      ['RKE2 with etcd nodes', k3sServer, urls('127.0.0.1'), 3, 'cp-1,cp-2'],
      [
        'k3s with embedded etcd',
        { ...k3sServer, ...role('etcd', 'true') },
        undefined,
        0,
        undefined,
      ],
      ['Talos', controlPlane, urls('localhost'), 0, undefined],
      ['OpenShift', { ...controlPlane, ...role('master') }, undefined, 0, undefined],
      ['etcd in a second network', controlPlane, urls('10.1.0.1', '10.1.0.2'), 0, undefined],
    ])('only if etcd survives: %s', async (_, labels, etcdServers, etcdNodes, expected) => {
      for (const name of ['cp-1', 'cp-2']) {
        await nodes.add(name, { labels })
        if (etcdServers) await addApiServerPod(name, etcdServers)
      }
      for (let i = 1; i <= etcdNodes; i++) {
        await nodes.add(`etcd-${i}`, { labels: role('etcd', 'true') })
      }

      const { plan } = await preview()
      const step = plan.steps.find(({ spec }) => spec.id === 'control-plane-power')
      expect(step?.allowedVictims.join()).toBe(expected)
    })
  })

  describe('with a kubeconfig for 127.0.0.1', () => {
    const warn = async (source?) => {
      for (const name of ['cp-1', 'cp-2', 'cp-3']) {
        await nodes.add(name, { labels: role('control-plane', 'true') })
      }

      const result = await preview(source)
      return renderDrillWarning(result.cluster, result.plan, result).join('\n')
    }

    it('is told that the endpoint is not tested', async () => {
      expect(await warn()).toMatch(/endpoint is not tested: .*127\.0\.0\.1, leads only to cp-1\./)
    })

    it('can test a load balancer that listens there', async () => {
      const second = await ApiServer.start(apiServerBinary(), etcd, {
        'advertise-address': '203.0.113.2',
      })
      const balancer = await forward('balanced', [server, second])

      try {
        expect(await warn(balancer)).toContain('The endpoint is 127.0.0.1, on this computer.')
      } finally {
        balancer.close()
        await second.stop()
      }
    })
  })

  describe('measures DNS', () => {
    const rke2 = ['kube-system', 'rke2-coredns-rke2-coredns', { 'k8s-app': 'kube-dns' }]
    const piHole = ['default', 'pi-hole', {}, '10.96.0.53']
    beforeAll(() => create('Namespace', { name: 'openshift-dns' }).then(ignore))

    it.each([
      ['k3s and Talos', [piHole, ['kube-system', 'kube-dns', {}, '10.96.0.11']], '10.96.0.11'],
      ['RKE2', [piHole, [...rke2, '10.96.0.12']], '10.96.0.12'],
      ['OpenShift', [piHole, ['openshift-dns', 'dns-default', {}, '10.96.0.10']], '10.96.0.10'],
      ['a renamed Service', [['kube-system', 'names', {}, '10.96.0.3']], '10.96.0.3'],
      ['two unknown name servers', [piHole, ['default', 'bind', {}, '10.96.0.54']], undefined],
    ])('at the right Service: %s', async (_, services, expected) => {
      for (const [namespace, name, labels, clusterIP] of services) {
        const spec = { clusterIP, ports: [{ port: 53, protocol: 'UDP' }] }
        await create('Service', { namespace, name, labels }, spec)
      }

      const queries = await discoverServiceQueries(server.client, undefined, 1)
      for (const [namespace, name] of services) {
        await server.client.delete(`/api/v1/namespaces/${namespace}/services/${name}`)
      }

      const query = queries.find(({ key }) => key === 'dns')
      expect(query?.address).toBe(expected)
      if (query) expect(query.send.toString()).toContain('\x011\x010\x0296\x0210\x07in-addr')
    })

    it('from pods that name no user, if the cluster rejects theirs', async () => {
      const interruption = new AbortController()
      const pods = '/api/v1/namespaces/default/pods'
      const { signal } = interruption
      const podOptions = { client: server.client, namespace: 'default', image: 'perl', signal }

      const readContext = async (name: string) => {
        startProbePods(name, [], { ...podOptions, nodes: ['w-1'], warn: ignore }).catch(ignore)
        const pod = await vi.waitFor(() => server.client.get(`${pods}/${name}-0`), 10_000)
        return pod.spec.containers[0].securityContext
      }

      expect(await readContext('ordinary')).toMatchObject({ runAsUser: 65_534 })

      const group = 'admissionregistration.k8s.io/v1'
      const rule = { apiGroups: [''], apiVersions: ['v1'], operations: ['CREATE'] }
      const expression =
        "object.metadata.namespace != 'default' || !has(object.spec.containers[0].securityContext.runAsUser)"
      const policy = {
        matchConstraints: { resourceRules: [{ ...rule, resources: ['pods'] }] },
        validations: [{ expression, reason: 'Forbidden' }],
      }
      const binding = { policyName: 'users', validationActions: ['Deny'] }
      await create('ValidatingAdmissionPolicy', { name: 'users' }, policy, group)
      await create('ValidatingAdmissionPolicyBinding', { name: 'users' }, binding, group)

      const { spec } = await server.client.get(`${pods}/ordinary-0`)
      const body = { metadata: { name: 'test' }, spec }
      const tryPod = async () =>
        (await server.client.raw('POST', `${pods}?dryRun=All`, { body })).status
      await expect.poll(tryPod, { timeout: 20_000 }).toBe(403)

      const context = await readContext('restricted')
      interruption.abort()
      expect(context.runAsUser).toBeUndefined()
      expect(context.runAsNonRoot).toBe(true)
    })
  })

  describe('whose cloud acts on a stopped node', () => {
    const setUp = async (whenOff: () => Promise<unknown>, machines = ['w-1']) => {
      for (const name of ['w-1', 'w-2', 'w-3']) await nodes.add(name)

      const getClient = async () => server.client
      const leases = createLeaseHeartbeats(getClient)
      const timeoutMs = 1500
      const read = (name: string) => leases.read(name).then((beat) => ({ ...beat, timeoutMs }))

      const powerSwitch = {
        turnOff: nodes.stop,
        turnOn: vi.fn().mockRejectedValue(new Error('exited with status 1')),
        offWithinMs: 30_000,
      }
      const access = {
        powerSwitch,
        heartbeats: { ...leases, timeoutMs, read },
        replacements: { ...createReplacementSource(getClient), withinMs: 6000 },
        recordsDir: mkdtempSync(join(directory, 'records-')),
        emit: ignore,
      }

      const fault = new PowerFault(access, powerSwitch, machines, options.signal)
      await fault.prepare()
      await fault.inject()
      await whenOff()

      const finish = async () => {
        expect(await fault.awaitEffect()).toMatchObject({ proven: true })
        await fault.undo()
        const { says } = await fault.awaitUndone()
        return fault.fatalProblem ? getProblemTexts(fault.fatalProblem).message : says
      }

      const listRecords = async () =>
        (await listPowerRecords(access.recordsDir)).map(({ machine }) => machine)

      return { access, finish, listRecords }
    }

    const replace = (name: string, settings?) => async () => {
      await nodes.remove('w-1')
      await nodes.add(name, settings)
    }

    it.each(['w-9', 'w-1'])('accepts the new Node %s in its place', async (name) => {
      const { access, finish, listRecords } = await setUp(replace(name))

      expect(await finish()).toBe(`a new Node, ${name}, has replaced it`)
      expect(access.powerSwitch.turnOn).toHaveBeenCalledOnce()
      expect(await listRecords()).toEqual([])
    })

    it('waits until the replacement is ready, although --power-on keeps failing', async () => {
      const { access, finish } = await setUp(replace('w-9', { isReady: false }))
      const result = finish()

      await expect
        .poll(() => access.powerSwitch.turnOn.mock.calls.length, { timeout: 30_000 })
        .toBe(3)
      await new Promise((resolve) => setTimeout(resolve, 2500))
      await nodes.boot('w-9')

      expect(await result).toContain('w-9, has replaced it')
    })

    it.each([
      ['nothing replaces it', () => nodes.remove('w-1'), 'no node has replaced it'],
      ['its Node stays beside a new one', () => nodes.add('w-9'), 'delete the Node w-1'],
    ])('stops, and keeps the record, if %s', async (_, whenOff, reason) => {
      const { finish, listRecords } = await setUp(whenOff)

      expect(await finish()).toContain(reason)
      expect(await listRecords()).toEqual(['w-1'])
    })

    it('needs a replacement for each node of a zone', async () => {
      const whenOff = () => nodes.remove('w-2').then(replace('w-9'))
      const { finish, listRecords } = await setUp(whenOff, ['w-1', 'w-2'])

      expect(await finish()).toMatch(/turned off w-2, .*no node has replaced it/)
      expect(await listRecords()).toEqual(['w-2'])
    })

    it('is healed after a killed drill', async () => {
      const { access, listRecords } = await setUp(replace('w-9'))

      expect(await restoreRecordedMachines({ ...access, powerSwitch: undefined })).toMatchObject([
        { ok: true, what: expect.stringContaining('w-9') },
      ])
      expect(await listRecords()).toEqual([])
    })
  })

  describe('shares its CA with another', () => {
    const getEarlierName = () => `kubeconfig.${sha256(etcd.authority.ca.trim()).slice(0, 12)}`

    /** Leaves what a killed drill does. */
    const leaveRecord = (source) =>
      withKubeconfigTarget(source, options, async ({ stateName, remember }) => {
        await remember()
        await writePowerRecord(getPoweredOffDir(stateName), { machine: 'w-1', bootId: 'first' })
        return stateName
      })

    const planHeal = (source) =>
      healKubeconfig(source, { ...options, dryRun: true }).catch(
        (error) => error.problem?.code ?? error.plan.steps.map(({ id }) => id).join(),
      )

    it('and its server, but neither its records nor its lock', async () => {
      const backends = [server]
      const shared = await forward('shared', backends)
      const stateName = await leaveRecord(shared)
      expect(await planHeal(shared)).toContain('heal/power/w-1')

      const lock = await takeLock(getLockPath(stateName, 'hosts'), 'drill', () => new Date())
      expect(await planHeal({ path })).toBe(problemCodes['cluster-locked'])

      backends[0] = neighbour
      expect(await planHeal(shared)).toBe('heal/faults')

      await lock.release()
      shared.close()
    })

    it('and finds its records through another server, and while the API is down', async () => {
      const [own, other] = [await forward('own', [server]), await forward('other', [neighbour])]
      await leaveRecord(own)
      own.close()
      other.close()

      expect(await planHeal({ path })).toContain('heal/power/w-1')
      expect(await planHeal(own)).toContain('heal/power/w-1')
      expect(await planHeal(other)).toBe('heal/faults')
    })

    it('and heals what an earlier release has left, once that has ended', async () => {
      const recordsDir = getPoweredOffDir(getEarlierName())
      mkdirSync(recordsDir, { recursive: true })
      writeFileSync(join(recordsDir, 'w-1.json'), '{"v":1,"bootId":"first"}\n')
      await nodes.add('w-1')

      const lock = await takeLock(getLockPath(getEarlierName(), 'hosts'), 'drill', () => new Date())
      expect(await planHeal({ path })).toBe(problemCodes['cluster-locked'])
      await lock.release()

      const { healed } = await healKubeconfig({ path }, { ...options, listen: () => ignore })
      expect(healed).toMatchObject([{ machine: 'w-1', ok: true }])
      expect(await listPowerRecords(recordsDir)).toEqual([])
    })
  })
})
