import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { loadCluster } from '../../src/config/load.js'
import { survivesLoss } from '../../src/config/survives.js'
import { getTiming } from '../../src/config/timing.js'
import { toYaml } from '../../src/config/to-yaml.js'
import { validateHostedFiles } from '../../src/features/hosted/operate/validate-files.js'
import { getProblemTexts } from '../../src/model/codes.js'
import { restoreSecretFiles } from '../../src/operate/backup/restored-files.js'
import { validateLowerQuota } from '../../src/operate/reconcile/validation/etcd-quota.js'
import { loadPartFiles, withPartFiles } from '../../src/pki/part-files.js'
import { flagFiles } from '../../src/render/backup.js'
import { mergeComponentParts } from '../../src/render/control-plane-parts.js'
import { optionalPatches } from '../../src/render/patches.js'

const dir = mkdtempSync(join(tmpdir(), 'quorate-files-'))
afterAll(() => rmSync(dir, { recursive: true }))

const buildControlPlanes = (count: number) =>
  Array.from({ length: count }, (_, i) => ({
    name: `cp-${i}`,
    address: `10.99.0.2${i}`,
    roles: ['control-plane', 'etcd', 'balancer'],
  }))

const load = (spec, files = {}) => {
  for (const [name, text] of Object.entries(files)) writeFileSync(join(dir, name), text)
  const fullSpec = { endpoint: { address: '10.99.0.10' }, machines: buildControlPlanes(3), ...spec }
  const loaded = loadCluster(
    stringify({
      apiVersion: 'quorate.dev/v1alpha1',
      kind: 'Cluster',
      metadata: { name: 'a' },
      spec: fullSpec,
    }),
    join(dir, 'c.yaml'),
  )

  const errors = loaded.problems
    .filter(({ severity }) => severity === 'error')
    .map((problem) => `${getProblemTexts(problem).message}; ${getProblemTexts(problem).remedy}`)
  return { cluster: loaded.cluster, errors: errors.join('\n').replaceAll(`${dir}/`, '') }
}

const withFile = (flag: string, text: string, component = 'apiServer') =>
  load({ controlPlane: { files: { [component]: { [flag]: 'f.yaml' } } } }, { 'f.yaml': text })

const renderEncryptionConfig = (name: string) =>
  `apiVersion: v1\nkind: EncryptionConfiguration\nresources:\n- resources: [secrets]\n  providers: [{ aescbc: { keys: [{ name: ${name}, secret: c2VjcmV0 }] } }]\n`

it.each([
  ['audit-policy-file', 'kind: Policy\nrules: [\n  a: b: c', /^f.yaml:3:\d+: it is not valid YAML/],
  ['audit-policy-file', '', /it is empty/],
  ['admission-control-config-file', 'apiVersion: v1\nkind: Policy', /^f.yaml:2:7: kind/],
  [
    'authentication-config',
    'apiVersion: v1\nkind: AuthenticationConfiguration\nanonymous: { enabled: false }',
    /^f.yaml:3:1: .*readyz/,
  ],
  [
    'authorization-config',
    'apiVersion: v1\nkind: AuthorizationConfiguration\nauthorizers: [{ type: Node }]',
    /RBAC/,
  ],
  [
    'encryption-provider-config',
    renderEncryptionConfig('a').replace('c2VjcmV0', 'not base64'),
    /^f.yaml:5:\d+: (?!.*not base64)/,
  ],
])('a faulty %s is refused with its own position', (flag, text, expected) =>
  expect(withFile(flag, text).errors).toMatch(expected),
)

it('a configuration of the scheduler must name its kubeconfig', () =>
  expect(
    withFile('config', 'apiVersion: v1\nkind: KubeSchedulerConfiguration', 'scheduler').errors,
  ).toContain('/etc/kubernetes/scheduler.conf'))

it('a missing file is refused once', () =>
  expect(
    load({ controlPlane: { files: { apiServer: { 'audit-policy-file': 'gone.yaml' } } } }).errors,
  ).toMatch(/^[^\n]*does not exist[^\n]*$/))

it('an audit log is mounted only if quorate has copied the policy', () => {
  const { cluster } = withFile(
    'audit-policy-file',
    'apiVersion: v1\nkind: Policy\nrules: [{ level: None }]',
  )
  const listWritablePaths = (variant) =>
    mergeComponentParts(variant, 'apiServer', variant.machines[0]).writes

  expect(listWritablePaths(cluster)).toEqual(['/var/log/kubernetes/audit'])
  expect(
    listWritablePaths({
      ...cluster,
      extraArgs: { apiServer: { 'audit-log-path': '/srv/audit/log' } },
    }),
  ).toEqual(['/srv/audit'])
  expect(
    listWritablePaths(
      load({
        controlPlane: {
          extraArgs: { apiServer: { 'audit-policy-file': '/etc/a', 'audit-log-path': '/srv/log' } },
        },
      }).cluster,
    ),
  ).toEqual([])
  expect(mergeComponentParts(cluster, 'apiServer').flags['audit-log-path']).toBe('-')
})

it('a secret file reaches machines, hosted pods and backups, but no record, and outlives its original', async () => {
  const { cluster } = withFile('encryption-provider-config', renderEncryptionConfig('a'))
  const store = { dir: join(dir, 'pki'), readOnly: false }
  expect(JSON.stringify(cluster) + toYaml(cluster)).not.toContain('c2VjcmV0')
  expect(flagFiles(cluster)).toEqual({
    'encryption-provider-config': '/etc/kubernetes/quorate/encryption-provider-config',
  })

  const files = await loadPartFiles(cluster, cluster.machines[0], store)
  expect(
    files.filter(({ content }) => content.includes('c2VjcmV0')).map(({ isSecret }) => isSecret),
  ).toEqual([true, true])

  rmSync(join(dir, 'f.yaml'))
  expect(await loadPartFiles(cluster, cluster.machines[0], store)).toEqual(files)
  expect((await withPartFiles(cluster, {}, store))['kube-apiserver']).toEqual({
    'encryption-provider-config': renderEncryptionConfig('a'),
  })

  writeFileSync(join(dir, 'f.yaml'), renderEncryptionConfig('b'))
  const [, mounted, patch] = await loadPartFiles(cluster, cluster.machines[0], store)
  expect(mounted.path).not.toBe(files[1].path)
  expect(patch.content).not.toBe(files[2].content)
})

it('a restore takes missing keys from the backup, and refuses other ones', async () => {
  const { cluster } = withFile('encryption-provider-config', renderEncryptionConfig('a'))
  const state = { pki: join(dir, 'restored') }
  const texts = { 'flags/encryption-provider-config': renderEncryptionConfig('b') }
  expect(await restoreSecretFiles({ cluster, state }, texts)).toMatchObject([
    { code: 'Q4523', data: { keys: 'aescbc:b for secrets' } },
  ])
  expect(await restoreSecretFiles({ cluster: load({}).cluster, state }, texts)).toMatchObject([
    { code: 'Q4523' },
  ])

  rmSync(join(dir, 'f.yaml'))
  expect(await restoreSecretFiles({ cluster, state }, texts)).toEqual([])
  expect(
    (await loadPartFiles(cluster, cluster.machines[0], { dir: state.pki, readOnly: true }))[0]
      .content,
  ).toBe(renderEncryptionConfig('b'))
})

it('patches keep their type and the order of their names', () => {
  const files = { 'etcd2.yaml': 'spec: {}', 'etcd1+json.json': '[{"op":"remove","path":"/a"}]' }
  const { cluster } = load({ controlPlane: { patches: Object.keys(files) } }, files)
  expect(
    optionalPatches(cluster, cluster.machines[0]).map(({ path }) => path.split('/').at(-1)),
  ).toEqual(['etcd-quorate-user-000+json.json', 'etcd-quorate-user-001+strategic.yaml'])
  expect(
    load({ controlPlane: { patches: ['etcd+json.yaml'] } }, { 'etcd+json.yaml': 'spec: {}' })
      .errors,
  ).toContain('etcd+json.yaml:1:1')
})

it.each([
  { 'quota-backend-bytes': '8Gi' },
  { 'initial-cluster': 'a' },
  { 'peer-cert-file': '/a' },
  { 'heartbeat-interval': 900 },
  { 'listen-metrics-urls': 'http://0.0.0.0:1' },
])('etcd cannot have %o', (extraArgs) =>
  expect(load({ etcd: { extraArgs } }).errors).toContain('cannot be used'),
)

it('timings follow the flags of etcd', () => {
  const { cluster } = load({
    etcd: { extraArgs: { 'heartbeat-interval': 500, 'election-timeout': 5000 } },
  })
  expect(getTiming(cluster).etcd).toMatchObject({
    heartbeatMs: 500,
    electionMs: 5000,
    readyCheckMs: 5000,
  })
})

it('two members survive no loss, and four survive one', () => {
  const survives = (count: number) =>
    survivesLoss(
      load({ etcd: { allowEvenMembers: true }, machines: buildControlPlanes(count) }).cluster,
      'machine',
    ).survives

  expect([2, 4].map(survives)).toEqual([false, true])
})

it('a hosted control plane does not get a new file together with a new version', () => {
  const desired = { ...withFile('token-auth-file', 'a,b,1').cluster, hosted: {} }
  const previous = { ...desired, controlPlane: {} }
  const older = { kubernetesVersion: 'v1.36.3' }
  const counts = [previous, { ...desired, ...older }, { ...previous, ...older }].map(
    (running) => validateHostedFiles(desired, running).length,
  )

  expect(counts).toEqual([0, 0, 1])
})

it('the quota does not return to its default while a database needs more', async () => {
  const larger = load({ etcd: { extraArgs: { 'quota-backend-bytes': 8 * 1024 ** 3 } } }).cluster
  const etcd = [1, 5].map((gib) => ({
    machine: `has-${gib}`,
    client: { status: async () => ({ dbSizeBytes: gib * 1024 ** 3 }) },
  }))

  const context = {
    target: { cluster: load({}).cluster },
    baseline: { served: true, files: [larger] },
    session: async () => ({ ctx: { etcd } }),
  }

  expect(await validateLowerQuota(context)).toMatchObject([{ code: 'Q4521', machine: 'has-5' }])
})
