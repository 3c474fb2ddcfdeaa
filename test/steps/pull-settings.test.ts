import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, afterEach, describe, expect, it, vi } from 'vitest'
import { stringify } from 'yaml'
import { loadCluster } from '../../src/config/load.js'
import { validatePullPasswords } from '../../src/operate/reconcile/validation/pull-passwords.js'
import { containerdFiles } from '../../src/render/containerd.js'
import { firewallScript } from '../../src/render/firewall-ports.js'
import { noProxy } from '../../src/render/proxy.js'
import { configureMachine } from '../../src/steps/machines.js'
import { clearPendingUnitsScript } from '../../src/steps/pending-units.js'
import { FakeMachine } from '../support/fake-machine.js'

const dir = mkdtempSync(join(tmpdir(), 'quorate-pulls-'))
afterAll(() => rmSync(dir, { recursive: true }))
afterEach(() => vi.unstubAllEnvs())

const firstMachine = {
  name: 'm',
  address: '10.99.0.21',
  roles: ['control-plane', 'etcd', 'worker', 'balancer'],
}

const load = (overrides) => {
  const spec = { endpoint: { address: '10.99.0.10' }, machines: [firstMachine], ...overrides }
  return loadCluster(
    stringify({
      apiVersion: 'quorate.dev/v1alpha1',
      kind: 'Cluster',
      metadata: { name: 'demo' },
      spec,
    }),
    join(dir, 'c.yaml'),
  )
}

const login = { username: 'robot', password: { env: 'PULL_PASSWORD' } }
const registries = { 'r.test': login }
const proxy = { url: 'http://wall.test:3128', ...login }
const hostsFile = '/etc/quorate/registries/r.test/hosts.toml'

const fakeHost = () => {
  const host = { restarts: 0, warnings: [], conflicts: '' }
  const machine = new FakeMachine('m', firstMachine.address, (script) => {
    if (script.includes(clearPendingUnitsScript)) {
      for (const path of clearPendingUnitsScript.split(' ')) machine.files.delete(path)
    }
    if (script.includes('systemctl restart containerd')) host.restarts++
    if (script.includes('guest/steps/remove-unused-files.sh')) {
      for (const path of /^files='?([^']*?)'?\nfolders/m.exec(script)[1].split('\n')) {
        machine.files.delete(path)
      }
    }

    return script.includes('guest/observe/registry-conflicts.sh') ? { stdout: host.conflicts } : {}
  })

  const ctx = (spec) => ({
    cluster: { machines: [], balancer: 'haproxy-keepalived' },
    fleet: { machine: () => machine, isLab: true },
    emit: ({ problem }) => host.warnings.push(problem.code),
    facts: async () => ({
      machine: 'm',
      reachable: true,
      files: machine.digests(),
      units: { 'containerd.service': 'active' },
      written: [],
    }),
    desired: async () => containerdFiles(load(spec).cluster, { lab: false, isHost: true }),
    inService: async () => true,
    invalidateCache: () => {},
    updateCachedFacts: () => {},
  })

  return Object.assign(host, {
    machine,
    observe: (spec, overrides) => configureMachine.observe({ ...ctx(spec), ...overrides }, 'm'),
    run: (spec) => configureMachine.run(ctx(spec), 'm'),
  })
}

describe('an image pull password', () => {
  it('is in one file for root, and in no plan or record, also when it changes or is removed', async () => {
    const host = fakeHost()
    vi.stubEnv('PULL_PASSWORD', 'sesame')
    await host.run({ registries, proxy })

    const secret = /sesame|cm9ib3Q6c2VzYW1l/
    expect(
      [...host.machine.files]
        .filter(([, { content }]) => secret.test(String(content)))
        .map(([path, { mode }]) => [path, mode]),
    ).toEqual([
      [hostsFile, 0o600],
      ['/etc/quorate/proxy/environment', 0o600],
    ])

    for (const spec of [
      {},
      { registries: { 'r.test': {} }, proxy: { url: proxy.url } },
      { registries, proxy: { ...proxy, noProxy: ['a'] } },
    ]) {
      const status = await host.observe(spec)
      expect([status.state, status.edits, status.interrupts]).toEqual([
        'todo',
        undefined,
        expect.arrayContaining(['kubelet']),
      ])
      expect(JSON.stringify(status)).not.toMatch(secret)
    }
  })

  it('changes without a restart for a registry, and in a rollout for the proxy', async () => {
    const host = fakeHost()
    vi.stubEnv('PULL_PASSWORD', 'sesame')
    await host.run({ registries })

    const restartsBefore = host.restarts
    vi.stubEnv('PULL_PASSWORD', 'another')
    await host.run({ registries: { ...registries, 'other.test': {} } })
    expect([host.restarts, String(host.machine.files.get(hostsFile).content)]).toEqual([
      restartsBefore,
      expect.stringContaining(btoa('robot:another')),
    ])

    await host.run({ proxy })
    vi.stubEnv('PULL_PASSWORD', 'third')
    expect(await host.observe({ proxy })).toMatchObject({ state: 'todo', interrupts: ['kubelet'] })
  })

  it('is needed only if a machine lacks it or its settings change', async () => {
    const host = fakeHost()
    const blocked = { state: 'blocked', problem: { data: { source: '$PULL_PASSWORD' } } }
    expect(await host.observe({ registries })).toMatchObject(blocked)

    vi.stubEnv('PULL_PASSWORD', 'sesame')
    await host.run({ registries })
    vi.unstubAllEnvs()
    expect([await host.observe({ registries }), host.warnings]).toEqual([
      { state: 'done' },
      ['Q4530'],
    ])

    await host.run({ registries: { ...registries, 'other.test': {} } })
    expect(String(host.machine.files.get(hostsFile).content)).toContain(btoa('robot:sesame'))
    expect(
      await host.observe({ registries: { 'r.test': { ...login, username: 'other' } } }),
    ).toMatchObject(blocked)
    expect(load({ proxy: { ...proxy, password: { file: 'absent' } } }).cluster).toBeDefined()
  })

  it('gets the Authorization header on a machine with the earlier spelling, and blocks nobody who lacks it', async () => {
    const host = fakeHost()
    vi.stubEnv('PULL_PASSWORD', 'sesame')
    await host.run({ registries })

    const renderOldHostsFile = (login: string) =>
      `# Written by quorate; changes here are overwritten.\nserver = 'https://r.test'\ncapabilities = ['pull', 'resolve']\n[header]\nauthorization = "Basic ${login}"\n`

    await host.machine.write([
      {
        path: '/etc/quorate/registries/r.test/template',
        content: renderOldHostsFile('robot:PASSWORD'),
      },
      { path: hostsFile, content: renderOldHostsFile(btoa('robot:sesame')), mode: 0o600 },
    ])
    vi.unstubAllEnvs()

    expect([await host.observe({ registries }), host.warnings]).toEqual([
      { state: 'done' },
      ['Q4530'],
    ])

    vi.stubEnv('PULL_PASSWORD', 'sesame')
    const [status, restarts] = [await host.observe({ registries }), host.restarts]
    expect([status.state, status.edits]).toEqual(['todo', undefined])

    await host.run({ registries })
    expect([String(host.machine.files.get(hostsFile).content), host.restarts]).toEqual([
      renderOldHostsFile(btoa('robot:sesame')).replace('authorization', 'Authorization'),
      restarts,
    ])
  })

  it('is required before a node is added or replaced', () => {
    const { cluster } = load({ registries })
    const refusals = (running, replaced) =>
      validatePullPasswords(cluster, running, replaced, false).map(({ data }) => data.source)

    expect([refusals(cluster, []), refusals(cluster, ['m']), refusals(undefined, [])]).toEqual([
      [],
      ['$PULL_PASSWORD'],
      ['$PULL_PASSWORD'],
    ])
  })

  it('is not needed in a lab that cannot reach its server', () => {
    const renderLabFiles = (spec) => containerdFiles(load(spec).cluster, { lab: true })
    expect(renderLabFiles({ registries, proxy })).toEqual(renderLabFiles({}))
  })
})

it('removes the files of settings that are gone', async () => {
  const host = fakeHost()
  await host.run({ registries: { 'r.test': {}, 'other.test': {} }, proxy: { url: proxy.url } })

  const remainingSpec = { registries: { 'other.test': {} }, proxy: { url: proxy.url } }
  expect(await host.observe(remainingSpec)).toMatchObject({
    state: 'todo',
    differences: expect.arrayContaining([{ of: hostsFile, action: 'delete', lines: [] }]),
  })

  await host.run({})
  expect(
    [...host.machine.files.keys()].filter((path) => /^\/(etc|usr).*(registries|proxy)/.test(path)),
  ).toEqual([])
  expect(await host.observe({})).toEqual({ state: 'done' })
})

it("refuses registries where containerd would reject them together with the user's mirrors", async () => {
  const host = Object.assign(fakeHost(), { conflicts: 'mirrors /etc/containerd/config.toml\n' })
  const spec = { registries: { 'r.test': {} } }

  // The plan of a new host has no files yet.
  const onNewHost = {
    cluster: load(spec).cluster,
    fleet: { machine: () => host.machine, isLab: false },
    desired: async () => undefined,
  }

  expect(await host.observe(spec, onNewHost)).toMatchObject({
    state: 'blocked',
    problem: { code: 'Q4531' },
  })
})

it('reaches the cluster without the proxy, with a list that a new machine does not change', () => {
  const spec = {
    endpoint: { address: '10.99.0.10', name: 'api.test' },
    proxy: { url: proxy.url, noProxy: ['.near.test'] },
  }
  const noProxyList = noProxy(load(spec).cluster)

  const expectedEntries = [
    '127.0.0.0/8',
    '10.99.0.0/24',
    '10.244.0.0/16',
    '.svc',
    '.cluster.local',
    'api.test',
    '.near.test',
  ]

  expect(noProxyList).toEqual(expect.arrayContaining(expectedEntries))
  expect(
    noProxy(
      load({
        ...spec,
        machines: [firstMachine, { name: 'w', address: '10.99.0.31', roles: ['worker'] }],
      }).cluster,
    ),
  ).toEqual(noProxyList)
})

it('keeps the firewall script of a machine without further ports', () => {
  const { cluster } = load({})
  expect(firewallScript(cluster, cluster.machines[0])).not.toContain('MORE_PORTS')
})

writeFileSync(
  join(dir, 'key.pem'),
  '-----BEGIN PRIVATE KEY-----\nsesame\n-----END PRIVATE KEY-----\n',
)

it.each([
  [{ proxy: { url: 'http://me:sesame@wall.test' } }, 'Q1761'],
  [{ proxy: { ...proxy, apiServer: true } }, 'Q1761'],
  [{ registries: { 'a.test': { mirrors: ['https://me:sesame@r.test'] } } }, 'Q1760'],
  [{ registries: { 'a.test': { mirrors: ["https://r.test/it's"] } } }, 'Q1760'],
  [{ registries: { ...registries, 'a.test': { mirrors: ['http://r.test'] } } }, 'Q1760'],
  [{ registries: { '*': login } }, 'Q1760'],
  [{ registries: { 'r.test': { caFile: 'key.pem' } } }, 'Q1760'],
  [{ firewall: { ports: [{ port: '90-80' }] } }, 'Q1762'],
])('refuses %j', (spec, code) => {
  const errors = load(spec).problems.filter(({ severity }) => severity === 'error')
  expect(errors.map((error) => error.code)).toEqual([code])
  expect(JSON.stringify(errors)).not.toContain('sesame')
})
