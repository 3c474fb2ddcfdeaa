import { expect, describe as group, it } from 'vitest'
import { isMap, parseDocument } from 'yaml'
import { fieldTable } from '../../src/config/fields.js'
import { renderInitialClusterFile } from '../../src/config/init.js'
import { loadCluster } from '../../src/config/load.js'
import { getProblemTexts } from '../../src/model/codes.js'

/** A file with every field, so that each one can be made invalid. */
const full = renderInitialClusterFile({
  name: 'demo',
  controlPlanes: 3,
  workers: 2,
  balancers: 2,
  zones: 3,
  hardened: true,
})
  .replace(
    '    plugin: routed\n',
    '    plugin: routed\n    machineSubnet: 10.99.0.0/24\n    dnsDomain: cluster.local\n    nodePortRange: 30000-32767\n',
  )
  .replace(
    '  machines:\n',
    '  virtualRouterId: 7\n  lab: { os: debian-13 }\n  etcd: { version: "3.7", extraArgs: {}, ownDisk: true, allowEvenMembers: true }\n  dns: { replicas: 2 }\n  loadBalancer: { addressPool: [10.99.0.200/29] }\n  backup: { folder: /mnt/backups, everyHours: 6, keep: 28, recipients: [age1abc] }\n  ssh: { user: root, port: 22, jump: bastion }\n  machines:\n',
  )
  .replace(
    '  machines:\n',
    `  registries: {}
  proxy: { url: 'http://proxy.corp.example', noProxy: [.corp.example], apiServer: true }
  metrics: { enabled: true }
  firewall: { ports: [{ port: 443, protocol: tcp, from: [10.0.0.0/8], roles: [worker] }] }
  machines:\n`,
  )
  .replace(
    '    port: 6443\n',
    '    port: 6443\n    also: [{ address: 10.99.0.9, port: 8443, virtualRouterId: 8 }]\n',
  )
  .replace(
    '  dns:',
    '  addons: { metricsServer: true, localStorage: true, networkPolicies: true, timeoutSeconds: 60 }\n  dns:',
  )
  .replace(
    'dns: { replicas: 2 }',
    'dns: { replicas: 2, enabled: true, stubDomains: {}, upstreams: [10.0.0.1], resources: { requests: {}, limits: {} } }',
  )
  .replace(
    '  dns:',
    '  kubelet: { config: {}, extraArgs: {} }\n  kubeProxy: { enabled: true, config: {} }\n  cloudProvider: external\n  dns:',
  )
  .replace(
    'roles: [worker] }\n',
    "roles: [worker], labels: {}, taints: ['db:PreferNoSchedule'], kubelet: { config: {}, extraArgs: {} } }\n",
  )
  .replace(
    '  dns:',
    `  keep:
    unverifiedKubelets: true
    kubeProxy: { mode: iptables, image: 'registry.example/kube-proxy:v1.37.3' }
    etcdImage: 'registry.example/etcd:3.6.99-0'
    overlappingSubnets: true
    apiOnAllAddresses: true
    podsBypassBalancer: true
    corefile: false
  dns:`,
  )
  .replace('    also:', '    name: api.corp.example\n    extraNames: [k8s.corp.example]\n    also:')
  .replace(
    'roles: [worker] }\n',
    'roles: [worker], ssh: { address: w.corp.example, user: admin, port: 2222, jump: bastion } }\n',
  )
  .replace(
    '    plugin: routed\n',
    '    plugin: routed\n    ipv6: { podSubnet: "fd00:1::/48", serviceSubnet: "fd00:2::/112" }\n',
  )
  .replace('    also:', '    ipv6Address: fd00:3::10\n    also:')
  .replace(/(name: \S+ +address: 10\.99\.0\.(\d+),)/g, '$1 ipv6Address: "fd00:3::$2",')

type Path = (string | number)[]
const fields: { path: Path; value: unknown }[] = []

const walk = (value: unknown, path: Path): void => {
  if (path.length > 0) fields.push({ path, value })
  if (Array.isArray(value)) {
    value.forEach((one, i) => void walk(one, [...path, i]))
  } else if (typeof value === 'object' && value !== null) {
    for (const [key, one] of Object.entries(value)) walk(one, [...path, key])
  }
}

walk(parseDocument(full).toJS(), [])

const shown = (path: Path): string =>
  path.map((step, i) => (typeof step === 'number' ? `[${step}]` : i ? `.${step}` : step)).join('')

const generic = (path: Path): string => shown(path).replace(/\[\d+\]/g, '[]')
const named = fields.filter(({ path }) => typeof path.at(-1) === 'string')

const spoilt = (change: (doc: ReturnType<typeof parseDocument>) => void) => {
  const doc = parseDocument(full)
  change(doc)
  const text = doc.toString()
  return { text, ...loadCluster(text, 'x.yaml') }
}

/** Expects a single problem with an existing line and complete text. Returns its code and path. */
const only = ({ text, problems }: ReturnType<typeof spoilt>) => {
  expect(problems.map((problem) => `${problem.code} ${problem.at?.path}`)).toHaveLength(1)

  const [one] = problems
  if (!one?.at) throw new Error('no position')

  expect(one.at.line).toBeLessThanOrEqual(text.split('\n').length)

  const words = getProblemTexts(one)
  expect(`${words.message}${words.remedy}`).not.toMatch(/\{\w+\}|undefined/)

  return {
    code: one.code,
    path: one.at.path,
    line: text.split('\n')[one.at.line - 1] ?? '',
    column: one.at.column,
  }
}

group('every field of the file', () => {
  it('is in this test', () => {
    const rows = fieldTable().map((row) => row.path)
    const here = new Set(fields.map(({ path }) => generic(path)))

    // Fields that are alternatives of others, and paths that would need files.
    const left = rows.filter(
      (path) =>
        !here.has(path) &&
        !/external|etcd$|controlPlane|zoneSubnets|machines\[\]\.keep|proxy\.(username|password)|registries\.\*|statsPage|identityFile|knownHostsFile|manifest|charts|credentialsFile/.test(
          path,
        ),
    )

    expect(left).toEqual([])
    expect(loadCluster(full, 'x.yaml').problems).toEqual([])
  })

  const kinds = fields.map(({ path, value }) => ({ path, name: shown(path), value }))
  it.each(kinds)('$name with a value of the wrong type', ({ path, value }) => {
    const wrong = typeof value === 'object' ? 'a text' : { a: 'mapping' }
    const { code, path: at } = only(spoilt((doc) => doc.setIn(path, doc.createNode(wrong))))
    // A mapping instead of a word is an unknown or missing field of the only mapping that is
    // possible there. A text can be a wrong address.
    expect(at?.startsWith(shown(path))).toBe(true)
    expect(['Q1003', 'Q1005', 'Q1006', 'Q1104']).toContain(code)
  })

  it.each(named.map(({ path }) => ({ path, name: shown(path) })))('$name misspelt', ({ path }) => {
    const key = String(path.at(-1))
    const typo = `${key.slice(0, -1)}${key.at(-1) === 'x' ? 'y' : 'x'}`
    const found = only(
      spoilt((doc) => {
        const parent = path.length === 1 ? doc.contents : doc.getIn(path.slice(0, -1))
        if (!isMap(parent)) throw new Error('no mapping')
        const pair = parent.items.find((item) => String(item.key) === key)
        if (pair) pair.key = doc.createNode(typo)
      }),
    )

    expect(found).toMatchObject({ code: 'Q1003', path: shown([...path.slice(0, -1), typo]) })
    expect(found.line.slice(found.column - 1).startsWith(typo)).toBe(true)
  })

  it.each(named.map(({ path }) => ({ path, name: shown(path) })))('$name missing', ({ path }) => {
    const required =
      fieldTable().find((row) => row.path === generic(path))?.default === 'required' ||
      ['apiVersion', 'kind'].includes(shown(path))
    const result = spoilt((doc) => doc.deleteIn(path))

    if (shown(path) === 'spec.endpoint.address') {
      expect(only(result).code).toBe('Q1706')
    } else if (/^spec\.(network(\.ipv6)?|machines.*ipv6Address)$/.test(shown(path))) {
      expect(only(result).code).toBe('Q1114')
    } else if (required) {
      expect(only(result)).toMatchObject({ code: 'Q1004', path: shown(path) })
    } else {
      expect(result.problems.filter((problem) => problem.severity === 'error')).toEqual([])
    }
  })
})
