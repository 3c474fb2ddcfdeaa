import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, beforeAll, describe, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { describeUnreadyAddons } from '../../../../src/features/addons/observe.js'
import { builtInObjects } from '../../../../src/features/addons/render/built-in.js'
import { reconcileBuiltIn, reconcileManifests } from '../../../../src/features/addons/steps/sets.js'
import { problemCodes } from '../../../../src/model/problem-codes.js'
import { ApiServer, apiServerBinary } from '../../../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../../../client/support/etcd-cluster.js'
import { blockSecrets, catchProblem, createAddonContext, objects } from '../support/addons.js'

const { configMap, claim, secret, crd, widget, deployment, namespace } = objects

describe.skipIf(!etcdBinary() || !apiServerBinary())(
  'add-ons in a real API server without controllers',
  () => {
    const dir = mkdtempSync(join(tmpdir(), 'quorate-addons-'))
    let etcd: EtcdCluster
    let server: ApiServer
    const ctx = (addons, overrides = {}) => createAddonContext(server, addons, overrides)

    const withObjects = (resources, overrides = {}, timeoutSeconds = 120) => {
      const path = join(mkdtempSync(join(dir, 'm')), 'objects.yaml')
      writeFileSync(path, resources.map((object) => stringify(object)).join('---\n'))
      return ctx({ manifests: [path], timeoutSeconds }, overrides)
    }

    const find = async (object) => server.client.find(await server.client.getObjectPath(object))

    const exists = async (object) => {
      const live = await find(object)
      return live !== undefined && !live.metadata.deletionTimestamp
    }

    const apply = (context) => reconcileManifests.run(context, '')
    const plan = (context) => reconcileManifests.observe(context, '')

    beforeAll(async () => {
      etcd = await EtcdCluster.start(etcdBinary(), 1)
      server = await ApiServer.start(apiServerBinary(), etcd)
    }, 180_000)
    afterEach(async () => {
      await apply(ctx(undefined, { acceptLoss: true }))
      expect(await plan(ctx(undefined))).toEqual({ state: 'done' })
    }, 60_000)

    afterAll(async () => {
      await server?.stop()
      await etcd?.stop()
      rmSync(dir, { recursive: true })
    })

    it.each([
      ['corrected', [objects.webhook('services')]],
      ['removed', []],
    ])('are applied while their webhook rejects all Secrets, if it is %s', async (_, webhooks) => {
      await apply(withObjects([objects.webhook('pods')]))
      await blockSecrets(server, undefined)

      const repair = withObjects([...webhooks, secret('new')])
      await apply(repair)

      expect(await plan(repair)).toEqual({ state: 'done' })
      expect(await exists(objects.webhook())).toBe(webhooks.length > 0)
    })

    it('keep a removed webhook in force if it rejects none of their writes, and they fail', async () => {
      await apply(withObjects([objects.webhook('pods')]))

      await catchProblem(apply(withObjects([configMap('Invalid_Name')])))

      expect(await exists(objects.webhook())).toBe(true)
    })

    it('are created, changed and deleted as the plan shows', async () => {
      const first = withObjects([configMap('a', 'one'), configMap('b')])
      expect((await plan(first)).differences.map(({ action }) => action)).toEqual([
        'create',
        'create',
      ])

      await apply(first)
      expect(await plan(first)).toEqual({ state: 'done' })

      const second = withObjects([configMap('a', 'two')])
      expect((await plan(second)).differences).toEqual([
        {
          of: 'ConfigMap a',
          action: 'update',
          lines: expect.arrayContaining(['-  text: one', '+  text: two']),
        },
        { of: 'ConfigMap default/b', action: 'delete', lines: [] },
      ])

      await apply(second)
      expect([(await find(configMap('a'))).data.text, await exists(configMap('b'))]).toEqual([
        'two',
        false,
      ])
    })

    it('survive if only the default namespace is spelt out', async () => {
      await apply(withObjects([configMap('c')]))
      const { uid } = (await find(configMap('c'))).metadata

      await apply(withObjects([configMap('c', 'x', 'default')]))

      expect((await find(configMap('c'))).metadata.uid).toBe(uid)
    })

    it('never delete what they did not create', async () => {
      await server.client.create(configMap('theirs'))
      await apply(withObjects([configMap('theirs'), namespace('default')]))

      await apply(ctx(undefined, { acceptLoss: true }))

      expect(await exists(configMap('theirs'))).toBe(true)
    })

    it('delete volumes, CRDs and non-empty namespaces only with permission', async () => {
      const declaredObjects = [
        widget('w'),
        claim('data'),
        crd,
        namespace('full'),
        namespace('empty'),
        configMap('own', 'x', 'empty'),
      ]

      await apply(withObjects(declaredObjects))
      await server.client.create(widget('theirs', 'full'))

      expect(
        (await plan(ctx(undefined))).losses.map(
          ({ application, problem }) => `${application}: ${problem.data.what}`,
        ),
      ).toEqual([
        'Widget default/w: any data that this kind stands for',
        'PersistentVolumeClaim default/data: its volume',
        'CustomResourceDefinition widgets.example.com: all objects of this kind',
        'Namespace full: everything in it, such as Widget theirs',
      ])
      expect((await catchProblem(apply(ctx(undefined)))).code).toBe(
        problemCodes['addon-removal-loses'],
      )
      expect(await Promise.all(declaredObjects.map(exists))).not.toContain(false)

      await server.client.patch(await server.client.getObjectPath(claim('data')), {
        metadata: { labels: { 'quorate.dev/prune': null } },
      })
      await apply(ctx(undefined, { acceptLoss: true }))

      expect(await Promise.all([claim('data'), namespace('full'), crd].map(exists))).toEqual([
        true,
        false,
        false,
      ])
    })

    it('show no value of a Secret, not even if it is rejected', async () => {
      await apply(withObjects([secret('first-word')]))

      const status = await plan(withObjects([secret('second-word')]))
      expect(status.differences).toEqual([{ of: 'Secret login', action: 'update', lines: [] }])

      const failure = await catchProblem(
        apply(
          withObjects([{ ...secret(''), stringData: undefined, data: { pin: 73914628 } }], {}, 1),
        ),
      )

      expect([failure.code, JSON.stringify(failure).includes('73914628')]).toEqual([
        problemCodes['addon-not-applied'],
        false,
      ])
    })

    it('delete nothing while an object is rejected, and forget nothing that was created meanwhile', async () => {
      await apply(withObjects([configMap('old')]))

      const failure = await catchProblem(
        apply(withObjects([configMap('new'), configMap('No Name')])),
      )

      expect(failure.data.of).toBe('ConfigMap No Name')
      expect([await exists(configMap('old')), await exists(configMap('new'))]).toEqual([true, true])

      await apply(ctx(undefined))
      expect([await exists(configMap('old')), await exists(configMap('new'))]).toEqual([
        false,
        false,
      ])
    })

    it('are awaited again by the next run, until they are ready', async () => {
      const context = withObjects([deployment], {}, 1)
      expect((await catchProblem(apply(context))).code).toBe(problemCodes['addon-not-ready'])
      expect(await plan(context)).toMatchObject({
        state: 'todo',
        reason: 'the last change has not finished',
      })
      expect(await describeUnreadyAddons(server.client, context.cluster, {})).toEqual([
        expect.stringMatching(/^Deployment default\/web: /),
      ])

      const status = { observedGeneration: 1, replicas: 1, readyReplicas: 1, updatedReplicas: 1 }
      await server.client.patch(`${await server.client.getObjectPath(deployment)}/status`, {
        status,
      })
      await apply(context)
      expect([
        await plan(context),
        await describeUnreadyAddons(server.client, context.cluster, {}),
      ]).toEqual([{ state: 'done' }, []])
    })

    it('refuse an object of quorate, and a manifest that has disappeared', async () => {
      expect(
        (await catchProblem(apply(withObjects([configMap('coredns', 'x', 'kube-system')])))).data
          .reason,
      ).toMatch(/declares it itself/)
      expect((await catchProblem(apply(ctx({ manifests: [join(dir, 'gone')] })))).code).toBe(
        problemCodes['unreadable-referenced-file'],
      )
    })

    it('that are built in are valid, keep the default StorageClass of the user, and are removed without a loss', async () => {
      const annotations = { 'storageclass.kubernetes.io/is-default-class': 'true' }
      const userStorageClass = {
        apiVersion: 'storage.k8s.io/v1',
        kind: 'StorageClass',
        metadata: { name: 'own', annotations },
        provisioner: 'x.example/y',
      }

      await server.client.create(userStorageClass)
      const enabled = ctx({ metricsServer: true, localStorage: true, timeoutSeconds: 1 })
      const declaredObjects = builtInObjects(enabled.cluster)

      // No pod runs here.
      expect((await catchProblem(reconcileBuiltIn.run(enabled, ''))).code).toBe(
        problemCodes['addon-not-ready'],
      )
      expect((await reconcileBuiltIn.observe(enabled, '')).differences).toEqual([])

      const { metadata } = await find({ ...userStorageClass, metadata: { name: 'local-path' } })
      expect(metadata.annotations['storageclass.kubernetes.io/is-default-class']).toBe('false')

      await reconcileBuiltIn.run(ctx(undefined), '')
      expect(await Promise.all(declaredObjects.map(exists))).not.toContain(true)
    })
  },
)
