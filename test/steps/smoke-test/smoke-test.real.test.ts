import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { findTestPodRejection } from '../../../src/observe/restrictions.js'
import { probeNamespace } from '../../../src/render/probe.js'
import { kubeletConfigPath } from '../../../src/render/worker-kubelet.js'
import { listNodeApplications } from '../../../src/steps/applications/baseline.js'
import {
  describeDegradation,
  findDegradedApplications,
} from '../../../src/steps/applications/degraded.js'
import {
  withConfigSmokeTest,
  withoutSmokeTest,
} from '../../../src/steps/smoke-test/configuration.js'
import { configSmokeTestPaths } from '../../../src/steps/smoke-test/record.js'
import { ApiServer, apiServerBinary } from '../../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../../client/support/etcd-cluster.js'
import { catchProblem, createAddonContext } from '../../features/addons/support/addons.js'
import { demo } from '../../support/demo.js'
import { fakeFleet } from '../../support/fake-machine.js'

const [etcdPath, serverPath] = [etcdBinary(), apiServerBinary()]

describe.skipIf(!etcdPath || !serverPath)('with a real API server', () => {
  let etcd: EtcdCluster
  let server: ApiServer
  beforeAll(async () => {
    etcd = await EtcdCluster.start(etcdPath, 1)
    server = await ApiServer.start(serverPath, etcd)
    await server.client.create({
      apiVersion: 'v1',
      kind: 'Namespace',
      metadata: { name: probeNamespace },
    })

    for (const namespace of ['default', probeNamespace]) {
      await server.client.apply({
        apiVersion: 'v1',
        kind: 'ServiceAccount',
        metadata: { name: 'default', namespace },
      })
    }
  })

  afterAll(async () => {
    await server?.stop()
    await etcd?.stop()
  })

  describe('an application that has lost its pod on a changed node', () => {
    /**
     * A StatefulSet with a ready pod on the node of its name, and one on another node. Its status
     * never follows them.
     */
    const createApplication = async (name, status = {}) => {
      const { client } = server
      const type = { apiVersion: 'apps/v1', kind: 'StatefulSet' }
      const [labels, containers] = [{ name }, [{ name, image: 'none' }]]

      const spec = {
        replicas: 2,
        selector: { matchLabels: labels },
        template: { metadata: { labels }, spec: { containers } },
      }

      const owner = await client.create({ ...type, metadata: { name, namespace: 'default' }, spec })
      const path = await client.getObjectPath(owner)
      await client.patch(`${path}/status`, {
        status: {
          observedGeneration: 1,
          replicas: 2,
          readyReplicas: 2,
          updatedReplicas: 2,
          ...status,
        },
      })

      const ownerReferences = [{ ...type, name, uid: owner.metadata.uid, controller: true }]

      const startOn = async (nodeName) => {
        const metadata = { generateName: `${name}-`, namespace: 'default', labels, ownerReferences }
        const pod = await client.getObjectPath(
          await client.create({
            apiVersion: 'v1',
            kind: 'Pod',
            metadata,
            spec: { nodeName, containers },
          }),
        )

        await client.patch(`${pod}/status`, {
          status: { conditions: [{ type: 'Ready', status: 'True' }] },
        })
        return pod
      }

      return { path, startOn, here: await startOn(name), elsewhere: await startOn('other') }
    }

    const describeDegradedApplications = async (client, node, baseline) =>
      (await findDegradedApplications(client, node, baseline)).map(describeDegradation)

    const resolutions = {
      replaced: ({ startOn }) => startOn('other'),
      scaled: ({ path }) => server.client.patch(path, { spec: { replicas: 1 } }),
      changed: ({ path }) =>
        server.client.patch(path, {
          spec: { template: { metadata: { labels: { version: '2' } } } },
        }),
      deleted: ({ path }) => server.client.delete(path),
    }

    it.each(Object.entries(resolutions))('is degraded until it is %s', async (name, resolve) => {
      const { client } = server
      const application = await createApplication(name)
      const before = await listNodeApplications(client, name)

      await client.delete(application.elsewhere, { graceMs: 0 })
      expect(await describeDegradedApplications(client, name, before)).toEqual([])

      await application.startOn('other')
      await client.delete(application.here, { graceMs: 0 })
      expect(await describeDegradedApplications(client, name, before)).toEqual([
        `StatefulSet default/${name} has 1 of 2 pods ready`,
      ])

      await resolve(application)
      expect(await describeDegradedApplications(client, name, before)).toEqual([])
    })

    it('needs only one ready pod if it was rolling out', async () => {
      await createApplication('rolling', { updatedReplicas: 1 })
      expect(await listNodeApplications(server.client, 'rolling')).toMatchObject([{ ready: 1 }])
    })
  })

  describe('a new configuration of a node on which a quota allows no test pod', () => {
    const path = configSmokeTestPaths['machines/configure']
    beforeAll(async () => {
      await server.client.create({
        apiVersion: 'v1',
        kind: 'Node',
        metadata: { name: 'w-1' },
        status: { conditions: [{ type: 'Ready', status: 'True' }] },
      })

      const [metadata, hard] = [{ name: 'none', namespace: probeNamespace }, { pods: '0' }]
      const quota = await server.client.create({
        apiVersion: 'v1',
        kind: 'ResourceQuota',
        metadata,
        spec: { hard },
      })

      await server.client.patch(`${await server.client.getObjectPath(quota)}/status`, {
        status: { hard, used: hard },
      })
      await vi.waitUntil(() => findTestPodRejection(server.client, demo, {}), { timeout: 30_000 })
    })

    /**
     * A machine that would not survive a reboot with the configuration `bad`, and whose haproxy
     * would not in any case.
     */
    const setUpMachine = async (content, { acceptLoss = true, isRecordOld = false } = {}) => {
      const fleet = fakeFleet(demo.machines, (script, { files, scripts }) => {
        if (script.startsWith('rm -f ')) files.delete(script.slice('rm -f '.length))
        if (script.startsWith('find ')) return { stdout: isRecordOld ? path : '' }

        const missing =
          String(files.get(kubeletConfigPath).content) === 'bad' ? 'boot /absent is missing\n' : ''
        return {
          stdout: `rejected haproxy [ALERT] (${scripts.length})\n${missing}end\n`,
        }
      })

      const machine = fleet.machine('w-1')
      await machine.write([{ path: kubeletConfigPath, content }])

      const notes = []
      const ctx = createAddonContext(server, undefined, {
        fleet,
        facts: async () => ({
          files: machine.digests(),
          units: { 'kubelet.service': 'active' },
          versions: {},
        }),
        bundleVersions: {},
        acceptLoss,
        inService: async () => true,
        desired: async () => [],
        invalidateCache: () => {},
        emit: ({ text }) => notes.push(text),
      })

      const configuration = () => machine.read(kubeletConfigPath)

      const buildWriteStep = (desired, afterwards = () => {}) => ({
        observe: async () =>
          (await configuration()) === desired
            ? { state: 'done' }
            : {
                state: 'todo',
                reason: 'differs',
                differences: [{ of: kubeletConfigPath, action: 'update', lines: [`+${desired}`] }],
              },
        run: () => machine.write([{ path: kubeletConfigPath, content: desired }]).then(afterwards),
      })

      const runInterrupted = (desired) => {
        const work = buildWriteStep(desired, () => Promise.reject(new Error('connection lost')))
        const earlierCtx = { ...ctx, fleet: { machine: () => machine } }
        return expect(withConfigSmokeTest(work, path).run(earlierCtx, 'w-1')).rejects.toThrow(
          'connection lost',
        )
      }

      return {
        notes,
        configuration,
        runInterrupted,
        observe: (desired) =>
          withConfigSmokeTest(buildWriteStep(desired), path).observe(ctx, 'w-1'),
        run: (desired, wrap = withConfigSmokeTest) =>
          wrap(buildWriteStep(desired), path).run(ctx, 'w-1'),
      }
    }

    it('is refused by the plan and by the step without --accept-loss', async () => {
      const { run, observe, configuration } = await setUpMachine('good', { acceptLoss: false })
      const problem = { code: problemCodes['node-not-testable'] }

      expect((await observe('better')).losses).toMatchObject([{ loses: 'test', problem }])
      expect(await catchProblem(run('better'))).toMatchObject(problem)
      expect(await configuration()).toBe('good')
    })

    it('is not compared with a baseline that has expired', async () => {
      const { run, runInterrupted, notes } = await setUpMachine('good', { isRecordOld: true })
      await runInterrupted('bad')

      await run('bad')

      expect(notes.at(-1)).toMatch(/a reboot is not tested.*interrupted/)
    })

    it.each(['good', 'bad'])(
      'stays if the node is no worse than with a %s one, and names what is not tested',
      async (previous) => {
        const { run, observe, notes } = await setUpMachine(previous)

        await run('better')

        expect(await observe('better')).toEqual({ state: 'done' })
        expect(notes).toEqual([expect.stringMatching(/new pods is not tested.*exceeded quota/)])
      },
    )

    it('is evaluated and rolled back by the run after an interrupted one', async () => {
      const { run, observe, runInterrupted, configuration } = await setUpMachine('good')
      await runInterrupted('bad')

      expect(await observe('bad')).toMatchObject({ state: 'todo', interrupts: ['kubelet'] })
      expect(await catchProblem(run('bad'))).toMatchObject({
        code: problemCodes['configuration-taken-back'],
        data: { reason: '/absent is missing', log: '' },
      })
      expect([await configuration(), await observe('good')]).toEqual(['good', { state: 'done' }])
    })

    it('rolls back to the last one that was evaluated, after several that were not', async () => {
      const { run, runInterrupted, configuration } = await setUpMachine('good')
      await runInterrupted('unknown')

      await catchProblem(run('bad'))

      expect(await configuration()).toBe('good')
    })

    it('never rolls back to one from before an upgrade', async () => {
      const { run, runInterrupted, configuration } = await setUpMachine('good')
      await runInterrupted('unknown')
      await run('upgraded', withoutSmokeTest)

      await catchProblem(run('bad'))

      expect(await configuration()).toBe('upgraded')
    })
  })
})
