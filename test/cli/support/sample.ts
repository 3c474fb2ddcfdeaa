import type { ApplyResult } from '../../../src/cli/operations.js'
import type { CheckResult } from '../../../src/model/check.js'
import type { Cluster, MachineSpec } from '../../../src/model/cluster.js'
import type { Observed } from '../../../src/model/observed.js'
import { demo } from '../../support/demo.js'

const buildMachineFacts = (spec: MachineSpec, reachable: boolean) => ({
  machine: spec.name,
  observedAtMs: 0,
  reachable,
  ...(reachable ? {} : { error: 'connect: no route to host' }),
  hostname: spec.name,
  kernel: '6.1.0',
  os: 'Debian 12',
  cpus: 2,
  memoryBytes: 4e9,
  diskFreeBytes: 1e11,
  clockSkewMs: 0,
  addresses: {},
  files: {},
  written: [],
  units: {},
  versions: {},
})

/** Observations of the sample cluster. The machines in `dead` are down. */
export const sampleObserved = (dead: readonly string[] = [], cluster: Cluster = demo): Observed => {
  const isAlive = (name: string) => !dead.includes(name)
  const members = cluster.machines.filter((machine) => machine.roles.includes('etcd'))
  const leader = members.find((member) => isAlive(member.name))?.name ?? ''
  const balancers = cluster.machines.filter((machine) => machine.roles.includes('balancer'))

  return {
    v: 1,
    cluster: cluster.name,
    at: '2026-01-02T03:04:05.000Z',
    machines: cluster.machines.map((machine) => buildMachineFacts(machine, isAlive(machine.name))),
    etcd: members.map((member) => ({
      machine: member.name,
      endpoint: `https://${member.address}:2379`,
      reachable: isAlive(member.name),
      ...(isAlive(member.name) ? { memberId: member.name, leaderId: leader } : {}),
    })),
    apiServers: members.map((member) => ({
      machine: member.name,
      endpoint: `https://${member.address}:6443`,
      ready: isAlive(member.name),
      failed: isAlive(member.name) ? [] : ['timeout'],
    })),
    balancers: balancers.map((balancer) => ({
      machine: balancer.name,
      running: isAlive(balancer.name),
      backends: members.map((member) => ({
        backend: 'api',
        server: member.name,
        status: isAlive(member.name) ? 'UP' : 'DOWN',
        checkStatus: '',
      })),
    })),
    virtualIpHolders: balancers
      .filter((balancer) => isAlive(balancer.name))
      .slice(0, 1)
      .map((balancer) => balancer.name),
    endpoint: { ready: true, latencyMs: 4 },
    leases: [],
    nodes: cluster.machines
      .filter((machine) => !machine.roles.includes('balancer'))
      .map((machine) => ({
        name: machine.name,
        ready: isAlive(machine.name),
        reason: '',
        kubeletVersion: 'v1.36.3',
        unschedulable: false,
      })),
    pods: [],
  }
}

export const sampleChecks: CheckResult[] = [
  {
    id: 'etcd/one-leader',
    claim: 'every etcd member agrees on one leader',
    verdict: 'True',
    evidence: 'cp-1, cp-2, cp-3 name cp-1, term 2',
  },
  {
    id: 'api/ready',
    claim: 'every API server is ready at its own address',
    verdict: 'True',
    evidence: '3 of 3',
  },
  {
    id: 'vip/one-holder',
    claim: 'the virtual IP is on exactly one machine',
    verdict: 'True',
    evidence: 'lb-1',
  },
  { id: 'node/ready', claim: 'every node is Ready', verdict: 'True', evidence: '5 of 5' },
]

export const sampleFailedCheck: CheckResult = {
  id: 'vip/one-holder',
  claim: 'the virtual IP is on exactly one machine',
  verdict: 'False',
  evidence: 'lb-1 and lb-2 both carry 10.99.0.10',
  problem: {
    code: 'Q5402',
    severity: 'error',
    data: { evidence: 'lb-1 and lb-2 both carry 10.99.0.10', machine: 'lb-2' },
  },
}

export const sampleResult: ApplyResult = {
  cluster: demo,
  place: 'lab',
  changed: 68,
  changes: Array.from({ length: 68 }, (_, n) => ({ step: `phase/${n}`, reason: 'not there yet' })),
  ms: 17_400,
  stages: [
    { id: 'lab', title: 'Make machines', ms: 3100 },
    { id: 'machines', title: 'Machines', ms: 2600 },
    { id: 'balancer', title: 'Load balancers', ms: 700 },
    { id: 'control-plane', title: 'Control plane', ms: 8200 },
    { id: 'claims', title: 'Health checks', ms: 2100 },
  ],
  checks: sampleChecks,
  budget: [
    {
      failure: 'an API server dies',
      lowMs: 0,
      highMs: 500,
      because: 'haproxy sees it, retries elsewhere',
    },
    {
      failure: 'the balancer with the virtual IP dies',
      lowMs: 400,
      highMs: 680,
      because: '3 adverts of 200 ms and skew',
    },
    { failure: 'the etcd leader dies', lowMs: 500, highMs: 1000, because: 'election timeout' },
    { failure: 'a worker dies', lowMs: 0, highMs: 0, because: 'no way in goes over it' },
  ],
  kubeconfigPath: '/root/.local/state/quorate/demo/kubeconfig',
  alreadyUp: false,
}
