import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, beforeEach, describe, expect, it, vi } from 'vitest'
import { wouldPreempt } from '../../../../src/features/addons/operate/volume-conditions.js'
import { deleteReleasedVolume } from '../../../../src/features/addons/steps/released-volumes.js'
import { reconcileBuiltIn, updateBuiltIn } from '../../../../src/features/addons/steps/sets.js'
import { runProcess } from '../../../../src/machine/process.js'
import { problemCodes } from '../../../../src/model/problem-codes.js'
import { packageFile } from '../../../../src/package.js'
import { ApiServer, apiServerBinary } from '../../../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../../../client/support/etcd-cluster.js'
import { catchProblem, createAddonContext } from '../support/addons.js'

const classesPath = '/apis/storage.k8s.io/v1/storageclasses'
const classPath = `${classesPath}/local-path`
const claimsPath = '/api/v1/namespaces/default/persistentvolumeclaims'
const defaultAnnotation = 'storageclass.kubernetes.io/is-default-class'

describe.skipIf(!etcdBinary() || !apiServerBinary())('local storage in a real API server', () => {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-volumes-'))
  let etcd: EtcdCluster
  let server: ApiServer

  const ctx = (volumeReclaimPolicy?: string, overrides = {}) =>
    createAddonContext(
      server,
      { localStorage: true, volumeReclaimPolicy, timeoutSeconds: 1 },
      overrides,
    )

  /** No pod runs here, so the work ends with its wait. */
  const apply = async (context, work = reconcileBuiltIn): Promise<void> =>
    expect((await catchProblem(work.run(context, ''))).code).toBe(problemCodes['addon-not-ready'])

  /** A context whose client calls `intercept` before each call of one method. */
  const intercepting = (context, method: string, intercept: (subject) => unknown) => {
    const get = (client, name: string) => {
      if (typeof client[name] !== 'function') return client[name]

      return async (...args: unknown[]) => {
        if (name === method) await intercept(args[0])
        return client[name](...args)
      }
    }

    return { ...context, api: async () => new Proxy(server.client, { get }) }
  }

  const volumePath = (name: string): string => `/api/v1/persistentvolumes/${name}`
  const readPolicy = async (name: string): Promise<string> =>
    (await server.client.get(volumePath(name))).spec.persistentVolumeReclaimPolicy

  const setPolicy = (name: string, persistentVolumeReclaimPolicy: string) =>
    server.client.patch(
      volumePath(name),
      { spec: { persistentVolumeReclaimPolicy } },
      { manager: 'kubectl-patch' },
    )

  const createClaim = (name: string, { pod = '', volumeName = undefined } = {}) =>
    server.client.create({
      apiVersion: 'v1',
      kind: 'PersistentVolumeClaim',
      metadata: {
        name,
        namespace: 'default',
        annotations: { 'volume.kubernetes.io/storage-provisioner': 'rancher.io/local-path' },
        ownerReferences: pod
          ? [{ apiVersion: 'v1', kind: 'Pod', name: pod, uid: randomUUID() }]
          : [],
      },
      spec: {
        accessModes: ['ReadWriteOnce'],
        resources: { requests: { storage: '1Mi' } },
        volumeName,
      },
    })

  /** As the provisioner does. Returns the name of the volume. */
  const provision = async ({ metadata }, policy: string, storageClassName = 'local-path') => {
    const { uid, name: claim } = metadata
    const name = `pvc-${uid}`
    const onNode = { key: 'kubernetes.io/hostname', operator: 'In', values: ['w-1'] }
    const annotations = { 'pv.kubernetes.io/provisioned-by': 'rancher.io/local-path' }
    const spec = {
      storageClassName,
      persistentVolumeReclaimPolicy: policy,
      accessModes: ['ReadWriteOnce'],
      capacity: { storage: '1Mi' },
      claimRef: { uid, namespace: 'default', name: claim },
      local: { path: join(dir, `${name}_default_${claim}`) },
      nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [onNode] }] } },
    }

    await server.client.raw('POST', '/api/v1/persistentvolumes?fieldManager=provisioner', {
      body: { apiVersion: 'v1', kind: 'PersistentVolume', metadata: { name, annotations }, spec },
    })
    return name
  }

  beforeAll(async () => {
    etcd = await EtcdCluster.start(etcdBinary(), 1)
    server = await ApiServer.start(apiServerBinary(), etcd, {
      'authorization-mode': 'RBAC',
      // No controller would remove their finalizers and taints.
      'disable-admission-plugins': 'StorageObjectInUseProtection,TaintNodesByCondition',
    })
  }, 180_000)

  afterAll(async () => {
    await server?.stop()
    await etcd?.stop()
    rmSync(dir, { recursive: true })
  })

  describe('a cluster whose class deletes volumes', { timeout: 60_000 }, () => {
    beforeEach(async () => {
      for (const path of [classesPath, claimsPath, '/api/v1/persistentvolumes']) {
        await server.client.delete(path)
      }
      await apply(ctx('Delete'))
    }, 60_000)

    it('retains them afterwards, except those that are ephemeral, chosen, or of another class', async () => {
      const volumes = [
        await provision(await createClaim('data'), 'Delete'),
        await provision(await createClaim('data-db-0', { pod: 'db-0' }), 'Delete'),
        await provision(await createClaim('job-scratch', { pod: 'job' }), 'Delete'),
        await provision(await createClaim('other'), 'Delete', 'other'),
        await provision(await createClaim('chosen'), 'Retain'),
      ]
      await setPolicy(volumes[4], 'Delete')

      const { differences } = await reconcileBuiltIn.observe(ctx('Retain'), '')
      expect(differences.flatMap(({ lines }) => lines)).toContain('+reclaimPolicy: Retain')
      expect(differences.filter(({ of }) => of.startsWith('PersistentVolume'))).toHaveLength(2)

      await apply(ctx('Retain'))

      expect((await server.client.get(classPath)).reclaimPolicy).toBe('Retain')
      expect((await Promise.all(volumes.map(readPolicy))).join()).toBe(
        'Retain,Retain,Delete,Delete,Delete',
      )
      expect((await reconcileBuiltIn.observe(ctx('Retain'), '')).differences).toEqual([])
    })

    it.each([
      ['a command other than apply', 'Retain', updateBuiltIn],
      ['an apply that leaves the default for later', undefined, reconcileBuiltIn],
    ])('stays as it is in %s', async (_, policy, work) => {
      const volume = await provision(await createClaim('data'), 'Delete')
      const before = await server.client.get(classPath)

      expect((await work.observe(ctx(policy), '')).differences).toEqual([])
      await apply(ctx(policy), work)

      expect([await server.client.get(classPath), await readPolicy(volume)]).toEqual([
        before,
        'Delete',
      ])
    })

    it.each([
      ['apply', reconcileBuiltIn],
      ['another command', updateBuiltIn],
    ])('gets its class back with its edits from %s, after a kill without one', async (_, work) => {
      const annotations = { [defaultAnnotation]: 'false', note: 'mine' }
      await server.client.patch(classPath, { metadata: { annotations } }, { manager: 'kubectl' })

      const killed = intercepting(ctx('Retain'), 'create', () => {
        throw new Error('killed')
      })
      await expect(reconcileBuiltIn.run(killed, '')).rejects.toThrow('killed')
      expect(await server.client.find(classPath)).toBeUndefined()

      await apply(ctx('Retain'), work)

      expect(await server.client.get(classPath)).toMatchObject({
        reclaimPolicy: 'Retain',
        metadata: { annotations },
      })
    })

    it('waits with the default while no node has room for the new provisioner', async () => {
      const addNode = (name: string, cpu: string, taints = []) =>
        server.client.create({
          apiVersion: 'v1',
          kind: 'Node',
          metadata: { name },
          spec: { taints },
          status: { capacity: { cpu, memory: '1Gi', pods: '10' } },
        })
      const { cluster } = ctx('Retain')

      await addNode('full', '5m')
      await addNode('reserved', '2', [{ key: 'gpu', effect: 'NoSchedule' }])
      expect(await wouldPreempt(server.client, cluster)).toBe(true)

      await addNode('free', '2')
      expect(await wouldPreempt(server.client, cluster)).toBe(false)
    })

    it('does not displace a default class that was added later', async () => {
      await new Promise((resolve) => setTimeout(resolve, 1000))
      await server.client.create({
        apiVersion: 'storage.k8s.io/v1',
        kind: 'StorageClass',
        metadata: { name: 'own', annotations: { [defaultAnnotation]: 'true' } },
        provisioner: 'x.example/y',
      })

      await apply(ctx('Retain'))

      expect((await server.client.get(classPath)).metadata.annotations[defaultAnnotation]).toBe(
        'false',
      )
    })
  })

  it('has a sidecar that lets ephemeral volumes end with their pods, and no others', async () => {
    await apply(ctx('Retain'))
    const account = 'local-path-storage/serviceaccounts/local-path-provisioner-service-account'
    const { body } = await server.client.raw('POST', `/api/v1/namespaces/${account}/token`, {
      body: { spec: {} },
    })
    writeFileSync(join(dir, 'token'), JSON.parse(String(body)).status.token)
    writeFileSync(join(dir, 'ca.crt'), etcd.authority.ca)

    const bind = ({ metadata }) =>
      server.client.patch(`${claimsPath}/${metadata.name}`, {
        metadata: { annotations: { 'pv.kubernetes.io/bind-completed': 'yes' } },
      })

    const addBoundVolume = async (name: string, options = {}, className = 'local-path') => {
      const claim = await createClaim(name, options)
      const volume = await provision(claim, 'Retain', className)
      await bind(claim)
      return volume
    }

    const waitForMark = (volume: string) =>
      vi.waitFor(async () => expect(await readPolicy(volume)).toBe('Delete'), 30_000)

    const earlier = await addBoundVolume('early-scratch', { pod: 'early' })
    const script = packageFile('guest/services/ephemeral-volumes.sh')
    const sidecar = spawn('sh', [script, 'rancher.io/local-path', 'local-path', dir], {
      env: {
        PATH: process.env.PATH,
        KUBERNETES_SERVICE_HOST: '127.0.0.1',
        KUBERNETES_SERVICE_PORT: String(server.port),
      },
      detached: true,
      stdio: 'ignore',
    })

    try {
      await waitForMark(earlier)
      await setPolicy(earlier, 'Retain')
      await server.client.delete(`${claimsPath}/early-scratch`)

      const kept = [
        earlier,
        await addBoundVolume('database'),
        await addBoundVolume('data-db-1', { pod: 'db-1' }),
        await addBoundVolume('own-scratch', { pod: 'own' }, 'other'),
      ]
      await bind(await createClaim('typo-scratch', { pod: 'typo', volumeName: kept[1] }))
      await waitForMark(await addBoundVolume('late-scratch', { pod: 'late' }))

      const brief = await createClaim('brief-scratch', { pod: 'brief' })
      await server.client.delete(`${claimsPath}/brief-scratch`)
      await waitForMark(await provision(brief, 'Retain'))

      expect(await Promise.all(kept.map(readPolicy))).toEqual(kept.map(() => 'Retain'))
    } finally {
      process.kill(-sidecar.pid, 'SIGKILL')
    }
  }, 120_000)

  describe('a released volume', { timeout: 60_000 }, () => {
    const machine = {
      sh: (stdin: string) => runProcess(['sh'], { stdin }),
      exec: (argv) => runProcess(argv),
    }
    const context = () => ctx('Retain', { fleet: { machine: () => machine } })

    const release = async () => {
      const name = await provision({ metadata: { name: 'gone', uid: randomUUID() } }, 'Retain')
      await server.client.patch(`${volumePath(name)}/status`, { status: { phase: 'Released' } })

      const path = join(dir, `${name}_default_gone`)
      mkdirSync(path)
      return { name, claim: 'default/gone', machine: 'w-1', path }
    }

    const findParts = async ({ name, path }) => [
      (await server.client.find(volumePath(name))) !== undefined,
      existsSync(path),
    ]

    it('is deleted, also if an interrupted run has left only its directory', async () => {
      const [whole, half] = [await release(), await release()]
      await server.client.delete(volumePath(half.name))

      for (const volume of [whole, half]) {
        await deleteReleasedVolume(context(), volume)
        expect(await findParts(volume)).toEqual([false, false])
      }
    })

    it('stays if it is reserved for a claim immediately before its deletion', async () => {
      const volume = await release()
      const racing = intercepting(context(), 'delete', (path) =>
        server.client.patch(path, { spec: { claimRef: { uid: null } } }),
      )

      const { code } = await catchProblem(deleteReleasedVolume(racing, volume))

      expect(code).toBe(problemCodes['volume-not-released'])
      expect(await findParts(volume)).toEqual([true, true])
    })

    it('stays if a claim asks for it', async () => {
      const volume = await release()
      await createClaim('asking', { volumeName: volume.name })

      await catchProblem(deleteReleasedVolume(context(), volume))

      expect(await findParts(volume)).toEqual([true, true])
    })
  })
})
