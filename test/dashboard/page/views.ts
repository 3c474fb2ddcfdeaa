import type { Role } from '../../../src/model/cluster.js'
import type {
  LayerName,
  Snapshot,
  WatchedCheck,
  WatchedMachine,
} from '../../../src/model/snapshot.js'
import type { Activity, ReportLink } from '../../../src/model/view.js'

const dayMs = 86_400_000
const version = 'v1.37.3'
const iso = (agoMs: number): string => new Date(Date.now() - agoMs).toISOString()

interface Desired {
  workers?: number
  /** Machines without power. */
  down?: string[]
  /** How long ago everything was seen. After ten minutes it is stale. */
  ageMs?: number
}

/** Two balancers, three control planes and some workers in three zones. */
export const sampleSnapshot = ({ workers = 2, down = [], ageMs = 0 }: Desired = {}): Snapshot => {
  const atMs = Date.now() - ageMs
  const seen = { atMs, staleAtMs: atMs + 600_000 }
  const up = (name: string): boolean => !down.includes(name)
  const numbered = (prefix: string, count: number): string[] =>
    Array.from({ length: count }, (_, i) => `${prefix}-${i + 1}`)

  const [balancers, servers] = [numbered('lb', 2), numbered('cp', 3)]

  const machine = (name: string, i: number, first: number, roles: Role[]): WatchedMachine => ({
    name,
    address: `10.99.0.${first + i}`,
    zone: 'abc'.charAt(i % 3),
    roles,
    ssh: { ...seen, reachable: up(name), ...(up(name) ? {} : { reason: 'no answer within 3 s' }) },
    ...(roles.includes('balancer')
      ? {
          proxy: {
            ...seen,
            running: up(name),
            standby: 'ready',
            backends: servers.map((server) => ({ machine: server, up: up(server) })),
          },
        }
      : { node: { ...seen, ready: up(name), version, cordoned: false } }),
  })

  const leader = servers.find(up)

  const layer = (name: LayerName, all: string[], needed: number) => {
    const serving = all.filter(up).length
    return { ...seen, layer: name, total: all.length, serving, needed, survives: serving - needed }
  }

  const responding: WatchedCheck = {
    id: 'machines/respond',
    claim: 'every machine in the file responds',
    verdict: 'True',
    evidence: 'all respond',
  }

  const failure = {
    verdict: 'False',
    severity: 'error',
    code: 'Q5010',
    evidence: `${down.join(', ')}: no answer`,
    remedy: 'quorate up prod.yaml',
  } as const

  return {
    v: 1,
    atMs,
    cluster: {
      name: 'prod',
      argument: 'prod.yaml',
      version,
      endpoint: '10.99.0.10:6443',
      balancer: 'haproxy-keepalived',
      observed: false,
    },
    machines: [
      ...balancers.map((name, i) => machine(name, i, 11, ['balancer'])),
      ...servers.map(
        (name, i): WatchedMachine => ({
          ...machine(name, i, 21, ['control-plane', 'etcd']),
          apiServer: { ...seen, ready: up(name), version },
          etcd: {
            ...seen,
            state: name === leader ? 'leader' : up(name) ? 'follower' : 'down',
            version: '3.6.5',
          },
        }),
      ),
      ...numbered('w', workers).map((name, i) => machine(name, i, 31, ['worker'])),
    ],
    virtualIp: {
      ...seen,
      address: '10.99.0.10',
      holders: balancers.filter(up).slice(0, 1),
      silent: balancers.filter((balancer) => !up(balancer)),
    },
    endpoint: { ...seen, ready: true, latencyMs: 4 },
    leases: {
      ...seen,
      items: [
        { name: 'kube-controller-manager', holder: 'cp-3', transitions: 1 },
        { name: 'kube-scheduler', holder: 'cp-1', transitions: 1 },
      ],
    },
    layers: [
      layer('etcd', servers, 2),
      layer('api-server', servers, 1),
      layer('balancer', balancers, 1),
    ],
    checks: {
      ...seen,
      items: [
        {
          id: 'etcd/leader',
          claim: 'all etcd members agree on a leader',
          verdict: 'True',
          evidence: `${leader} leads in term 4`,
        },
        down.length === 0 ? responding : { ...responding, ...failure },
      ],
    },
    due: {
      ...seen,
      items: [
        {
          kind: 'certificate',
          what: 'apiserver.crt on cp-1',
          dueMs: atMs + 340 * dayMs,
          soon: false,
        },
        {
          kind: 'backup',
          what: 'Scheduled backup',
          lastMs: atMs - dayMs / 12,
          dueMs: atMs + dayMs / 6,
          soon: false,
        },
      ],
    },
    drift: { ...seen, steps: 0, edits: 0, first: [] },
    troubles: [],
  }
}

export const sampleDrill = (): Activity => ({
  run: 'run-1',
  verb: 'drill',
  state: 'running',
  startedAt: iso(130_000),
  lastAt: iso(0),
  done: 3,
  total: 7,
  running: [],
  log: [{ at: iso(9000), level: 'warning', text: 'The computer is busy', machine: 'cp-1' }],
  fault: {
    title: 'Power loss of the virtual IP holder',
    victims: ['lb-1'],
    phase: 'the fault is active',
    predictedMs: 1200,
  },
  faults: [
    {
      n: 1,
      title: 'API server killed',
      victims: ['cp-2'],
      verdict: 'pass',
      outageMs: 120,
      reasons: [],
    },
  ],
  clients: [
    { name: 'new connection', requests: 2610, failed: 9, longestMs: 410 },
    { name: 'writes', requests: 392, failed: 0, longestMs: 0 },
  ],
  requests: Array.from({ length: 90 }, (_, i) => ({
    at: iso((90 - i) * 1000),
    requests: 20,
    failed: i % 40 === 39 ? 4 : 0,
    slowMs: 9 + ((i * 7) % 5),
  })),
})

export const sampleReports = (): ReportLink[] => [
  { id: 'second', startedAt: iso(3 * dayMs), passed: 7, failed: 0, notEvaluated: 0 },
  { id: 'first', startedAt: iso(33 * dayMs), passed: 6, failed: 1, notEvaluated: 0 },
]
