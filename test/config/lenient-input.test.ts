import { describe, expect, it } from 'vitest'
import { loadCluster } from '../../src/config/load.js'
import { getProblemTexts } from '../../src/model/codes.js'

const file = `apiVersion: quorate.dev/v1alpha1
kind: Cluster
metadata: { name: demo }
spec:
  kubernetesVersion: v1.37.3
  endpoint: { address: 10.99.0.21, port: 6443 }
  balancer: node-local
  controlPlane:
    extraArgs:
      apiServer: { event-ttl: 2h }
  machines:
  - { name: cp-1, address: 10.99.0.21, zone: a, roles: [control-plane, etcd] }
`

const loadEdited = (from, to) => {
  expect(file).toMatch(from)
  return loadCluster(file.replace(from, to), '/cluster.yaml')
}

describe('a cluster file as people type it', () => {
  const { cluster } = loadCluster(file, '/cluster.yaml')

  it.each([
    ['a version without v', 'v1.37.3', '1.37.3'],
    ['a port in quotes', '6443', '"6443"'],
    ['another letter case of a value', 'node-local', 'Node-Local'],
    ['another letter case of the kind', 'Cluster', 'cluster'],
    ['another letter case in a list', 'etcd]', 'ETCD]'],
    ['CRLF', /\n/g, '\r\n'],
    ['any character in a comment', 'spec:', 'spec: # a\u00a0\u201cb\u201d'],
  ])('means the same with %s', (_, from, to) => {
    expect(cluster).toBeDefined()
    expect(loadEdited(from, to).cluster).toEqual(cluster)
  })

  it('adds a v to no other value with the name kubernetesVersion', () => {
    const machineFields =
      'zone: a, labels: { kubernetesVersion: 1.37.3 }, kubelet: { config: { kubernetesVersion: 1.37.3 } }'
    expect(loadEdited('zone: a', machineFields).cluster.machines[0]).toMatchObject({
      labels: { kubernetesVersion: '1.37.3' },
      kubelet: { config: { kubernetesVersion: '1.37.3' } },
    })
  })

  it('resolves paths relative to the file, and takes SSH settings of a machine before the common ones', () => {
    const text = file
      .replace(
        '  machines:',
        '  ssh: { user: ops, identityFile: keys/all, knownHostsFile: hosts }\n  machines:',
      )
      .replace('zone: a', 'zone: a, ssh: { identityFile: ../own }')

    const { cluster, problems } = loadCluster(text, '/absent/prod/cluster.yaml')
    expect(cluster.machines[0].ssh).toEqual({
      user: 'ops',
      identityFile: '/absent/own',
      knownHostsFile: '/absent/prod/hosts',
    })
    expect(problems.flatMap(({ data }) => data.path ?? [])).toEqual([
      '/absent/prod/hosts',
      '/absent/own',
    ])
  })

  it('only warns of the missing password of a login, but not of a value of a chart with the name password', () => {
    const severities = (setting) =>
      loadEdited('  machines:', `  ${setting}\n  machines:`).problems.flatMap(
        ({ code, severity }) => (code === 'Q1802' ? [severity] : []),
      )

    const password = 'password: { file: absent }'
    expect(severities(`registries: { registry.example: { username: a, ${password} } }`)).toEqual([
      'warning',
    ])
    expect(
      severities(
        `addons: { charts: [{ name: a, chart: oci://registry.example/a, secretValues: { ${password} } }] }`,
      ),
    ).toEqual(['error'])
  })

  it('keeps the spelling of numbers and booleans in flags and names', () => {
    const flags = '{ a: 8589934592, b: 0640, c: 1.10, d: false, e: 1e3, f: 9007199254740993 }'
    expect(loadEdited('{ event-ttl: 2h }', flags).cluster.extraArgs.apiServer).toEqual({
      a: '8589934592',
      b: '0640',
      c: '1.10',
      d: 'false',
      e: '1e3',
      f: '9007199254740993',
    })
    expect(loadEdited('zone: a', 'zone: 01').cluster.machines[0].zone).toBe('01')
  })

  it.each([
    [
      'a no-break space as indentation',
      '  balancer',
      '\u00a0 balancer',
      '7:1',
      'no-break or wide space (U+00A0)',
    ],
    [
      'a no-break space after a value',
      '2h }',
      '2h\u00a0}',
      '10:33',
      'no-break or wide space (U+00A0)',
    ],
    ['a zero-width space', 'demo', 'de\u200bmo', '3:21', 'invisible character (U+200B)'],
    ['typographic quotes', '2h', '\u201c2h\u201d', '10:31', 'typographic quote'],
    ['a dash from a word processor', '- {', '\u2013 {', '12:3', 'typographic dash'],
    ['a code fence', /^/, 'Use this:\n```yaml\n', '2:1', 'Markdown code fence'],
    ['CR alone', /\n/g, '\r', '1:33', 'ends with CR alone'],
    [
      'an IPv6 address',
      'address: 10.99.0.21, port',
      'address: "fd00::10", port',
      '6:24',
      'an IPv6 address belongs in ipv6Address',
    ],
    ['a flag with dashes', 'event-ttl', '--event-ttl', '10:20', 'a flag without leading dashes'],
  ])('names %s as the cause', (_, from, to, position, cause) => {
    const errors = loadEdited(from, to).problems.filter(({ severity }) => severity === 'error')
    expect(
      errors.map((error) => [
        `${error.at.line}:${error.at.column}`,
        getProblemTexts(error).message,
      ]),
    ).toEqual([[position, expect.stringContaining(cause)]])
  })
})
