import { describe, expect, it } from 'vitest'
import { listChecks } from '../../src/check/registry.js'
import { checkCluster } from '../../src/check/run-checks.js'
import { waitForChecks } from '../../src/check/wait.js'
import { toNodeFacts } from '../../src/observe/objects.js'
import { demo } from '../demo.js'
import { neverMs } from '../never.js'
import { healthyLive, healthyObserved, pooled } from './support/healthy.js'
import { World } from './support/world.js'

const taint = (observed, name, key, effect) => {
  const { reserved, taints, fenced } = toNodeFacts({
    apiVersion: 'v1',
    kind: 'Node',
    metadata: { name },
    spec: { taints: [{ key, effect }] },
  })

  Object.assign(nodeOf(observed, name), { reserved, taints, fenced })
}

const nodeOf = (observed, name) => observed.nodes.find((node) => node.name === name)
const podOf = (observed, name) => observed.pods.find((pod) => pod.name === name)

const remove = (observed, names) => {
  observed.pods = observed.pods.filter((pod) => !names.test(pod.name))
}

const pending = (observed, name) =>
  Object.assign(podOf(observed, name), { ready: false, phase: 'Pending', node: undefined })

const unprobed = (live, node) => {
  live.probes = live.probes.filter((probe) => probe.node !== node)
}

const powerOff = (observed, live, name) => {
  Object.assign(
    observed.machines.find(({ machine }) => machine === name),
    { reachable: false, error: 'no route to host' },
  )
  nodeOf(observed, name).ready = false
  for (const pod of observed.pods) if (pod.node === name) pod.ready = false
  unprobed(live, name)
  live.nodeServices = live.nodeServices.filter(({ node }) => node !== name)
  live.certificateFiles = live.certificateFiles.filter(({ machine }) => machine !== name)
}

const evaluate = (change, cluster = pooled) => {
  const [observed, live] = [healthyObserved(pooled), healthyLive(pooled)]
  change(observed, live)

  const results = listChecks(cluster).map((check) => check.evaluate(cluster, observed, live))
  return {
    failed: results.filter(({ verdict }) => verdict !== 'True').map(({ id }) => id),
    notes: [...new Set(results.flatMap(({ notes = [] }) => notes))].join('\n'),
  }
}

const member = {
  id: 'f',
  name: 'own',
  peerUrls: ['https://10.99.0.99:2380'],
  clientUrls: [],
  isLearner: false,
}

describe('what an owner may do is no failure', () => {
  it.each([
    [
      'a worker is drained',
      /^CoreDNS runs on cp-1, so DNS queries would fail while all control planes are down/,
      (o) => {
        nodeOf(o, 'w-2').unschedulable = true
        podOf(o, 'coredns-1').node = 'cp-1'
        pending(o, 'web-1')
      },
    ],
    [
      'all nodes but one are cordoned',
      /CoreDNS runs only on w-1/,
      (o) => {
        for (const node of o.nodes) node.unschedulable = node.name !== 'w-1'
        pending(o, 'coredns-1')
      },
    ],
    [
      'a taint keeps the speaker away',
      /^$/,
      (o) => {
        taint(o, 'w-2', 'dedicated', 'NoSchedule')
        remove(o, /speaker-1/)
        pending(o, 'web-1')
      },
    ],
    [
      'all workers evict the test pods',
      /taints of all nodes/,
      (o, live) => {
        for (const name of ['w-1', 'w-2']) taint(o, name, 'dedicated', 'NoExecute')
        remove(o, /probe/)
        live.probes = []
      },
    ],
    [
      'CoreDNS is scaled down',
      /CoreDNS runs only on w-1/,
      (o, live) => {
        remove(o, /coredns-1/)
        live.dnsScale = 1
      },
    ],
    [
      'the only replica of CoreDNS runs on a control plane, from which no command moves it',
      /while all control planes are down$/,
      (o, live) => {
        remove(o, /coredns-1/)
        podOf(o, 'coredns-0').node = 'cp-1'
        live.dnsScale = 1
      },
    ],
    [
      'an autoscaler wants more replicas than have a place',
      /^$/,
      (o, live) => {
        o.pods.push({ ...podOf(o, 'coredns-1'), name: 'coredns-2' })
        pending(o, 'coredns-2')
        live.dnsScale = 3
      },
    ],
    [
      'a replica runs on a node that the file does not name',
      /^$/,
      (o) => {
        o.nodes.push({ ...nodeOf(o, 'w-1'), name: 'own', kubeletVersion: 'v1.35.0' })
        podOf(o, 'coredns-1').node = 'own'
      },
    ],
    [
      'evicted pods and broken pods with the same labels lie around',
      /^$/,
      (o) => {
        const evicted = o.pods.map((pod) => ({
          ...pod,
          name: `${pod.name}-old`,
          ready: false,
          phase: 'Failed',
          reason: 'Evicted',
        }))

        o.pods.unshift(...evicted, { ...podOf(o, 'coredns-0'), name: 'own-dns', ready: false })
      },
    ],
    [
      'a quota refuses the test pod',
      /refuses the test pod of w-2: exceeded quota/,
      (o, live) => {
        remove(o, /probe-1/)
        unprobed(live, 'w-2')
        live.probeRefusal = 'exceeded quota: none'
      },
    ],
    [
      'a NetworkPolicy denies everything',
      /NetworkPolicy quorate-system\/deny/,
      (_, live) => {
        for (const response of [...live.probes, live.web]) {
          Object.assign(response, { ok: false, detail: 'no answer within 2000 ms' })
        }
        live.testPolicy = 'quorate-system/deny'
      },
    ],
    [
      'a dead worker is fenced',
      /fenced, and not checked: w-2/,
      (o, live) => {
        powerOff(o, live, 'w-2')
        taint(o, 'w-2', 'node.kubernetes.io/out-of-service', 'NoExecute')
      },
    ],
    [
      'etcd has another learner',
      /the learner own/,
      (o) => o.etcd.map(({ members }) => members.push({ ...member, isLearner: true })),
    ],
    [
      'etcd has another member that answers',
      /the member own/,
      (o, live) => {
        for (const { members } of o.etcd) members.push(member)
        live.otherMembers = ['f']
      },
    ],
  ])('%s', (_, note, change) => {
    expect(evaluate(change)).toEqual({ failed: [], notes: expect.stringMatching(note) })
  })
})

describe('it hides no failure', () => {
  it('of a replica on a node that is open', () => {
    const { failed } = evaluate((o) => {
      nodeOf(o, 'cp-1').unschedulable = true
      podOf(o, 'coredns-1').ready = false
    })

    expect(failed).toEqual(['dns/replicas'])
  })

  it('of a replica that could run on a control plane, while the workers are tainted', () => {
    const { failed } = evaluate((o) => {
      for (const name of ['w-1', 'w-2']) taint(o, name, 'gpu', 'NoSchedule')
      pending(o, 'coredns-1')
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
    const { failed } = evaluate((o, live) => {
      for (const name of names) {
        powerOff(o, live, name)
        taint(o, name, 'node.kubernetes.io/out-of-service', 'NoExecute')
      }
    })

    expect(failed).toEqual(expect.arrayContaining(['machines/reachable', 'nodes/ready']))
  })
})

describe('a cluster without its dead machines', () => {
  const without = (cluster, name) => ({
    ...cluster,
    machines: cluster.machines.filter((machine) => machine.name !== name),
  })

  it.each(['w-1', 'w-2'])('holds all checks while the pods of %s are still there', (name) => {
    const off = (o, live) => powerOff(o, live, name)
    expect(evaluate(off).failed).toEqual(
      expect.arrayContaining([
        'nodes/ready',
        'dns/replicas',
        'workload/ready',
        'load-balancer/running',
      ]),
    )
    expect(evaluate(off, without(pooled, name)).failed).toEqual([])
  })

  it('still misses a dead member of etcd, but not its API server', () => {
    const { failed } = evaluate(
      (o, live) => {
        powerOff(o, live, 'cp-3')
        for (const backend of o.balancers.flatMap(({ backends }) => backends)) {
          if (backend.server === 'cp-3') backend.status = 'DOWN'
        }
      },
      without(pooled, 'cp-3'),
    )

    expect(failed).toEqual(['etcd/members'])
  })

  it('is not asked about them, even if their pods count as ready', async () => {
    const world = await World.start(demo)
    try {
      world.takeDown('w-2')
      const options = {
        cluster: without(demo, 'w-2'),
        fleet: world.fleet,
        adminTls: world.admin,
        etcdTls: world.admin,
        deadlineMs: neverMs,
      }

      expect((await waitForChecks(options, { deadlineMs: neverMs })).ok).toBe(true)
      expect(world.asked.filter((line) => /w-2|probe-1/.test(line))).toEqual([])

      const [whole] = await checkCluster({ ...options, cluster: demo, only: ['nodes/services'] })
      expect(whole).toMatchObject({ verdict: 'Unknown', machines: ['w-2'] })
    } finally {
      world.stop()
    }
  })
})
