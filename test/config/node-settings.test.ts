import { expect, it } from 'vitest'
import { parse, parseAllDocuments, stringify } from 'yaml'
import { listChecks } from '../../src/check/registry.js'
import { loadCluster } from '../../src/config/load.js'
import { getTiming } from '../../src/config/timing.js'
import { clusterObjects } from '../../src/render/addons.js'
import { machineFiles } from '../../src/render/machine-files.js'

const load = (spec: object, firstMachineFields: object = {}, otherMachineFields: object = {}) => {
  const machines = [1, 2, 3, 4].map((n) => ({
    name: `m-${n}`,
    address: `10.99.0.2${n}`,
    roles: n < 4 ? ['control-plane', 'etcd', 'balancer', 'worker'] : ['worker'],
    ...(n === 1 ? firstMachineFields : otherMachineFields),
  }))

  const file = { apiVersion: 'quorate.dev/v1alpha1', kind: 'Cluster', metadata: { name: 'demo' } }
  return loadCluster(
    stringify({ ...file, spec: { endpoint: { address: '10.99.0.10' }, ...spec, machines } }),
    'cluster.yaml',
  )
}

const listErrors = (spec: object, firstMachineFields?: object): string[] =>
  load(spec, firstMachineFields).problems.flatMap(({ severity, code, at }) =>
    severity === 'error' ? [`${code} ${at?.path}`] : [],
  )

const renderFile = (cluster, index: number, name: string): string => {
  const files = machineFiles(cluster, cluster.machines[index], getTiming(cluster), {
    lab: true,
    iface: 'eth0',
  })

  return String(files.find(({ path }) => path.includes(name))?.content)
}

const findObject = (cluster, kind: string, name: string) =>
  clusterObjects(cluster).find((object) => object.kind === kind && object.metadata.name === name)

it.each([
  [{ kubelet: { config: { authentication: null } } }, 'Q1721 spec.kubelet.config.authentication'],
  [{ kubelet: { config: { cgroupDriver: 'cgroupfs' } } }, 'Q1721 spec.kubelet.config.cgroupDriver'],
  [
    { kubelet: { config: { kubeReserved: { memory: '2GB' } } } },
    'Q1720 spec.kubelet.config.kubeReserved.memory',
  ],
  [
    { kubelet: { extraArgs: { 'node-labels': 'a=b' } } },
    'Q1721 spec.kubelet.extraArgs.node-labels',
  ],
  ...['a --port=1', 'a"b', '$HOME', 'a\nb', 'ä'].map((v) => [
    { kubelet: { extraArgs: { v } } },
    'Q1720 spec.kubelet.extraArgs.v',
  ]),
  [
    { kubeProxy: { config: { clusterCIDR: '10.1.0.0/16' } } },
    'Q1721 spec.kubeProxy.config.clusterCIDR',
  ],
  [{ kubeProxy: { enabled: false, config: {} } }, 'Q1722 spec.kubeProxy.config'],
  [{ dns: { enabled: false, upstreams: ['10.0.0.1'] } }, 'Q1722 spec.dns.upstreams'],
  ...['ns.example', '127.0.0.53', '10.96.0.10', '10.0.0.1:70000', '10.0.0.1 {'].map((upstream) => [
    { dns: { upstreams: [upstream] } },
    'Q1720 spec.dns.upstreams[0]',
  ]),
  ...['a b', '.', 'svc.cluster.local'].map((domain) => [
    { dns: { stubDomains: { [domain]: ['10.0.0.1'] } } },
    `Q1720 spec.dns.stubDomains.${domain}`,
  ]),
  [
    { dns: { resources: { requests: { memory: '1Gi' }, limits: { memory: '900M' } } } },
    'Q1720 spec.dns.resources.requests.memory',
  ],
])('refuses %j', (spec, error) => expect(listErrors(spec)).toEqual([error]))

it.each([
  [{ labels: { 'a b': 'c' } }, 'Q1720 spec.machines[0].labels.a b'],
  [{ labels: { a: 'b,c' } }, 'Q1720 spec.machines[0].labels.a'],
  [
    { labels: { 'topology.kubernetes.io/zone': 'a' } },
    'Q1721 spec.machines[0].labels.topology.kubernetes.io/zone',
  ],
  [{ taints: ['a=b:NoSchedule', 'a=c:NoSchedule'] }, 'Q1720 spec.machines[0].taints[1]'],
  [{ taints: ['node.kubernetes.io/out-of-service:NoExecute'] }, 'Q1721 spec.machines[0].taints[0]'],
])('refuses a machine with %j', (machine, error) =>
  expect(listErrors({}, machine)).toEqual([error]),
)

it('accepts labels and taints as people write them', () => {
  const labels = { 'node-role.kubernetes.io/worker': '', gpu: true, rack: 7 }
  const { cluster } = load(
    {},
    { labels, taints: ['gpu:noschedule', 'example.com/a=b:PreferNoSchedule'] },
  )

  expect(cluster?.machines[0]?.labels).toEqual({ ...labels, gpu: 'true', rack: '7' })
})

it("merges the kubelet's settings, and stores none of one machine for the cluster", () => {
  const common = {
    cgroupDriver: 'systemd',
    maxPods: 200,
    systemReserved: { cpu: '1', memory: '1Gi' },
  }

  const machineFields = { kubelet: { config: { systemReserved: { memory: '2Gi' } } } }
  const { cluster } = load({ kubelet: { config: common } }, machineFields, machineFields)
  const merged = { maxPods: 200, systemReserved: { cpu: '1', memory: '2Gi' } }
  expect(parse(renderFile(cluster, 3, 'kubelet/config.yaml'))).toMatchObject({
    ...merged,
    cgroupDriver: 'cgroupfs',
  })
  expect(parse(renderFile(cluster, 0, 'kubeletconfiguration'))).toEqual(merged)
  expect(parseAllDocuments(renderFile(cluster, 0, 'kubeadm.yaml'))[2]?.toJS()).toMatchObject({
    ...common,
    cgroupDriver: 'cgroupfs',
  })
})

it('forwards the longest stub domain first', () => {
  const { cluster } = load({
    dns: {
      stubDomains: { example: ['10.0.0.1'], 'corp.example': ['10.0.0.2'] },
      upstreams: ['10.0.0.3'],
    },
  })

  expect(
    findObject(cluster, 'ConfigMap', 'coredns').data.Corefile.match(/(?<=forward )\S+/g),
  ).toEqual(['corp.example', 'example', '.'])
})

it('lets CoreDNS onto tainted nodes only if there are no others', () => {
  const tainted = { taints: ['db:NoSchedule'] }
  const getPodSpec = ({ cluster }) =>
    findObject(cluster, 'Deployment', 'coredns').spec.template.spec
  expect(getPodSpec(load({}, tainted, tainted)).tolerations).toContainEqual({
    key: 'db',
    effect: 'NoSchedule',
  })
  expect(getPodSpec(load({}, {}, tainted)).tolerations).toHaveLength(2)
  expect(getPodSpec(load({}, {}, tainted)).topologySpreadConstraints[0].whenUnsatisfiable).toBe(
    'ScheduleAnyway',
  )
})

it('neither declares nor checks what is switched off', () => {
  const { cluster } = load({ dns: { enabled: false }, kubeProxy: { enabled: false } })
  expect(JSON.stringify(clusterObjects(cluster))).not.toMatch(/coredns|kube-dns|kube-proxy/)

  const ids = listChecks(cluster).map(({ id }) => id)
  expect(ids.filter((id) => /^dns|^workload\/(names|service)/.test(id))).toEqual([
    'workload/service',
  ])
})
