import { describe, expect, it } from 'vitest'
import { isMap, parseDocument } from 'yaml'
import { fieldTable } from '../../src/config/fields.js'
import { renderInitialClusterFile } from '../../src/config/init.js'
import { loadCluster } from '../../src/config/load.js'
import { getProblemTexts } from '../../src/model/codes.js'

/** A file with every field, so that each one can be made invalid. */
const completeFile = renderInitialClusterFile({
  name: 'demo',
  controlPlanes: 3,
  workers: 2,
  balancers: 2,
  zones: 3,
  hardened: true,
})
  .replace('    profile: hardened\n', '    profile: hardened\n    encryptSecrets: true\n')
  .replace(
    '    plugin: routed\n',
    '    plugin: routed\n    machineSubnet: 10.99.0.0/24\n    dnsDomain: cluster.local\n    nodePortRange: 30000-32767\n    encapsulation: vxlan\n    mtu: 1450\n',
  )
  .replace(
    '  machines:\n',
    '  virtualRouterId: 7\n  lab: { os: debian-13 }\n  etcd: { version: "3.6", extraArgs: {}, ownDisk: true, allowEvenMembers: true }\n  dns: { replicas: 2 }\n  loadBalancer: { addressPool: [10.99.0.200/29] }\n  backup: { folder: /mnt/backups, everyHours: 6, keep: 28, recipients: [age1abc] }\n  ssh: { user: root, port: 22, jump: bastion }\n  machines:\n',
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
    '  addons: { metricsServer: true, localStorage: true, volumeReclaimPolicy: Delete, networkPolicies: true, timeoutSeconds: 60 }\n  dns:',
  )
  .replace(
    'dns: { replicas: 2 }',
    'dns: { replicas: 2, enabled: true, stubDomains: {}, upstreams: [10.0.0.1], resources: { requests: {}, limits: {} } }',
  )
  .replace(
    '  dns:',
    '  kubelet: { config: {}, extraArgs: {} }\n  kubeProxy: { enabled: true, config: {} }\n  rollout: { maxUnavailable: 2 }\n  componentVersions: { containerd: 2.4.9, runc: 1.5.9, etcd: 3.6.9, coredns: 1.14.9 }\n  cloudProvider: external\n  dns:',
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
    value.forEach((child, i) => void walk(child, [...path, i]))
  } else if (typeof value === 'object' && value !== null) {
    for (const [key, child] of Object.entries(value)) walk(child, [...path, key])
  }
}

walk(parseDocument(completeFile).toJS(), [])

const formatPath = (path: Path): string =>
  path.map((step, i) => (typeof step === 'number' ? `[${step}]` : i ? `.${step}` : step)).join('')

const toGenericPath = (path: Path): string => formatPath(path).replace(/\[\d+\]/g, '[]')
const namedFields = fields.filter(({ path }) => typeof path.at(-1) === 'string')

const loadEdited = (change: (doc: ReturnType<typeof parseDocument>) => void) => {
  const doc = parseDocument(completeFile)
  change(doc)
  const text = doc.toString()
  return { text, ...loadCluster(text, 'x.yaml') }
}

/** Expects a single problem with an existing line and complete text. Returns its code and path. */
const expectSingleProblem = ({ text, problems }: ReturnType<typeof loadEdited>) => {
  expect(problems.map((problem) => `${problem.code} ${problem.at?.path}`)).toHaveLength(1)

  const [firstProblem] = problems
  if (!firstProblem?.at) throw new Error('no position')

  expect(firstProblem.at.line).toBeLessThanOrEqual(text.split('\n').length)

  const texts = getProblemTexts(firstProblem)
  expect(`${texts.message}${texts.remedy}`).not.toMatch(/\{\w+\}|undefined/)

  return {
    code: firstProblem.code,
    path: firstProblem.at.path,
    line: text.split('\n')[firstProblem.at.line - 1] ?? '',
    column: firstProblem.at.column,
  }
}

describe('every field of the file', () => {
  it('is in this test', () => {
    const rows = fieldTable().map((row) => row.path)
    const testedPaths = new Set(fields.map(({ path }) => toGenericPath(path)))

    // Fields that are alternatives of others, and paths that would need files.
    const untestedPaths = rows.filter(
      (path) =>
        !testedPaths.has(path) &&
        !/external|etcd$|controlPlane|zoneSubnets|machines\[\]\.keep|proxy\.(username|password)|registries\.\*|statsPage|identityFile|knownHostsFile|manifest|charts|credentialsFile/.test(
          path,
        ),
    )

    expect(untestedPaths).toEqual([])
    expect(loadCluster(completeFile, 'x.yaml').problems).toEqual([])
  })

  const cases = fields.map(({ path, value }) => ({ path, name: formatPath(path), value }))
  it.each(cases)('$name with a value of the wrong type', ({ path, value }) => {
    const wrongValue = typeof value === 'object' ? 'a text' : { a: 'mapping' }
    const { code, path: at } = expectSingleProblem(
      loadEdited((doc) => doc.setIn(path, doc.createNode(wrongValue))),
    )
    // A mapping instead of a string is an unknown or missing field of the only mapping that is
    // possible there. A string can be a wrong address.
    expect(at?.startsWith(formatPath(path))).toBe(true)
    expect(['Q1003', 'Q1005', 'Q1006', 'Q1104']).toContain(code)
  })

  it.each(namedFields.map(({ path }) => ({ path, name: formatPath(path) })))(
    '$name misspelt',
    ({ path }) => {
      const key = String(path.at(-1))
      const typo = `${key.slice(0, -1)}${key.at(-1) === 'x' ? 'y' : 'x'}`
      const problem = expectSingleProblem(
        loadEdited((doc) => {
          const parent = path.length === 1 ? doc.contents : doc.getIn(path.slice(0, -1))
          if (!isMap(parent)) throw new Error('no mapping')
          const pair = parent.items.find((item) => String(item.key) === key)
          if (pair) pair.key = doc.createNode(typo)
        }),
      )

      expect(problem).toMatchObject({
        code: 'Q1003',
        path: formatPath([...path.slice(0, -1), typo]),
      })
      expect(problem.line.slice(problem.column - 1).startsWith(typo)).toBe(true)
    },
  )

  it.each(namedFields.map(({ path }) => ({ path, name: formatPath(path) })))(
    '$name missing',
    ({ path }) => {
      const required =
        fieldTable().find((row) => row.path === toGenericPath(path))?.default === 'required' ||
        ['apiVersion', 'kind'].includes(formatPath(path))
      const result = loadEdited((doc) => doc.deleteIn(path))

      if (formatPath(path) === 'spec.endpoint.address') {
        expect(expectSingleProblem(result).code).toBe('Q1706')
      } else if (/^spec\.(network(\.ipv6)?|machines.*ipv6Address)$/.test(formatPath(path))) {
        expect(expectSingleProblem(result).code).toBe('Q1114')
      } else if (required) {
        expect(expectSingleProblem(result)).toMatchObject({ code: 'Q1004', path: formatPath(path) })
      } else {
        expect(result.problems.filter((problem) => problem.severity === 'error')).toEqual([])
      }
    },
  )
})
