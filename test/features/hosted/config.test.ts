import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { predictOutages } from '../../../src/config/budget.js'
import { loadCluster, loadClusterFile } from '../../../src/config/load.js'
import { survivesLoss } from '../../../src/config/survives.js'
import { toYaml } from '../../../src/config/to-yaml.js'
import { apiServerCount, getTopology } from '../../../src/model/cluster.js'
import { getProblemTexts } from '../../../src/model/codes.js'

const examples = fileURLToPath(new URL('../../../examples/hosted/', import.meta.url))
const directory = mkdtempSync(join(tmpdir(), 'quorate-hosted-'))
beforeAll(() => cpSync(examples, directory, { recursive: true }))
afterAll(() => rmSync(directory, { recursive: true }))

const read = (name: string): string => readFileSync(join(examples, name), 'utf8')

/** Replaces text. Every replacement must occur in the text. */
const applyEdits = (text: string, changes: readonly [string, string][]): string =>
  changes.reduce((result, [from, to]) => {
    expect(result).toContain(from)
    return result.replace(from, to)
  }, text)

const listProblems = (
  guest: readonly [string, string][],
  host: readonly [string, string][] = [],
): string[] => {
  writeFileSync(join(directory, 'host.yaml'), applyEdits(read('host.yaml'), host))
  const { problems } = loadCluster(
    applyEdits(read('guest.yaml'), guest),
    join(directory, 'guest.yaml'),
  )
  return problems.map((problem) => {
    const { message, remedy } = getProblemTexts(problem)
    expect(`${message} ${remedy}`).not.toMatch(/\{\w+\}|undefined/)
    return `${problem.code} ${problem.at?.path}`
  })
}

const hostedPath = 'spec.controlPlane.hosted'

describe('a hosted control plane', () => {
  it('is valid as in the example', async () => {
    expect(listProblems([])).toEqual([])

    const { cluster } = await loadClusterFile(join(directory, 'guest.yaml'))
    if (!cluster) throw new Error('no cluster')

    expect([
      cluster.balancer,
      getTopology(cluster),
      apiServerCount(cluster),
      cluster.hosted?.host.name,
    ]).toEqual(['node-local', 'external-etcd', 3, 'host'])
    expect([
      survivesLoss(cluster, 'machine').survives,
      survivesLoss(cluster, 'zone').survives,
    ]).toEqual([true, true])
    expect(predictOutages(cluster).length).toBeGreaterThan(5)
    expect(loadCluster(toYaml(cluster), join(directory, 'guest.yaml')).cluster).toEqual({
      ...cluster,
      versionByDefault: undefined,
    })
  })

  const table: [string, [string, string][], [string, string][], string[]][] = [
    [
      'names a host that is not there',
      [['cluster: host.yaml', 'cluster: nowhere.yaml']],
      [],
      [`Q1651 ${hostedPath}.cluster`],
    ],
    [
      'has fast failover',
      [['spec:\n', 'spec:\n  fastFailover: true\n']],
      [],
      ['Q1791 spec.fastFailover'],
    ],
    [
      'has a host with a mistake',
      [],
      [['kind: Cluster', 'kind: Clutter']],
      [`Q1651 ${hostedPath}.cluster`],
    ],
    [
      'names itself as host',
      [['cluster: host.yaml', 'cluster: guest.yaml']],
      [],
      [`Q1652 ${hostedPath}.cluster`],
    ],
    [
      'has a control plane of its own',
      [['roles: [etcd]', 'roles: [etcd, control-plane]']],
      [],
      ['Q1653 spec.machines[0].roles[1]'],
    ],
    [
      'moves to another endpoint',
      [['  endpoint:\n', '  endpoint:\n    also: [10.99.0.41]\n']],
      [],
      ['Q1667 spec.endpoint.also'],
    ],
    [
      'has a balancer',
      [['roles: [worker]', 'roles: [worker, balancer]']],
      [],
      ['Q1653 spec.machines[3].roles[1]'],
    ],
    [
      'requests another balancer',
      [['  endpoint:', '  balancer: haproxy-keepalived\n  endpoint:']],
      [],
      ['Q1654 spec.balancer'],
    ],
    [
      'requests a port outside the range',
      [['30443', '8188']],
      [],
      [`Q1655 ${hostedPath}.service.port`],
    ],
    [
      'has an address that the host has no pool for',
      [['NodePort, port: 30443', 'LoadBalancer, address: 10.99.0.200']],
      [],
      [`Q1656 ${hostedPath}.service`],
    ],
    [
      'shares a name with its host',
      [['name: g-1', 'name: m-1']],
      [],
      ['Q1659 spec.machines[3].name'],
    ],
    [
      'shares an address with its host',
      [['10.99.0.51', '10.99.0.21']],
      [],
      ['Q1604 spec.machines[3].address'],
    ],
    [
      'has the endpoint of its host',
      [['10.99.0.40', '10.99.0.10']],
      [],
      ['Q1601 spec.endpoint.address'],
    ],
    [
      'has the endpoint of a machine',
      [['10.99.0.40', '10.99.0.41']],
      [],
      ['Q1660 spec.endpoint.address'],
    ],
    [
      'shares the pod subnet with its host',
      [['10.245.0.0/16', '10.244.0.0/16']],
      [],
      ['Q1603 spec.network.podSubnet'],
    ],
    [
      'shares the Service subnet with its host',
      [['10.97.0.0/16', '10.96.0.0/16']],
      [],
      ['Q1661 spec.network.serviceSubnet'],
    ],
    [
      'has an address for a node port',
      [['port: 30443', 'address: 10.99.0.200']],
      [],
      [`Q1664 ${hostedPath}.service.address`],
    ],
    [
      'is accessed differently from its host',
      [['  machines:', '  ssh: { user: root }\n  machines:']],
      [],
      [`Q1663 ${hostedPath}.cluster`],
    ],
    [
      'has scheduled backups',
      [['  machines:', '  backup: { folder: /b, recipients: [age1a] }\n  machines:']],
      [],
      ['Q1666 spec.backup'],
    ],
    [
      'requests more replicas than the host has nodes',
      [['replicas: 3', 'replicas: 5']],
      [],
      [`Q1662 ${hostedPath}.cluster`],
    ],
  ]

  it.each(table)('%s', (_, guest, host, expected) => {
    expect(listProblems(guest, host)).toEqual(expected)
  })

  it('can use a port from an extended range of its host cluster', () => {
    expect(
      listProblems(
        [['30443', '8188']],
        [['  machines:', '  network: { nodePortRange: 8100-9999 }\n  machines:']],
      ),
    ).toEqual([])
  })

  it('can use an address from the pool of its host cluster', () => {
    const pool: [string, string][] = [
      ['  machines:', '  loadBalancer: { addressPool: [10.99.0.200-10.99.0.205] }\n  machines:'],
    ]
    expect(
      listProblems([['NodePort, port: 30443', 'LoadBalancer, address: 10.99.0.200']], pool),
    ).toEqual([])
    expect(
      listProblems([['NodePort, port: 30443', 'LoadBalancer, address: 10.99.0.206']], pool),
    ).toEqual([`Q1656 ${hostedPath}.service`])
  })

  it('reports weaknesses of a host cluster that is not highly available', () => {
    const host = applyEdits(read('host.yaml'), [
      ['zone: b, roles: [control-plane, etcd, balancer, worker]', 'zone: b, roles: [worker]'],
      ['zone: c, roles: [control-plane, etcd, balancer, worker]', 'zone: c, roles: [worker]'],
    ])
    writeFileSync(join(directory, 'host.yaml'), host)

    const { problems, cluster } = loadCluster(read('guest.yaml'), join(directory, 'guest.yaml'))
    expect(cluster).toBeDefined()
    expect(problems.map((problem) => [problem.code, problem.severity, problem.data.what])).toEqual([
      ['Q1662', 'warning', 'one control plane and one etcd member'],
    ])
  })
})

describe('the range of node ports', () => {
  const validateRange = (text: string): string[] =>
    loadCluster(
      applyEdits(read('host.yaml'), [
        ['  machines:', `  network: { nodePortRange: ${text} }\n  machines:`],
      ]),
      'host.yaml',
    ).problems.map((problem) => `${problem.code} ${problem.severity} ${problem.data.ports ?? ''}`)

  it.each([
    ['30000-32767', []],
    ['10257-32767', []],
    ['8000-32767', ['Q1658 warning 10250 (kubelet) and 10256 (kube-proxy)']],
    ['6443-6443', ['Q1658 warning 6443 (the API server)']],
    ['32767-30000', ['Q1657 error ']],
    ['30000..32767', ['Q1657 error ']],
    ['1-70000', ['Q1657 error ']],
  ])('%s', (text, expected) => expect(validateRange(text)).toEqual(expected))
})
