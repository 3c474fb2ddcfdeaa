import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest'
import { listSecretForms } from '../../../src/backup/secret-keys.js'
import { KubernetesClient } from '../../../src/client/kubernetes.js'
import {
  generateEncryptionKey,
  saveEncryption,
  startWithKey,
  withReadKey,
  withWriteForm,
} from '../../../src/features/encryption/pki.js'
import { rewriteSecrets } from '../../../src/features/encryption/steps/rewrite-secrets.js'
import { findBaselineViolations } from '../../../src/features/hardening/steps/baseline.js'
import {
  exemptWorkloads,
  removeExemptions,
} from '../../../src/features/hardening/steps/pod-security.js'
import { mergeComponentParts } from '../../../src/render/control-plane-parts.js'
import { partsDir } from '../../../src/render/part.js'
import { ApiServer, apiServerBinary } from '../../client/support/api-server.js'
import { loopbackDial } from '../../client/support/dial.js'
import { EtcdCluster, etcdBinary } from '../../client/support/etcd-cluster.js'
import { stacked } from '../../render/support/clusters.js'

const container = { name: 'c', image: 'none.invalid/none' }
const withContainer = (overrides) => ({ containers: [{ ...container, ...overrides }] })
const withContext = (securityContext) => withContainer({ securityContext })
const sysctl = (name) => ({ securityContext: { sysctls: [{ name, value: '1' }] } })

const specs = [
  {},
  { hostNetwork: true },
  { hostPID: true },
  { hostIPC: true },
  { volumes: [{ name: 'v', hostPath: { path: '/' } }] },
  { volumes: [{ name: 'v', emptyDir: {} }] },
  { initContainers: [{ ...container, name: 'init', securityContext: { privileged: true } }] },
  { securityContext: { seccompProfile: { type: 'Unconfined' } } },
  { securityContext: { runAsUser: 0, seccompProfile: { type: 'RuntimeDefault' } } },
  ...['net.core.somaxconn', 'net.ipv4.tcp_rmem', 'net.ipv4.ping_group_range'].map(sysctl),
  ...[{ hostPort: 80 }, {}].map((port) =>
    withContainer({ ports: [{ containerPort: 80, ...port }] }),
  ),
  ...[{ host: '192.0.2.1' }, {}].map((host) =>
    withContainer({ readinessProbe: { tcpSocket: { port: 80, ...host } } }),
  ),
  withContainer({ lifecycle: { preStop: { httpGet: { host: '192.0.2.1', port: 80 } } } }),
  ...['NET_ADMIN', 'NET_RAW', 'SETPCAP', 'CHOWN'].map((name) =>
    withContext({ capabilities: { add: [name] } }),
  ),
  ...['Unconfined', 'RuntimeDefault'].map((type) => withContext({ appArmorProfile: { type } })),
  ...[{ type: 'spc_t' }, { type: 'container_init_t' }, { user: 'u' }, { level: 's0' }].map(
    (seLinuxOptions) => withContext({ seLinuxOptions }),
  ),
]

describe.skipIf(!etcdBinary() || !apiServerBinary())(
  'an API server with the hardened profile',
  () => {
    const cluster = stacked({ security: { profile: 'hardened' } })
    const [firstKey, secondKey] = [generateEncryptionKey(), generateEncryptionKey()]
    let etcdCluster: EtcdCluster
    let server: ApiServer

    const ctx = {
      cluster,
      api: async () => server.client,
      resetApiClient: () => {},
      inService: async () => true,
      emit: vi.fn(),
    }

    const create = (kind, namespace, name, rest = {}, apiVersion = 'v1') =>
      server.client.create({ apiVersion, kind, metadata: { name, namespace }, ...rest })

    const isAdmitted = async (namespace: string, spec: object): Promise<boolean> => {
      const body = {
        apiVersion: 'v1',
        kind: 'Pod',
        metadata: { name: 'p' },
        spec: { containers: [container], ...spec },
      }

      const response = await server.client.raw(
        'POST',
        `/api/v1/namespaces/${namespace}/pods?dryRun=All`,
        { body },
      )
      if (response.status !== 201) expect(String(response.body)).toContain('violates PodSecurity')

      return response.status === 201
    }

    const start = async (encryption): Promise<void> => {
      const dir = etcdCluster.directory
      await saveEncryption(dir, encryption)

      const { flags, files } = mergeComponentParts(cluster, 'apiServer', cluster.machines[0])
      for (const file of files) {
        writeFileSync(
          join(dir, file.name),
          file.content ?? (await file.secret({ dir, readOnly: false })),
        )
      }

      const localFlags = Object.fromEntries(
        Object.entries(flags).map(([flag, value]) => [flag, value.replace(partsDir, dir)]),
      )
      await server?.stop()

      const extraFlags = {
        'audit-log-path': join(dir, 'audit.log'),
        'disable-admission-plugins': 'ServiceAccount',
      }
      server = await ApiServer.start(apiServerBinary(), etcdCluster, {
        ...localFlags,
        ...extraFlags,
      })
    }

    beforeAll(async () => {
      etcdCluster = await EtcdCluster.start(etcdBinary(), 1)
      await start(startWithKey(firstKey))
    })
    afterAll(async () => {
      await server?.stop()
      await etcdCluster?.stop()
    })

    it('rejects exactly the pods for which quorate predicts it', async () => {
      for (const spec of specs) {
        expect(findBaselineViolations({ spec }).length === 0, JSON.stringify(spec)).toBe(
          await isAdmitted('default', spec),
        )
      }
      expect(await isAdmitted('kube-system', { hostNetwork: true })).toBe(true)
    })

    it('serves anonymous requests only at the health paths', async () => {
      const anonymous = new KubernetesClient({
        host: '127.0.0.1',
        port: server.port,
        tls: { ca: etcdCluster.authority.ca },
        dial: loopbackDial(),
      })

      const paths = ['/readyz', '/readyz?verbose', '/livez', '/healthz', '/version', '/api']
      const responses = await Promise.all(paths.map((path) => anonymous.raw('GET', path)))
      anonymous.close()

      expect(responses.map(({ status }) => status)).toEqual([200, 200, 200, 200, 401, 401])
    })

    it('exempts the namespaces of existing workloads once, and removes only its own labels', async () => {
      const template = { spec: { containers: [container], hostPID: true, restartPolicy: 'Never' } }

      const createCronJob = (namespace) =>
        create(
          'CronJob',
          namespace,
          'scan',
          { spec: { schedule: '@daily', jobTemplate: { spec: { template } } } },
          'batch/v1',
        )

      const readEnforceLabel = async (name) =>
        (await server.client.get(`/api/v1/namespaces/${name}`)).metadata.labels[
          'pod-security.kubernetes.io/enforce'
        ]

      for (const name of ['old', 'chosen', 'later']) await create('Namespace', undefined, name)
      await server.client.patch('/api/v1/namespaces/chosen', {
        metadata: { labels: { 'pod-security.kubernetes.io/enforce': 'privileged' } },
      })
      for (const name of ['old', 'chosen', 'kube-system']) await createCronJob(name)

      const { before, after } = exemptWorkloads(false)
      expect(await before.observe(ctx)).toMatchObject({
        reason: expect.stringContaining('next pod of CronJob old/scan (host namespaces). To'),
        differences: [{ of: 'Namespace old' }],
      })

      await after.run(ctx)
      await expect.poll(() => isAdmitted('old', template.spec)).toBe(true)

      await createCronJob('later')
      expect([await before.observe(ctx), await after.observe(ctx)]).toEqual([
        { state: 'done' },
        { state: 'done' },
      ])

      await removeExemptions.run(ctx)
      expect([await readEnforceLabel('old'), await readEnforceLabel('chosen')]).toEqual([
        undefined,
        'privileged',
      ])
      expect(await removeExemptions.observe(ctx)).toEqual({ state: 'done' })
    })

    it('stores and logs Secrets without their content, and writes all of them again with the next key', async () => {
      for (let n = 0; n < 60; n++) {
        await create('Secret', 'default', `s-${n}`, {
          stringData: { word: 'sesame' },
          immutable: n % 2 === 0,
        })
      }

      expect(await listSecretForms(etcdCluster.client(0))).toEqual([firstKey.name])

      const readAuditLog = () => readFileSync(join(etcdCluster.directory, 'audit.log'), 'utf8')
      await expect.poll(readAuditLog).toContain('"name":"s-59"')
      expect(readAuditLog()).not.toMatch(new RegExp(`sesame|${btoa('sesame')}`))

      await start(withWriteForm(withReadKey(startWithKey(firstKey), secondKey), secondKey.name))
      await server.client.patch('/api/v1/namespaces/default/secrets/s-9', {
        metadata: { labels: { a: 'b' } },
      })

      expect(await listSecretForms(etcdCluster.client(0))).toEqual(
        [firstKey.name, secondKey.name].sort(),
      )
      expect(await rewriteSecrets(ctx)).toBe(60)
      expect(await listSecretForms(etcdCluster.client(0))).toEqual([secondKey.name])
      expect((await server.client.get('/api/v1/namespaces/default/secrets/s-0')).data).toEqual({
        word: btoa('sesame'),
      })
    })
  },
)
