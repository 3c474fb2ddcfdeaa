import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, describe, expect, it } from 'vitest'
import { formatConfigPath } from '../../src/config/finding.js'
import { defaultCluster, renderInitialClusterFile } from '../../src/config/init.js'
import { loadTogether } from '../../src/config/load-together.js'
import { validateTogether } from '../../src/config/neighbours.js'
import type { Cluster } from '../../src/model/cluster.js'
import { codes, getProblemTexts } from '../../src/model/codes.js'
import { cli } from '../cli/support/terminal.js'

const first = defaultCluster()

/** A second cluster without conflicts with the first. */
const second: Cluster = {
  ...first,
  name: 'other',
  endpoint: { address: '10.99.0.110', port: 6443 },
  virtualRouterId: first.virtualRouterId === 9 ? 10 : 9,
  network: { ...first.network, podSubnet: '10.245.0.0/16' },
  machines: first.machines.map((machine) => ({
    ...machine,
    address: machine.address.replace(/\.(\d+)$/, (_, n) => `.${Number(n) + 100}`),
  })),
}

const external = {
  endpoints: ['https://10.0.0.1:2379', 'https://10.0.0.2:2379'],
  caFile: '',
  certFile: '',
  keyFile: '',
}

const listConflicts = (...clusters: Cluster[]): string[] =>
  validateTogether(clusters).map((conflict) => {
    expect(codes[conflict.problem.code]).toBeDefined()
    const { message, remedy } = getProblemTexts(conflict.problem)
    expect(message + remedy).not.toMatch(/\{\w+\}|undefined/)
    return `${conflict.cluster} ${conflict.problem.code} ${formatConfigPath(conflict.path)}`
  })

describe('two clusters on one network', () => {
  it('have no problems without common settings', () => {
    expect(listConflicts(first, second)).toEqual([])
  })

  const table: [string, Cluster, string[]][] = [
    ['endpoint', { ...second, endpoint: first.endpoint }, ['1 Q1601 spec.endpoint.address']],
    [
      'router id',
      { ...second, virtualRouterId: first.virtualRouterId },
      ['1 Q1602 spec.virtualRouterId'],
    ],
    [
      'pods',
      { ...second, network: { ...second.network, podSubnet: '10.244.128.0/17' } },
      ['1 Q1603 spec.network.podSubnet'],
    ],
    [
      'machine',
      { ...second, machines: [...second.machines.slice(1), ...first.machines.slice(0, 1)] },
      ['1 Q1604 spec.machines[6].address'],
    ],
    ['name', { ...second, name: first.name }, ['1 Q1605 metadata.name']],
    [
      'pool',
      { ...second, loadBalancer: { addressPool: ['10.99.0.9-10.99.0.10'] } },
      ['1 Q1607 spec.loadBalancer.addressPool[0]'],
    ],
  ]

  it.each(table)('cannot share a %s', (_, other, expected) => {
    expect(listConflicts(first, other)).toEqual(expected)
  })

  it('can share an etcd only with two prefixes', () => {
    const withExternalEtcd = (cluster: Cluster, prefix?: string): Cluster => ({
      ...cluster,
      etcd: { external: { ...external, ...(prefix ? { prefix } : {}) } },
    })

    expect(listConflicts(withExternalEtcd(first), withExternalEtcd(second))).toEqual([
      '1 Q1606 spec.etcd.external.prefix',
    ])
    expect(listConflicts(withExternalEtcd(first), withExternalEtcd(second, '/registry'))).toEqual([
      '1 Q1606 spec.etcd.external.prefix',
    ])
    expect(listConflicts(withExternalEtcd(first, '/a'), withExternalEtcd(second, '/b'))).toEqual([])
  })

  it('can have the same router id or pods if these are not visible on the network', () => {
    const routed = {
      ...second,
      virtualRouterId: first.virtualRouterId,
      balancer: 'node-local' as const,
    }

    expect(listConflicts(first, routed)).toEqual([])

    const withoutPlugin = {
      ...second,
      network: { ...first.network, plugin: { kind: 'none' as const } },
    }
    expect(listConflicts(first, withoutPlugin)).toEqual([])
  })

  it('can share a host cluster with different ports', () => {
    const guest = (cluster: Cluster, port: number): Cluster => ({
      ...cluster,
      hosted: {
        host: { ...first, name: 'host' },
        hostFile: '/host.yaml',
        replicas: 3,
        service: { type: 'NodePort', port },
      },
    })

    expect(listConflicts(guest(first, 30443), guest(second, 30443))).toEqual([
      '1 Q1665 spec.controlPlane.hosted.service',
    ])
    expect(listConflicts(guest(first, 30443), guest(second, 30444))).toEqual([])
  })

  it('report a pool of the first cluster that contains a machine of the second', () => {
    expect(
      listConflicts({ ...first, loadBalancer: { addressPool: ['10.99.0.128/25'] } }, second),
    ).toEqual(['0 Q1607 spec.loadBalancer.addressPool[0]'])
  })
})

describe('loadTogether', () => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-together-'))
  afterAll(() => rmSync(directory, { recursive: true }))

  const write = (name: string, change: (text: string) => string): string => {
    const file = join(directory, name)
    writeFileSync(
      file,
      change(
        renderInitialClusterFile({
          name: name.slice(0, 1),
          controlPlanes: 1,
          workers: 0,
          balancers: 0,
          zones: 0,
        }),
      ),
    )

    return file
  }

  it('reports each conflict at its line of the later file', async () => {
    const fileA = write('a.yaml', (text) => text)
    const fileB = write('b.yaml', (text) =>
      text.replace('10.244', '10.245').replace(/10\.99\.0\.21/, '10.99.0.22'),
    )
    const [first, second] = await loadTogether([fileA, fileB])

    expect(first?.problems.filter((problem) => problem.severity === 'error')).toEqual([])

    const [clash, ...otherErrors] =
      second?.problems.filter((problem) => problem.severity === 'error') ?? []
    expect(otherErrors).toEqual([])
    expect(clash).toMatchObject({
      code: 'Q1601',
      at: { file: fileB, path: 'spec.endpoint.address', column: 14 },
    })
  })

  it('returns the clusters in the order of the files, also beside a missing file', async () => {
    const fileA = write('a.yaml', (text) => text)
    const fileC = write('c.yaml', (text) =>
      text.replace('10.244', '10.245').replaceAll('10.99.0.', '10.99.7.'),
    )
    const results = await loadTogether([join(directory, 'nowhere.yaml'), fileC, fileA])

    expect(results.map((result) => result.cluster?.name)).toEqual([undefined, 'c', 'a'])
    expect(
      results.map((result) =>
        result.problems
          .filter((problem) => problem.severity === 'error')
          .map((problem) => problem.code),
      ),
    ).toEqual([['Q1009'], [], []])
  })
})

it('config validate compares the clusters of several files', async () => {
  const examples = ['stacked', 'single'].map((name) =>
    fileURLToPath(new URL(`../../examples/${name}.yaml`, import.meta.url)),
  )
  for (const file of examples) {
    expect(await cli(['config', 'validate', file])).toMatchObject({ status: 0 })
  }

  const { status, err } = await cli(['config', 'validate', ...examples])
  expect(status).toBe(2)
  expect(err).toContain(`error Q1604`)

  const { out } = await cli(['config', 'validate', ...examples, '-o', 'json'])
  expect(JSON.parse(out)).toMatchObject([
    { file: examples[0], valid: true },
    { file: examples[1], valid: false },
  ])
})
