import { getNodePodCidr } from '../../../src/config/pod-cidr.js'
import { hostedComponents } from '../../../src/features/hosted/render/names.js'
import type { Cluster } from '../../../src/model/cluster.js'
import {
  apiServerCount,
  balancers,
  controlPlanes,
  etcdMachines,
  nodes,
  workers,
} from '../../../src/model/cluster.js'
import type { Observed, PodFacts } from '../../../src/model/observed.js'
import type { Live } from '../../../src/observe/live.js'
import { apiEndpoints, listPodApiAddresses } from '../../../src/render/endpoint.js'
import { decidesByMajority } from '../../../src/virtual-ip/managers.js'
import { demo, machine } from '../../support/demo.js'

/** With an address pool for Services, so that every check applies. */
export const clusterWithPool: Cluster = {
  ...demo,
  loadBalancer: { addressPool: ['10.99.0.200-10.99.0.220'] },
}

/** A cluster whose clients are moving to another endpoint address. */
export const clusterWithSecondEndpoint: Cluster = {
  ...demo,
  endpoint: { ...demo.endpoint, also: [{ address: '10.99.0.9', port: 6443, virtualRouterId: 52 }] },
}

export const clusterWithPacemaker: Cluster = {
  ...demo,
  balancer: 'haproxy-pacemaker',
  machines: [...demo.machines, machine('lb-3', 13, 'c', ['balancer'])],
}

export const clusterWithDnsName: Cluster = {
  ...demo,
  endpoint: { ...demo.endpoint, name: 'api.corp.example' },
}

export const clusterWithBackups: Cluster = {
  ...clusterWithPool,
  backup: { folder: '/mnt/backups', everyHours: 6, keep: 28, recipients: ['age1x'] },
}

/** A hosted cluster, whose control plane runs on three nodes of the demo cluster. */
export const guest: Cluster = {
  ...demo,
  name: 'guest',
  balancer: 'node-local',
  endpoint: { address: '10.99.0.40', port: 6443 },
  network: { ...demo.network, podSubnet: '10.245.0.0/16', serviceSubnet: '10.97.0.0/16' },
  machines: [
    machine('e-1', 41, 'a', ['etcd']),
    machine('g-1', 51, 'a', ['worker']),
    machine('g-2', 52, 'b', ['worker']),
  ],
  hosted: {
    host: demo,
    hostFile: '/host.yaml',
    replicas: 3,
    service: { type: 'NodePort', port: 30443 },
  },
}

const hostedSettings = guest.hosted
if (!hostedSettings) throw new Error('not hosted')

export const balancedGuest: Cluster = {
  ...guest,
  hosted: {
    ...hostedSettings,
    host: clusterWithPool,
    service: { type: 'LoadBalancer', address: '10.99.0.200' },
  },
}

/**
 * Endpoints that reach an API server. For a hosted control plane: the workers of the host cluster
 * and one control plane.
 */
const listServingEndpoints = (cluster: Cluster) => {
  const endpoints = apiEndpoints(cluster)
  return cluster.hosted ? endpoints.slice(-apiServerCount(cluster)) : endpoints
}

const hostedFacts = (cluster: Cluster): NonNullable<Live['hosted']> => ({
  pods: hostedComponents.flatMap((component) =>
    ['cp-3', 'w-1', 'w-2'].map((node) => ({
      namespace: 'quorate-guest',
      name: `${component}-${node}`,
      node,
      ready: true,
      phase: 'Running',
      restarts: 0,
      images: [],
      labels: { 'app.kubernetes.io/name': component },
    })),
  ),
  budgets: [...hostedComponents],
  addresses:
    cluster.hosted?.service.type === 'LoadBalancer' ? [cluster.hosted.service.address] : [],
})

const votingFacts = (names: string[]) => ({
  vote: { quorate: true, seen: names, members: names, expected: names.length },
  restrictions: [],
  encrypted: true,
})

const memberIds: Record<string, string> = { 'cp-1': 'aaa1', 'cp-2': 'aaa2', 'cp-3': 'aaa3' }

/** A healthy cluster. Returns a new copy each time, which tests can change. */
export const healthyObserved = (cluster: Cluster = demo): Observed => ({
  v: 1,
  cluster: cluster.name,
  at: '2026-11-21T04:00:00.000Z',
  machines: cluster.machines.map((machine, index) => ({
    machine: machine.name,
    observedAtMs: 1,
    reachable: true,
    hostname: machine.name,
    kernel: '6.1',
    os: 'Debian GNU/Linux 12',
    cpus: 2,
    memoryBytes: 2 ** 34,
    diskFreeBytes: 20 * 2 ** 30,
    clockSkewMs: index * 5,
    addresses: { host0: [`${machine.address}/24`] },
    files: {},
    written: [],
    units: { 'containerd.service': 'active' },
    versions: {},
  })),
  etcd: etcdMachines(cluster).map((machine) => ({
    machine: machine.name,
    endpoint: `${machine.address}:2379`,
    reachable: true,
    memberId: memberIds[machine.name] ?? machine.name,
    clusterId: 'c1',
    leaderId: 'aaa2',
    raftTerm: 4,
    raftIndex: 1000,
    revision: 900,
    version: '3.6.16',
    dbSizeBytes: 5 * 2 ** 20,
    dbSizeInUseBytes: 4 * 2 ** 20,
    dbQuotaBytes: 2 ** 31,
    isLearner: false,
    errors: [],
    alarms: [],
    members: etcdMachines(cluster).map((member) => ({
      id: memberIds[member.name] ?? member.name,
      name: member.name,
      peerUrls: [`https://${member.address}:2380`],
      clientUrls: [`https://${member.address}:2379`],
      isLearner: false,
    })),
    hash: 'beef',
    hashRevision: 900,
    compactRevision: 100,
  })),
  apiServers: listServingEndpoints(cluster).map((endpoint) => ({
    machine: endpoint.name,
    endpoint: `${endpoint.address}:${endpoint.port}`,
    ready: true,
    failed: [],
    version: cluster.kubernetesVersion,
    latencyMs: 2,
  })),
  balancers: balancers(cluster).map((balancer) => ({
    machine: balancer.name,
    running: true,
    standby: 'ready',
    ...(decidesByMajority(cluster) ? votingFacts(balancers(cluster).map(({ name }) => name)) : {}),
    configSum: 'f'.repeat(64),
    backends: controlPlanes(cluster).flatMap((machine) => [
      { backend: 'apiservers', server: machine.name, status: 'UP', checkStatus: 'L7OK' },
      {
        backend: 'apiservers',
        server: `${machine.name}-unchecked`,
        status: 'no check',
        checkStatus: '',
      },
    ]),
  })),
  virtualIpHolders: ['lb-1'],
  ...(cluster.endpoint.also ? { otherHolders: { '10.99.0.9': ['lb-2'] } } : {}),
  endpoint: { ready: true, latencyMs: 3 },
  leases: ['kube-controller-manager', 'kube-scheduler', 'apiserver-xyz'].map((name) => ({
    name,
    holder: 'cp-1_0c1d',
    renewAgeMs: 700,
    durationMs: 5000,
    transitions: 0,
  })),
  nodes: nodes(cluster).map((node) => ({
    name: node.name,
    ready: true,
    reason: '',
    zone: node.zone ?? '',
    podCidr: getNodePodCidr(cluster, node),
    kubeletVersion: cluster.kubernetesVersion,
    internalIp: node.address,
    ...(cluster.cloudProvider ? { providerId: `test://${node.name}` } : {}),
    unschedulable: false,
    pressure: [],
  })),
  pods: [
    ...workers(cluster).map((worker, index) => ({
      namespace: 'kube-system',
      name: `coredns-${index}`,
      node: worker.name,
      ready: true,
      phase: 'Running',
      ip: `10.244.${30 + index}.2`,
      restarts: 0,
      images: [],
      labels: { 'k8s-app': 'kube-dns' },
    })),
    ...workers(cluster).map((worker, index) => ({
      namespace: 'quorate-system',
      name: `probe-${index}`,
      node: worker.name,
      ready: true,
      phase: 'Running',
      ip: `10.244.${30 + index}.3`,
      restarts: 0,
      images: [],
      labels: { 'app.kubernetes.io/name': 'probe' },
    })),
    ...(cluster.loadBalancer ? poolPods(cluster) : []),
    ...nodes(cluster).map((node) => ({
      namespace: 'kube-system',
      name: `kube-proxy-${node.name}`,
      node: node.name,
      ready: true,
      phase: 'Running',
      restarts: 0,
      images: [`registry.k8s.io/kube-proxy:${cluster.kubernetesVersion}`],
      labels: { 'k8s-app': 'kube-proxy' },
    })),
  ],
})

const poolPods = (cluster: Cluster): PodFacts[] => {
  const pod = (
    namespace: string,
    name: string,
    node: string,
    labels: Record<string, string>,
  ): PodFacts => ({
    namespace,
    name,
    node,
    ready: true,
    phase: 'Running',
    restarts: 0,
    images: [],
    labels,
  })

  const nodes = workers(cluster).map((worker) => worker.name)
  return [
    pod('metallb-system', 'controller-0', nodes[0] ?? '', {
      app: 'metallb',
      component: 'controller',
    }),
    ...nodes.map((node, i) =>
      pod('metallb-system', `speaker-${i}`, node, { app: 'metallb', component: 'speaker' }),
    ),
  ]
}

export const healthyLive = (cluster: Cluster = demo): Live => ({
  apiAddresses: listPodApiAddresses(cluster),
  endpointName: { addresses: [{ address: cluster.endpoint.address, fault: '' }] },
  ...(cluster.hosted ? { hosted: hostedFacts(cluster) } : {}),
  budgets: [{ name: 'coredns', matchLabels: { 'k8s-app': 'kube-dns' } }],
  certificates: controlPlanes(cluster).map((machine) => ({
    machine: machine.name,
    notAfterMs: Date.parse('2027-11-01T00:00:00Z'),
    expiresWithCA: false,
    names: ['kubernetes', cluster.endpoint.address, machine.address],
  })),
  certificateFiles: nodes(cluster).flatMap(({ name: machine }) => [
    {
      machine,
      path: '/etc/kubernetes/pki/ca.crt',
      notAfterMs: Date.parse('2036-11-01T00:00:00Z'),
      isAuthority: true,
    },
    {
      machine,
      path: '/etc/kubernetes/pki/etcd/peer.crt',
      notAfterMs: Date.parse('2027-11-01T00:00:00Z'),
      isAuthority: false,
    },
  ]),
  etcdDisks: etcdMachines(cluster).map((machine) => ({
    machine: machine.name,
    slow: 1,
    longestMs: 1200,
  })),
  probes: workers(cluster).flatMap((worker) => [
    {
      node: worker.name,
      targetKind: 'name' as const,
      target: 'kubernetes.default',
      ok: true,
      detail: 'Client sent an HTTP request to an HTTPS server.',
    },
    {
      node: worker.name,
      targetKind: 'pod' as const,
      target: 'the other',
      ok: true,
      detail: 'probe-1',
    },
    {
      node: worker.name,
      targetKind: 'service' as const,
      target: 'probe.quorate-system',
      ok: true,
      detail: 'probe-0',
    },
  ]),
  components: cluster.machines.map(({ name }) => ({
    machine: name,
    components: [],
    disks: [],
    paths: { unmounted: [], 'read-only': [] },
  })),
  startup: cluster.machines.map((machine) => ({ machine: machine.name, boot: [], stale: [] })),
  blockedWrites: [],
  deadExtensions: [],
  unreadyAddons: [],
  networkPolicies: [],
  missingPermissions: [],
  deletedObjects: [],
  nameServers: nodes(cluster).map(({ name }) => ({
    node: name,
    clusterDns: 'not-queried',
    replicas: [
      { pod: 'coredns', current: ['10.0.0.1'], next: ['10.0.0.1'], file: '/etc/resolv.conf' },
    ],
  })),
  nodeServices: nodes(cluster).map((node) => ({
    node: node.name,
    proxy: 'ok',
    service: 'ok',
    dns: 'ok',
  })),
  entries: nodes(cluster).map((node) => ({
    node: node.name,
    tries: 8,
    failed: 0,
    servers: controlPlanes(cluster).map((machine) => machine.name),
  })),
  fastFailover: ['cp-1', 'cp-2', 'cp-3'].map((machine) => ({ machine, state: 'ready' })),
  fastFailoverWrite: { outcome: 'accepted', podCount: 2 },
  ...(cluster.backup
    ? {
        backups: [
          {
            machine: 'cp-1',
            sinceMs: 0,
            outcome: 'ok',
            newestMs: Date.parse(healthyObserved(cluster).at) - 3_600_000,
          },
        ],
      }
    : {}),
  ...(cluster.loadBalancer
    ? {
        poolAddresses: [
          {
            service: 'default/shop',
            address: '10.99.0.200',
            announcer: 'w-1',
            askedFrom: 'lb-1',
            responds: true,
          },
        ],
      }
    : {}),
})
