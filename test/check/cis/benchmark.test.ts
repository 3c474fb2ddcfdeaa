import { chmodSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { cisControls, evaluateCis } from '../../../src/check/cis/benchmark.js'
import { hardenedKubelet } from '../../../src/features/hardening/render/profile.js'
import { runProcess } from '../../../src/machine/process.js'
import { parseComponentFlags, readComponentConfigs } from '../../../src/observe/cis/components.js'
import { readFileModes } from '../../../src/observe/cis/file-modes.js'
import { observeCis } from '../../../src/observe/cis/observe.js'
import { mergeComponentParts } from '../../../src/render/control-plane-parts.js'
import { partPath } from '../../../src/render/part.js'
import { cli } from '../../cli/support/terminal.js'
import { demo } from '../../support/demo.js'

const hardened = { ...demo, security: { profile: 'hardened' } }
const withSource = (value, source = 'cp-1') => ({ source, value })

const componentNames = [
  'kube-apiserver',
  'kube-controller-manager',
  'kube-scheduler',
  'etcd',
  'kubelet',
  'kube-proxy',
]

const buildReport = ({ components = {}, ...overrides } = {}) =>
  evaluateCis({
    cluster: demo,
    ca: '',
    components: { ...Object.fromEntries(componentNames.map((name) => [name, []])), ...components },
    files: [],
    kubelets: [],
    secrets: withSource({ secretbox: 1 }, 'etcd'),
    namespaces: withSource([], 'API'),
    administrators: withSource([], 'API'),
    daemonSets: withSource(['kube-proxy'], 'API'),
    ...overrides,
  })

const evaluateControl = (id: string, facts) =>
  buildReport(facts).controls.find((control) => control.id === id)

const withApiFlags = (flags, files = {}) => ({
  components: { 'kube-apiserver': [withSource({ flags, files })] },
})

const withApiFile = (flag: string, content) =>
  withApiFlags({ [flag]: '/a.yaml' }, { [flag]: JSON.stringify(content) })

const withFileMode = (path: string, mode: number, overrides = {}) => ({
  files: [withSource([{ path, mode, owner: 'root:root', ...overrides }])],
})

it('has each control of the benchmark once', () => {
  const counts = {
    '1.1': 21,
    '1.2': 30,
    '1.3': 7,
    '1.4': 2,
    '2': 7,
    '3.1': 3,
    '3.2': 2,
    '4.1': 10,
    '4.2': 14,
    '4.3': 1,
  }

  const policies = { '5.1': 13, '5.2': 12, '5.3': 2, '5.4': 2, '5.5': 1, '5.6': 4 }
  const controlIds = Object.entries({ ...counts, ...policies }).flatMap(([part, length]) =>
    Array.from({ length }, (_, i) => `${part}.${i + 1}`),
  )

  expect(cisControls.map(({ id }) => id).sort()).toEqual(controlIds.sort())
})

it.each([
  ['1.1.1', 'pass', withFileMode('/etc/kubernetes/manifests/kube-apiserver.yaml', 0o400)],
  ['1.1.1', 'fail', withFileMode('/etc/kubernetes/manifests/kube-apiserver.yaml', 0o444)],
  ['1.1.7', 'not-applicable', withFileMode('/etc/kubernetes/manifests/kube-apiserver.yaml', 0o600)],
  ['1.1.12', 'deviation', withFileMode('/data', 0o700, { isEtcdData: true })],
  ['1.1.12', 'fail', withFileMode('/data', 0o700, { isEtcdData: true, owner: 'alice:users' })],
  ['1.1.13', 'fail', withFileMode('/etc/kubernetes/super-admin.conf', 0o640)],
  ['1.2.1', 'fail', withApiFlags({})],
  ['1.2.1', 'pass', withApiFlags({ 'anonymous-auth': 'False' })],
  ['1.2.1', 'fail', withApiFile('authentication-config', { jwt: [] })],
  ['1.2.1', 'fail', withApiFile('authentication-config', { anonymous: { enabled: true } })],
  [
    '1.2.1',
    'fail',
    withApiFile('authentication-config', {
      anonymous: { enabled: true, conditions: [{ path: '/metrics' }] },
    }),
  ],
  [
    '1.2.1',
    'deviation',
    withApiFile('authentication-config', {
      anonymous: { enabled: true, conditions: [{ path: '/livez' }] },
    }),
  ],
  ['1.2.1', 'unknown', withApiFlags({ 'authentication-config': '/a.yaml' })],
  ['1.2.6', 'fail', withApiFlags({})],
  [
    '1.2.8',
    'pass',
    withApiFile('authorization-config', { authorizers: [{ type: 'Node' }, { type: 'RBAC' }] }),
  ],
  ['1.2.17', 'fail', withApiFlags({ 'audit-log-maxage': '7' })],
  ['1.2.28', 'fail', { secrets: withSource({ secretbox: 9, identity: 1 }) }],
  ['1.2.28', 'unknown', { secrets: withSource({}) }],
  [
    '1.2.29',
    'fail',
    withApiFlags({ 'tls-cipher-suites': 'TLS_AES_128_GCM_SHA256,TLS_RSA_WITH_AES_128_GCM_SHA256' }),
  ],
  [
    '4.2.1',
    'fail',
    { kubelets: [withSource({ authentication: { anonymous: { enabled: true } } })] },
  ],
  ['4.2.6', 'deviation', { kubelets: [withSource({ makeIPTablesUtilChains: false })] }],
  [
    '4.2.6',
    'fail',
    {
      kubelets: [withSource({ makeIPTablesUtilChains: false })],
      cluster: { ...demo, network: { plugin: { kind: 'none' } } },
    },
  ],
  ['4.2.13', 'fail', { kubelets: [withSource({ podPidsLimit: -1 })] }],
  [
    '4.3.1',
    'fail',
    {
      components: {
        'kube-proxy': [
          withSource({ flags: { config: '/a' }, files: { config: 'metricsBindAddress: 0.0.0.0' } }),
        ],
      },
    },
  ],
  ['5.1.2', 'manual', {}],
  ['5.2.2', 'fail', withApiFlags({})],
  ['5.3.1', 'deviation', {}],
  ['5.3.1', 'manual', { daemonSets: withSource(['kube-network-policies']) }],
])('%s is %s (case %#)', (id, status, facts) => {
  expect(evaluateControl(id, facts).status).toBe(status)
})

describe('with the settings of the hardened profile', () => {
  const buildComponentFacts = (component) => {
    const { flags, files } = mergeComponentParts(hardened, component, demo.machines[2])
    const texts = Object.entries(flags).map(([flag, path]) => [
      flag,
      files.find(({ name }) => partPath(name) === path)?.content,
    ])

    return [withSource({ flags, files: Object.fromEntries(texts) })]
  }

  const facts = {
    components: {
      'kube-apiserver': buildComponentFacts('apiServer'),
      'kube-controller-manager': buildComponentFacts('controllerManager'),
      'kube-scheduler': buildComponentFacts('scheduler'),
    },
    kubelets: [withSource(hardenedKubelet(hardened).config)],
  }

  it('no control fails for which the report recommends the profile', () => {
    const failed = buildReport(facts).controls.filter(
      ({ field }) => field === 'spec.security.profile',
    )
    expect(failed).toEqual([])
  })

  it('a namespace with a weaker level is named', () => {
    const namespaces = withSource([
      { name: 'kube-system' },
      { name: 'shop' },
      { name: 'agents', enforce: 'privileged' },
    ])

    expect(evaluateControl('5.2.2', facts).status).toBe('pass')
    expect(evaluateControl('5.2.2', { ...facts, namespaces })).toMatchObject({
      status: 'deviation',
      evidence: [{ seen: 'the default level is baseline, but not for agents' }],
    })
  })
})

it('evaluates the machines, not the cluster file, and names the field that fixes a failure', () => {
  expect(evaluateControl('1.2.15', withApiFlags({}))).toMatchObject({
    status: 'fail',
    field: 'spec.security.profile',
  })
  expect(evaluateControl('1.2.15', { ...withApiFlags({}), cluster: hardened })).toMatchObject({
    status: 'fail',
    field: 'spec.controlPlane.extraArgs.apiServer.profiling',
  })
})

it('passes no control for a cluster that does not respond', async () => {
  const fail = () => Promise.reject(new Error('no route to host'))
  const connections = { anyServer: { request: fail }, etcd: [{ client: { range: fail } }] }
  const facts = await observeCis({
    cluster: demo,
    ca: '',
    machine: () => ({ sh: fail }),
    connections,
    signal: new AbortController().signal,
  })

  expect(evaluateCis(facts).summary).toMatchObject({ pass: 0, fail: 0, 'not-applicable': 1 })
})

describe('quorate check --cis', () => {
  const run = (facts, ...flags: string[]) =>
    cli(['check', '--cis', ...flags], { operations: { checkCis: async () => buildReport(facts) } })

  it('prints evidence, the next step and the version, and exits with 4 after a failure', async () => {
    const { status, out } = await run({ secrets: withSource({ identity: 3 }, 'etcd') })

    expect(status).toBe(4)
    expect(out).toMatch(/1\.2\.28 fail .*\n +etcd: Secrets: 3 in plain text\n/)
    expect(out).toMatch(
      /Benchmark 1\.12: 1 fail.*\nnext: look at spec\.security\.encryptSecrets .*\(for 1\.2\.28\)\n.*no certification/,
    )
  })

  it('exits with 4 if a machine does not respond, and with 0 for deviations', async () => {
    const unreachable = { secrets: { source: 'etcd', error: 'timeout' } }
    expect(await run(unreachable, '-o', 'name')).toMatchObject({
      status: 4,
      out: 'control/1.2.28\n',
    })

    const { status, out } = await run({}, '-o', 'json')
    expect([status, JSON.parse(out).summary.deviation]).toEqual([0, 2])
  })
})

describe('the facts of a machine', () => {
  it('has flags as Go reads them', () => {
    const argv = [
      '--a=1=2',
      '--b',
      'x',
      '--c_d',
      '--e=1',
      '--e=2',
      '--feature-gates=A=true',
      '--feature-gates=B=false',
    ]

    expect(parseComponentFlags(argv)).toEqual({
      a: '1=2',
      b: 'x',
      'c-d': 'true',
      e: '2',
      'feature-gates': 'A=true,B=false',
    })
  })

  it('has the configuration file of etcd as flags', async () => {
    const machine = {
      sh: async () => ({
        stdout: `7 ${btoa('/usr/local/bin/etcd\0--config-file=/etc/etcd/etcd.yaml\0')}\n`,
      }),
      exec: async () => ({
        exit: 0,
        stdout:
          'client-transport-security: { cert-file: /a }\npeer-transport-security: { client-cert-auth: true }',
      }),
    }

    expect((await readComponentConfigs(machine, {})).etcd.flags).toEqual({
      'cert-file': '/a',
      'peer-client-cert-auth': 'true',
    })
  })

  it('has the modes of files with any name, and of the data directory without its content', async () => {
    const root = mkdtempSync(join(tmpdir(), 'quorate-modes-'))
    onTestFinished(() => rmSync(root, { recursive: true }))
    for (const directory of ['etc/cni/net.d', 'data/member']) {
      mkdirSync(join(root, directory), { recursive: true })
    }
    writeFileSync(join(root, 'etc/cni/net.d/a b\nc'), '')
    chmodSync(join(root, 'etc/cni/net.d/a b\nc'), 0o640)
    chmodSync(join(root, 'data'), 0o700)

    expect(
      await readFileModes({ sh: (stdin) => runProcess(['sh'], { stdin }) }, '/data', {}, root),
    ).toMatchObject([
      { path: '/data', mode: 0o700, isEtcdData: true },
      { path: '/etc/cni/net.d', isDirectory: true },
      { path: '/etc/cni/net.d/a b\nc', mode: 0o640, isDirectory: false },
    ])
  })
})
