import { describe, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { findUnsupportedChanges } from '../../src/config/immutable-fields.js'
import { loadCluster } from '../../src/config/load.js'
import { clusterRecord } from '../../src/config/record.js'
import { getTiming } from '../../src/config/timing.js'
import { toYaml } from '../../src/config/to-yaml.js'
import { openLab } from '../../src/lab/lab.js'
import { listNoProxyHosts } from '../../src/machine/login-environment.js'
import { getProblemTexts } from '../../src/model/codes.js'
import { problemCodes } from '../../src/model/problem-codes.js'
import { validateNames } from '../../src/operate/reconcile/validation/removed-names.js'
import { apiServerNames } from '../../src/pki/subjects.js'
import { findBlockedSubnets } from '../../src/preflight/rules/network.js'
import { clusterObjects } from '../../src/render/addons.js'
import {
  kubeletServerUrl,
  listExternalApiEndpoints,
  userEndpointUrl,
} from '../../src/render/endpoint.js'
import { etcdClusterToken } from '../../src/render/etcd.js'
import { kubeadmConfigPath } from '../../src/render/kubeadm.js'
import { machineFiles } from '../../src/render/machine-files.js'

const name = 'api.corp.example'
const address = '10.99.0.10'

const nodes = [
  ...[1, 2, 3].map((n) => ({
    name: `cp-${n}`,
    address: `10.99.0.2${n}`,
    roles: ['control-plane', 'etcd'],
  })),
  { name: 'w-1.corp.example', address: '10.99.0.31', roles: ['worker'] },
]

const withBalancer = [...nodes, { name: 'lb-1', address: '10.99.0.11', roles: ['balancer'] }]

const load = (spec) =>
  loadCluster(
    stringify({
      apiVersion: 'quorate.dev/v1alpha1',
      kind: 'Cluster',
      metadata: { name: 'demo' },
      spec,
    }),
    'demo.yaml',
  )

const listErrors = (spec) =>
  load(spec).problems.flatMap((problem) =>
    problem.severity === 'error'
      ? [`${getProblemTexts(problem).message}; ${getProblemTexts(problem).remedy}`]
      : [],
  )

const behindVirtualIp = (endpoint) =>
  load({ endpoint: { address, ...endpoint }, machines: withBalancer }).cluster

const findFilesContaining = (cluster, text: string) => [
  ...new Set(
    cluster.machines
      .flatMap((machine) =>
        machineFiles(cluster, machine, getTiming(cluster), { lab: false, iface: 'eth0' }),
      )
      .flatMap(({ path, content }) => (String(content).includes(text) ? [path] : [])),
  ),
]

describe('a name in front of an address', () => {
  const cluster = behindVirtualIp({ name, extraNames: ['*.k8s.corp.example', '203.0.113.7'] })

  it('is in kubeconfigs and certificates', () => {
    expect(userEndpointUrl(cluster)).toBe(`https://${name}:6443`)
    expect(apiServerNames(cluster)).toEqual(
      expect.arrayContaining([name, '*.k8s.corp.example', '203.0.113.7', address]),
    )
  })

  it('is used by no part of the cluster', () => {
    expect(findFilesContaining(cluster, name)).toEqual([kubeadmConfigPath])
    expect(JSON.stringify(clusterObjects(cluster))).not.toContain(name)
    expect(listExternalApiEndpoints(cluster)).toMatchObject([{ address }])
  })

  it.each([
    [{ name: 'API.Corp.Example' }, /lower case.*write api.corp.example$/],
    [{ name: 'api.corp.example.' }, /ends with a dot.*write api.corp.example$/],
    [{ name: 'api.corp.example:6443' }, /write \{ name: api.corp.example, port: 6443 \}$/],
    [{ name: '*.corp.example' }, /"\*" is not allowed/],
    [{ name: '10.99.0.10' }, /it is an address/],
    [{ extraNames: ['10.99.0.300'] }, /extraNames\[0\].*ends in a number/],
    [{ extraNames: ['2001:db8::1'] }, /IPv6/],
    [{ extraNames: ['a.example\nb'] }, /is not allowed/],
  ])('is refused as %j', (endpoint, text) => {
    expect(listErrors({ endpoint: { address, ...endpoint }, machines: withBalancer })).toEqual([
      expect.stringMatching(text),
    ])
  })
})

describe('removing a name', () => {
  const listProblems = (before, after, acceptLoss = false) => {
    const warnings = []
    const baseline = {
      applied: { cluster: behindVirtualIp(before) },
      cluster: behindVirtualIp(after),
    }
    const errors = validateNames({
      baseline,
      options: { acceptLoss, emit: ({ problem }) => warnings.push(problem) },
    })

    return [...errors, ...warnings].map(
      ({ severity, code, data }) => `${severity} ${code} ${Object.values(data)}`,
    )
  }

  it('is refused for the name in kubeconfigs, unless the loss is accepted', () => {
    expect(listProblems({ name }, { name: 'new.example' })).toEqual([`error Q4501 ${name}`])
    expect(listProblems({ name }, {}, true)).toEqual([`warning Q4502 ${name}`])
  })

  it('is a warning for an extra name', () =>
    expect(listProblems({ extraNames: [name] }, {})).toEqual([`warning Q4502 ${name}`]))

  it.each([name, '*.corp.example'])('does not happen while %s stays', (extraName) => {
    expect(listProblems({ name }, { name: 'new.example', extraNames: [extraName] })).toEqual([])
  })
})

describe('a name without an address', () => {
  const { cluster } = load({ endpoint: { name, port: 443 }, balancer: 'external', machines: nodes })

  it('serves only users: nodes and quorate use the addresses of the control planes', () => {
    expect(userEndpointUrl(cluster)).toBe(`https://${name}:443`)
    expect(kubeletServerUrl(cluster, cluster.machines[3])).toBe('https://127.0.0.1:7443')
    expect(
      listExternalApiEndpoints(cluster).map((entry) => `${entry.address}:${entry.port}`),
    ).toEqual([1, 2, 3].map((n) => `10.99.0.2${n}:6443`))
    expect(findFilesContaining(cluster, name)).toEqual([kubeadmConfigPath])
    expect(JSON.stringify(clusterObjects(cluster))).not.toContain(name)
  })

  it('survives its record and its YAML', () => {
    expect(clusterRecord.parse(JSON.parse(JSON.stringify(cluster)))).toEqual(cluster)
    expect(loadCluster(toYaml(cluster), 'demo.yaml').cluster).toEqual({
      ...cluster,
      versionByDefault: undefined,
    })
  })

  it('can replace an address that stays for a while, and can be renamed', () => {
    const loadNodeLocal = (endpoint) =>
      load({ endpoint, balancer: 'node-local', machines: nodes }).cluster
    const before = loadNodeLocal({ address: '203.0.113.7' })
    expect(findUnsupportedChanges(before, loadNodeLocal({ name }))).toHaveLength(1)
    expect(findUnsupportedChanges(before, loadNodeLocal({ name, also: ['203.0.113.7'] }))).toEqual(
      [],
    )
    expect(
      findUnsupportedChanges(loadNodeLocal({ name }), loadNodeLocal({ name: 'new.example' })),
    ).toEqual([])
  })

  it('is refused for a virtual IP, as is an endpoint with neither', () => {
    expect(listErrors({ endpoint: { name }, machines: withBalancer })).toEqual([
      expect.stringContaining('for the virtual IP'),
    ])
    expect(listErrors({ endpoint: { port: 443 }, machines: withBalancer })).toEqual([
      expect.stringContaining('spec.endpoint.address is missing'),
    ])
  })
})

it.each([
  ['W-1.Corp.example', 'w-1.corp.example'],
  ['w-1..example', 'w-1.example'],
  [`w-1.${'a'.repeat(60)}`, 'w-1'],
  ['10.99.0.32', 'machine-6'],
])('a machine cannot have the name %s', (invalidName, suggestion) => {
  const machines = [
    ...withBalancer,
    { name: invalidName, address: '10.99.0.32', roles: ['worker'] },
  ]
  expect(listErrors({ endpoint: { address }, machines })).toEqual([
    expect.stringMatching(`write ${suggestion}$`),
  ])
})

describe('a subnet for each zone', () => {
  const zoneSubnets = { a: '10.0.1.0/24', b: '10.200.2.0/24', c: '172.20.0.0/20' }
  const machines = [
    { name: 'cp-1', address: '10.0.1.21', zone: 'a', roles: ['control-plane', 'etcd'] },
    { name: 'cp-2', address: '10.200.2.21', zone: 'b', roles: ['control-plane', 'etcd'] },
    { name: 'cp-3', address: '172.20.0.21', zone: 'c', roles: ['control-plane', 'etcd'] },
  ]

  const buildSpec = (network = {}, rest = {}) => ({
    endpoint: { name },
    ssh: { user: 'admin' },
    network: { plugin: 'none', zoneSubnets, ...network },
    machines,
    ...rest,
  })

  const { cluster } = load(buildSpec())

  it('leaves the pod ranges to the controller manager, which keeps them unique', () => {
    expect(findFilesContaining(cluster, '10.244.21.0')).toEqual([])
    expect(findFilesContaining(cluster, 'allocate-node-cidrs')).toEqual([])
    expect(findFilesContaining(cluster, 'podSubnet: 10.244.0.0/16')).toEqual([kubeadmConfigPath])
  })

  it('is reached without a proxy, and must be trusted by firewalld', () => {
    expect(listNoProxyHosts(cluster, '10.0.1.21')).toEqual(
      expect.arrayContaining(Object.values(zoneSubnets)),
    )
    expect(findBlockedSubnets(cluster, { trusted: ['10.244.0.0/16', zoneSubnets.a] })).toEqual([
      zoneSubnets.b,
      zoneSubnets.c,
    ])
  })

  it('can be added to a running cluster with one subnet', () => {
    const before = load(
      buildSpec({ zoneSubnets: undefined }, { machines: machines.slice(0, 1) }),
    ).cluster
    expect(findUnsupportedChanges(before, cluster)).toEqual([])
    expect(etcdClusterToken(cluster)).toBe(etcdClusterToken(before))

    const { a, ...others } = zoneSubnets
    expect(
      findUnsupportedChanges(cluster, load(buildSpec({ zoneSubnets: { ...others, a } })).cluster),
    ).toHaveLength(1)
  })

  it('is refused by a lab', async () => {
    await expect(openLab(cluster, '/nonexistent').requireHost()).rejects.toMatchObject({
      problem: { code: problemCodes['lab-has-one-subnet'] },
    })
  })

  it.each([
    [{ plugin: 'routed' }, {}, /routed works only.*Cilium, Calico or flannel/],
    [{}, { loadBalancer: { addressPool: ['10.0.1.200/29'] } }, /MetalLB works only/],
    [
      { podSubnet: '10.200.0.0/16' },
      {},
      /zoneSubnets.b 10.200.2.0\/24 overlaps spec.network.podSubnet/,
    ],
    [{ zoneSubnets: { ...zoneSubnets, b: '10.200.2.1/24' } }, {}, /write 10.200.2.0\/24/],
    [{ zoneSubnets: { ...zoneSubnets, c: undefined } }, {}, /zone c has none/],
  ])('is refused with %j %j', (network, rest, text) => {
    expect(listErrors(buildSpec(network, rest))).toEqual([expect.stringMatching(text)])
  })
})
