import { describe, expect, it } from 'vitest'
import { listChecks } from '../../src/check/registry.js'
import { checkCluster } from '../../src/check/run-checks.js'
import { waitForChecks } from '../../src/check/wait.js'
import { toNodeFacts } from '../../src/observe/objects.js'
import { demo } from '../support/demo.js'
import { neverMs } from '../support/never.js'
import { clusterWithPool, healthyLive, healthyObserved } from './support/healthy.js'
import { SimulatedCluster } from './support/simulated-cluster.js'

const taint = (observed, name, key, effect) => {
  const { reserved, taints, fenced } = toNodeFacts({
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name },
    spec: { taints: [{ key, effect }] },
  })

  Object.assign(findNode(observed, name), { reserved, taints, fenced })
}

const findNode = (observed, name) => observed.nodes.find((node) => node.name === name)
const findPod = (observed, name) => observed.pods.find((pod) => pod.name === name)

const removePods = (observed, names) => {
  observed.pods = observed.pods.filter((pod) => !names.test(pod.name))
}

const setPending = (observed, name) =>
  Object.assign(findPod(observed, name), { ready: false, phase: 'Pending', node: undefined })

const removeProbes = (live, node) => {
  live.probes = live.probes.filter((probe) => probe.node !== node)
}

const powerOff = (observed, live, name) => {
  Object.assign(
    observed.machines.find(({ machine }) => machine === name),
    { reachable: false, error: 'no route to host' },
  )
  findNode(observed, name).ready = false
  for (const pod of observed.pods) if (pod.node === name) pod.ready = false
  removeProbes(live, name)
  live.nodeServices = live.nodeServices.filter(({ node }) => node !== name)
  live.certificateFiles = live.certificateFiles.filter(({ machine }) => machine !== name)
}

const evaluate = (change, cluster = clusterWithPool) => {
  const [observed, live] = [healthyObserved(clusterWithPool), healthyLive(clusterWithPool)]
  change(observed, live)

  const results = listChecks(cluster).map((check) => check.evaluate(cluster, observed, live))
  return {
    failed: results.filter(({ verdict }) => verdict !== 'True').map(({ id }) => id),
    notes: [...new Set(results.flatMap(({ notes = [] }) => notes))].join('\n'),
  }
}

const extraMember = {
  id: 'f',
  name: 'own',
  peerUrls: ['https://10.99.0.99:2380'],
  clientUrls: [],
  isLearner: false,
}

describe('a legitimate change by the user fails no check', () => {
  it.each([
    [
      'a worker is drained',
      /^CoreDNS runs on cp-1, so DNS queries would fail while all control planes are down/,
      (observed) => {
        findNode(observed, 'w-2').unschedulable = true
        findPod(observed, 'coredns-1').node = 'cp-1'
      },
    ],
    [
      'all nodes but one are cordoned',
      /CoreDNS runs only on w-1/,
      (observed) => {
        for (const node of observed.nodes) node.unschedulable = node.name !== 'w-1'
        setPending(observed, 'coredns-1')
      },
    ],
    [
      'a taint keeps the speaker away',
      /^$/,
      (observed) => {
        taint(observed, 'w-2', 'dedicated', 'NoSchedule')
        removePods(observed, /speaker-1/)
      },
    ],
    [
      'all workers evict the test pods',
      /taints of all nodes/,
      (observed, live) => {
        for (const name of ['w-1', 'w-2']) taint(observed, name, 'dedicated', 'NoExecute')
        removePods(observed, /probe/)
        live.probes = []
      },
    ],
    [
      'CoreDNS is scaled down',
      /CoreDNS runs only on w-1/,
      (observed, live) => {
        removePods(observed, /coredns-1/)
        live.dnsScale = 1
      },
    ],
    [
      'the only replica of CoreDNS runs on a control plane, from which no command moves it',
      /while all control planes are down$/,
      (observed, live) => {
        removePods(observed, /coredns-1/)
        findPod(observed, 'coredns-0').node = 'cp-1'
        live.dnsScale = 1
      },
    ],
    [
      'an autoscaler wants more replicas than can be scheduled',
      /^$/,
      (observed, live) => {
        observed.pods.push({ ...findPod(observed, 'coredns-1'), name: 'coredns-2' })
        setPending(observed, 'coredns-2')
        live.dnsScale = 3
      },
    ],
    [
      'a replica runs on a node that the file does not name',
      /^$/,
      (observed) => {
        observed.nodes.push({
          ...findNode(observed, 'w-1'),
          name: 'own',
          kubeletVersion: 'v1.35.0',
        })
        findPod(observed, 'coredns-1').node = 'own'
      },
    ],
    [
      'evicted pods and broken pods with the same labels are left over',
      /^$/,
      (observed) => {
        const evicted = observed.pods.map((pod) => ({
          ...pod,
          name: `${pod.name}-old`,
          ready: false,
          phase: 'Failed',
          reason: 'Evicted',
        }))

        observed.pods.unshift(...evicted, {
          ...findPod(observed, 'coredns-0'),
          name: 'own-dns',
          ready: false,
        })
      },
    ],
    [
      'a quota refuses the test pod',
      /refuses the test pod of w-2: exceeded quota/,
      (observed, live) => {
        removePods(observed, /probe-1/)
        removeProbes(live, 'w-2')
        live.probeRefusal = 'exceeded quota: none'
      },
    ],
    [
      'a NetworkPolicy denies everything',
      /NetworkPolicy quorate-system\/deny/,
      (_, live) => {
        for (const response of live.probes) {
          Object.assign(response, { ok: false, detail: 'no answer within 2000 ms' })
        }
        live.testPolicy = 'quorate-system/deny'
      },
    ],
    [
      'a dead worker is fenced',
      /fenced, and not checked: w-2/,
      (observed, live) => {
        powerOff(observed, live, 'w-2')
        taint(observed, 'w-2', 'node.kubernetes.io/out-of-service', 'NoExecute')
      },
    ],
    [
      'etcd has another learner',
      /the learner own/,
      (observed) =>
        observed.etcd.map(({ members }) => members.push({ ...extraMember, isLearner: true })),
    ],
    [
      'etcd has another member that responds',
      /the member own/,
      (observed, live) => {
        for (const { members } of observed.etcd) members.push(extraMember)
        live.otherMembers = ['f']
      },
    ],
  ])('%s', (_, note, change) => {
    expect(evaluate(change)).toEqual({ failed: [], notes: expect.stringMatching(note) })
  })
})

describe('tolerating such changes hides no failure', () => {
  it('of a replica on a schedulable node', () => {
    const { failed } = evaluate((observed) => {
      findNode(observed, 'cp-1').unschedulable = true
      findPod(observed, 'coredns-1').ready = false
    })

    expect(failed).toEqual(['dns/replicas'])
  })

  it('of a replica that could run on a control plane, while the workers are tainted', () => {
    const { failed } = evaluate((observed) => {
      for (const name of ['w-1', 'w-2']) taint(observed, name, 'gpu', 'NoSchedule')
      setPending(observed, 'coredns-1')
    })

    expect(failed).toEqual(['dns/replicas'])
  })

  it('that no NetworkPolicy causes', () => {
    const { failed } = evaluate((_, live) => {
      Object.assign(live.probes[0], { ok: false, detail: 'no such host' })
      live.testPolicy = 'quorate-system/deny'
    })

    expect(failed).toEqual(['workload/names'])
  })

  it.each([[['cp-3']], [['w-1', 'w-2']]])('of the fenced %s', (names) => {
    const { failed } = evaluate((observed, live) => {
      for (const name of names) {
        powerOff(observed, live, name)
        taint(observed, name, 'node.kubernetes.io/out-of-service', 'NoExecute')
      }
    })

    expect(failed).toEqual(expect.arrayContaining(['machines/reachable', 'nodes/ready']))
  })
})

describe('a cluster without its dead machines', () => {
  const withoutMachine = (cluster, name) => ({
    ...cluster,
    machines: cluster.machines.filter((machine) => machine.name !== name),
  })

  it.each(['w-1', 'w-2'])('passes all checks while the pods of %s are still there', (name) => {
    const powerOffWorker = (observed, live) => powerOff(observed, live, name)
    expect(evaluate(powerOffWorker).failed).toEqual(
      expect.arrayContaining([
        'nodes/ready',
        'dns/replicas',
        'workload/ready',
        'load-balancer/running',
      ]),
    )
    expect(evaluate(powerOffWorker, withoutMachine(clusterWithPool, name)).failed).toEqual([])
  })

  it('still reports a dead etcd member, but not its API server', () => {
    const { failed } = evaluate(
      (observed, live) => {
        powerOff(observed, live, 'cp-3')
        for (const backend of observed.balancers.flatMap(({ backends }) => backends)) {
          if (backend.server === 'cp-3') backend.status = 'DOWN'
        }
      },
      withoutMachine(clusterWithPool, 'cp-3'),
    )

    expect(failed).toEqual(['etcd/members'])
  })

  it('does not query them, even if their pods count as ready', async () => {
    const world = await SimulatedCluster.start(demo)
    try {
      world.takeDown('w-2')
      const options = {
        cluster: withoutMachine(demo, 'w-2'),
        fleet: world.fleet,
        adminTls: world.admin,
        etcdTls: world.admin,
        deadlineMs: neverMs,
      }

      expect((await waitForChecks(options, { deadlineMs: neverMs })).ok).toBe(true)
      expect(world.asked.filter((line) => /w-2|probe-1/.test(line))).toEqual([])

      const [fullClusterResult] = await checkCluster({
        ...options,
        cluster: demo,
        only: ['nodes/services'],
      })
      expect(fullClusterResult).toMatchObject({ verdict: 'Unknown', machines: ['w-2'] })
    } finally {
      world.stop()
    }
  })
})
