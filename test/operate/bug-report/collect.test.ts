import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { parse } from 'yaml'
import { loadCluster } from '../../../src/config/load.js'
import { filterClusterFile } from '../../../src/operate/bug-report/cluster-file.js'
import { bugReport } from '../../../src/operate/bug-report/collect.js'
import { filterMachineLogs } from '../../../src/operate/bug-report/machine-logs.js'
import { filterRecord } from '../../../src/operate/bug-report/records.js'
import { writeApplied } from '../../../src/operate/state/applied.js'
import { getStateDir } from '../../../src/operate/state/state.js'

const [fileSecret, envSecret, valueSecret, commentSecret] = [
  'correct leader',
  'b@ttery/staple',
  'tr0ub4dor',
  'letmein',
]

const key = '-----BEGIN PRIVATE KEY-----\nc2hvcnQga2V5\n-----END PRIVATE KEY-----'

const text = `apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata: { name: planted }
spec:
  endpoint: { address: 10.99.0.21 }
  balancer: node-local
  machines:
    - { name: m-1, address: 10.99.0.21, roles: [control-plane, etcd, worker] } # the console: ${commentSecret}
  registries:
    localhost:5000:
      username: ci
      password:
        file: login
  proxy:
    url: http://127.0.0.1:3128
    username: ci
    password:
      env: PLANTED
  addons:
    charts:
      - name: shop
        chart: oci://localhost:5000/shop
        version: 1.0.0
        values: { db: ${valueSecret} }
`

let dir: string

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'quorate-report-'))
  vi.stubEnv('QUORATE_STATE', join(dir, 'state')).stubEnv('PLANTED', envSecret)
  writeFileSync(join(dir, 'login'), `${fileSecret}\n`)
})

afterEach(() => {
  vi.unstubAllEnvs()
  rmSync(dir, { recursive: true })
})

const createReport = async (clusterFile: string, name?: string) => {
  const [file, path] = [join(dir, 'cluster.yaml'), join(dir, 'report.tar.gz')]
  writeFileSync(file, clusterFile)

  const report = await bugReport(name ?? file, path, {
    emit: () => {},
    signal: new AbortController().signal,
  })

  expect(statSync(path).mode & 0o777).toBe(0o600)

  const content = String(execFileSync('tar', ['-xOzf', path]))
  for (const secret of [
    fileSecret,
    envSecret,
    encodeURIComponent(envSecret),
    btoa(fileSecret),
    valueSecret,
    commentSecret,
    'c2hvcnQga2V5',
  ]) {
    expect(content).not.toContain(secret)
  }

  return { ...report, content }
}

it('has the file and the journal of a cluster that does not run, without the planted secrets', async () => {
  const output = [
    `denied for ${fileSecret}`,
    `GET /?q=${encodeURIComponent(envSecret)}`,
    btoa(fileSecret),
    `FATAL ${valueSecret}`,
    key,
    'an ordinary note',
  ]

  mkdirSync(join(dir, 'state/journal'), { recursive: true })
  writeFileSync(
    join(dir, 'state/journal/lab-planted.ndjson'),
    `{"cut\n${output.map((text) => `${JSON.stringify({ text })}\n`).join('')}`,
  )

  const { files, missing, content } = await createReport(text)

  expect(files, missing.join()).toEqual([
    'versions.json',
    'cluster.yaml',
    'journal.ndjson',
    'missing.txt',
  ])
  expect(missing.map((entry) => entry.split(':')[0]).sort()).toEqual([
    'the checks',
    'the logs of m-1',
  ])

  for (const expectedText of [
    '{"text":"an ordinary note"}',
    '{"text":"denied for (hidden)"}',
    'address: 10.99.0.21',
  ]) {
    expect(content).toContain(expectedText)
  }
})

it('has only the field names of a file that is not YAML, and the reason', async () => {
  const { files, missing, content } = await createReport(text.replace('values: {', 'values: {{['))

  expect(files).toEqual(['versions.json', 'cluster.yaml', 'missing.txt'])
  expect(missing).toEqual([expect.stringMatching(/^the cluster: /)])
  expect(content).toContain('\n  balancer:\n')
})

it('has neither patches nor values of flags for a cluster that is given by its name', async () => {
  const patch = `spec: { containers: [{ name: kube-scheduler, env: [{ name: ID, value: ${valueSecret} }] }] }`
  writeFileSync(join(dir, 'kube-scheduler.yaml'), patch)

  const patched = `${text}  controlPlane: { patches: [kube-scheduler.yaml], extraArgs: { apiServer: { oidc-client-id: ${commentSecret} } } }\n`
  const { cluster } = loadCluster(patched, join(dir, 'cluster.yaml'))
  expect(JSON.stringify(cluster)).toContain(patch)

  const state = getStateDir('planted', 'lab')
  mkdirSync(dirname(state.cluster), { recursive: true })
  await writeApplied(state, {
    v: 1,
    cluster,
    certificates: '',
    generation: 1,
    by: 'test',
    at: '2026-01-02T10:00:00.000Z',
  })

  const { content } = await createReport('', 'planted')

  expect(content).toContain('address: 10.99.0.21')
  expect(content).toContain('oidc-client-id: (hidden)')
})

it('has the trace of --debug, also without a cluster', async () => {
  const trace = '0.120s ssh m-1 observe/machine-facts.sh 35 ms exit 0\n'
  mkdirSync(join(dir, 'state'))
  writeFileSync(join(dir, 'state/debug.log'), trace)

  const { files, content } = await createReport('kind: Other')

  expect(files).toContain('debug.log')
  expect(content).toContain(trace)
})

it.each([
  `timing: ${valueSecret}`,
  `${valueSecret}: 1`,
  `timing: *${valueSecret}`,
  `timing: !${valueSecret} x`,
  `dns: &loop { upstreams: [*loop, "a ${valueSecret}"] }`,
  `ssh: { pw: ${valueSecret} }`,
  `kubelet: { extraArgs: { provider-id: ${valueSecret} }, config: { staticPodURLHeader: { X-Id: [${valueSecret}] } } }`,
  `kubelet: { extraArgs: { provider-id: a,${valueSecret} } }`,
  `kubelet: { extraArgs: [--id=${valueSecret}] }`,
  `controlPlane: { patches: [{ env: [{ name: A, value: ${valueSecret} }] }] }`,
  `etcd: { external: { endpoints: ["https://u:${valueSecret}@localhost", "https://${valueSecret}/x@localhost", "u:${valueSecret}@localhost"] } }`,
  `backup: { folder: "s3://bucket/${valueSecret}?sig=${valueSecret}" }`,
  `x: "\n${valueSecret}: y`,
])('hides the secret in %j, and in the error about it', async (field) => {
  const { files } = await createReport(`${text}  ${field}\n`)
  expect(files).toContain('cluster.yaml')
})

it('keeps the topology and the limits of components', () => {
  const spec = {
    kubernetesVersion: 'v1.37.3',
    balancer: 'node-local',
    endpoint: { address: '10.99.0.10', port: 8443, ipv6Address: 'fd00::10' },
    etcd: { extraArgs: { 'quota-backend-bytes': 8589934592 } },
    kubelet: {
      config: { maxPods: 50, syncFrequency: '1m' },
      extraArgs: { 'feature-gates': 'A=true,B=false' },
    },
    registries: { 'localhost:5000': { mirrors: ['http://127.0.0.1:5001'], plainHttp: true } },
    machines: [{ name: 'm-1', address: '10.99.0.21', roles: ['etcd'] }],
  }

  expect(parse(filterClusterFile(JSON.stringify({ spec })))).toEqual({ spec })
})

it('keeps the step, code and cause of a failure, and hides fields that it does not know', () => {
  const step = { type: 'step.failed', step: 'etcd/start/m-1', machine: 'm-1', ms: 12345 }
  const data = { exit: 1, stderr: 'no space left on device' }
  const event = {
    ...step,
    diff: ['leader'],
    problem: { code: 'Q4002', data: { ...data, found: 123456, command: 'login leader' } },
  }

  expect(filterRecord(event, new Set())).toEqual({
    ...step,
    diff: ['(hidden)'],
    problem: { code: 'Q4002', data: { ...data, found: '(hidden)', command: '(hidden)' } },
  })
})

it('keeps the facts of a host, and filters every other section', () => {
  const facts = '=== uname -srm\nLinux 6.1.0-18-amd64 x86_64\n=== journalctl --unit quorate-*\n'
  const output = `${facts}failed for ${valueSecret}\n=== cat ${valueSecret}\n${valueSecret}\n`
  const filtered = filterMachineLogs(output, new Set())

  expect(filtered).toContain(`${facts}failed for (hidden)\n`)
  expect(filtered).not.toContain(valueSecret)
})
