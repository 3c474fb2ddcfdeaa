import { describe, expect, it } from 'vitest'
import { predictOutages } from '../../src/config/budget.js'
import { defaultCluster } from '../../src/config/init.js'
import {
  apiServerStoppedMs,
  backendDetectMs,
  backendRefusedMs,
} from '../../src/config/outage/api-server.js'
import { leaseTakeoverMs, nodeNotReadyMs } from '../../src/config/outage/components.js'
import { etcdElectionMs } from '../../src/config/outage/etcd.js'
import { getTiming, timings } from '../../src/config/timing.js'
import { predict } from '../../src/drill/predict.js'
import { balancerKinds, type Cluster, controlPlanes, timingNames } from '../../src/model/cluster.js'
import {
  combineParallel,
  noOutage,
  type OutageSpan,
  span,
  unboundedOutage,
} from '../../src/model/outage-span.js'
import {
  proxyFrozenMs,
  proxyStoppedMs,
  virtualIpHandOverMs,
  virtualIpMoveMs,
} from '../../src/virtual-ip/keepalived/outages.js'

const { fast, standard, 'wide-area': wide } = timings

const check = {
  ...standard.backendCheck,
  intervalMs: 1000,
  fastIntervalMs: 1000,
  timeoutMs: 1000,
  fall: 2,
}

const halfSecondCheck = { ...check, intervalMs: 500, fastIntervalMs: 250, timeoutMs: 500 }

describe('formulas', () => {
  // Outages that were measured with these settings are within the predictions.
  const measured: [string, OutageSpan, number, number][] = [
    ['virtual IP, unreachable holder, adverts of 0.1 s', virtualIpMoveMs(fast), 240, 320],
    ['virtual IP, handed over, adverts of 0.1 s', virtualIpHandOverMs(fast), 0, 40],
    ['proxy of the holder gone, checks of 1 s x 2', proxyStoppedMs(standard), 1600, 1600],
    ['proxy of the holder frozen, checks of 1 s x 2', proxyFrozenMs(standard), 2600, 2600],
    [
      'API server frozen, checks of 1 s x 2',
      backendDetectMs({ ...standard, backendCheck: check }),
      3400,
      3400,
    ],
    [
      'API server cut off, checks of 0.5 s x 2',
      backendDetectMs({ ...standard, backendCheck: halfSecondCheck }),
      1250,
      1250,
    ],
    ['API server killed, with redispatch', backendRefusedMs(standard), 0, 0],
    ['leader lease of 15 s', leaseTakeoverMs(wide), 13_000, 19_400],
    ['etcd leader killed, election of 1 s', etcdElectionMs(standard), 1000, 2000],
  ]

  it.each(measured)('%s', (_, { lowMs, highMs }, low, high) => {
    expect(low).toBeGreaterThanOrEqual(lowMs)
    expect(high).toBeLessThanOrEqual(highMs)
  })

  it('a planned stop affects users only if the proxy cannot detect it in advance', () => {
    expect(apiServerStoppedMs(fast).highMs).toBe(fast.connectMs)
    expect(apiServerStoppedMs({ ...fast, apiShutdownDelayMs: 0 })).toEqual(backendRefusedMs(fast))
  })

  it('the slowest layer determines the outage and its reason', () => {
    expect(combineParallel(span(1, 5, 'a'), span(2, 4, 'b'), noOutage('c'))).toEqual({
      lowMs: 2,
      highMs: 5,
      because: 'a',
    })
    expect(combineParallel(span(1, 5, 'a'), unboundedOutage('never')).because).toBe('never')
  })
})

describe('profiles', () => {
  it.each(timingNames)('%s keeps the order of the layers', (name) => {
    const timing = timings[name]
    const order = [
      Math.max(backendDetectMs(timing).highMs, proxyFrozenMs(timing).highMs),
      leaseTakeoverMs(timing).lowMs,
      nodeNotReadyMs(timing).lowMs,
    ]

    expect(order).toEqual([...order].sort((a, b) => a - b))

    // A proxy must have detected the failed /readyz before the port closes.
    const { intervalMs, fastIntervalMs, fall } = timing.backendCheck
    expect(timing.apiShutdownDelayMs).toBeGreaterThan(intervalMs + (fall - 1) * fastIntervalMs)
    // A kubelet must replace a dead connection before its node counts as lost.
    expect(timing.node.monitorGraceMs).toBeGreaterThan(
      timing.http2.readIdleMs + timing.http2.pingMs,
    )
    // client-go rejects other orders: leaderelection.go, NewLeaderElector.
    expect(timing.lease.durationMs).toBeGreaterThan(timing.lease.renewMs)
    expect(timing.lease.renewMs).toBeGreaterThan(timing.lease.retryMs * 1.2)

    // An election must not mark every API server as down.
    const { fall: falls, timeoutMs, fastIntervalMs: betweenMs } = timing.backendCheck
    expect(
      falls * Math.min(timing.etcd.readyCheckMs, timeoutMs) + (falls - 1) * betweenMs,
    ).toBeGreaterThan(2 * timing.etcd.electionMs)
    // etcd requires at least five heartbeats and recommends ten.
    expect(timing.etcd.electionMs).toBeGreaterThanOrEqual(10 * timing.etcd.heartbeatMs)
  })
})

describe('predictOutages', () => {
  const findOutage = (cluster: Cluster, failure: RegExp) =>
    predictOutages(cluster).find((outage) => failure.test(outage.failure))

  it('returns all rows for the built-in cluster, each within its limits', () => {
    const rows = predictOutages(defaultCluster())
    expect(rows.map((outage) => outage.failure)).toEqual([
      'API server killed',
      'API server frozen',
      'haproxy killed',
      'haproxy frozen',
      'keepalived killed',
      'virtual-IP holder loses power',
      'etcd leader killed',
      'control plane with the etcd leader loses power',
      'a zone loses power',
      'open connections to a lost machine',
      'pods that use the Service kubernetes',
      'controller-manager killed',
      'scheduler killed',
      'worker lost: fast failover',
      'worker lost: removed from Services',
      'worker lost: its pods replaced',
      'DNS pod lost',
    ])

    for (const { lowMs, highMs, because } of rows) {
      expect(lowMs).toBeLessThanOrEqual(highMs)
      expect(highMs).toBeLessThan(70_000)
      expect(because).not.toBe('')
    }
  })

  it.each(balancerKinds)('has its own rows for %s', (balancer) => {
    const names = predictOutages({ ...defaultCluster(), balancer }).map((outage) => outage.failure)
    expect(names.includes('virtual-IP holder loses power')).toBe(
      balancer.includes('keepalived') || balancer.includes('pacemaker'),
    )
    expect(names.some((name) => name.startsWith('nginx'))).toBe(balancer === 'nginx-keepalived')
  })

  it('predicts the same outage for pods as for other clients if they use the balancer', () => {
    const findPodOutage = (overrides: Partial<Cluster>) =>
      findOutage({ ...defaultCluster(), ...overrides }, /^pods that use/)
    const holder = findOutage(defaultCluster(), /virtual-IP holder/)
    const leader = findOutage(defaultCluster(), /control plane with the etcd leader/)
    expect(findPodOutage({})?.highMs).toBe(Math.max(holder?.highMs ?? 0, leader?.highMs ?? 0))
    for (const balancer of ['node-local', 'external'] as const) {
      expect(findPodOutage({ balancer })?.highMs).toBe(
        findOutage({ ...defaultCluster(), balancer }, /control plane with the etcd leader/)?.highMs,
      )
    }

    const [first] = controlPlanes(defaultCluster())
    const endpoint = { ...defaultCluster().endpoint, address: first?.address ?? '' }
    expect(findPodOutage({ balancer: 'node-local', endpoint })?.highMs).toBe(
      findPodOutage({ balancer: 'node-local' })?.highMs,
    )
  })

  it('allows for the slower checks of nginx', () => {
    const frozenMs = (balancer) =>
      findOutage({ ...defaultCluster(), balancer }, /server frozen/)?.highMs
    expect(frozenMs('nginx-keepalived')).toBe(frozenMs('haproxy-keepalived') + 300)
  })

  it.each(balancerKinds)(
    'promises no shorter outage than the drill allows, with %s',
    (balancer) => {
      const cluster = { ...defaultCluster(), balancer }
      const kinds = {
        'API server frozen': 'api-server-frozen',
        'etcd leader killed': 'etcd-leader-lost',
        'etcd leader loses power': 'control-plane-lost',
        'a zone loses power': 'zone-lost',
        'pods that use': 'pods-entry',
      }

      for (const [failure, kind] of Object.entries(kinds)) {
        const { highMs } = findOutage(cluster, new RegExp(failure))
        expect(highMs, failure).toBeGreaterThanOrEqual(predict(kind, cluster).worstMs)
      }
    },
  )

  it('shortens the grace period of standard only where nodes reach another API server quickly', () => {
    const cluster = { ...defaultCluster(), timing: 'standard' }
    const getGraceMs = (overrides) => getTiming({ ...cluster, ...overrides }).node.monitorGraceMs
    expect([getGraceMs({}), getGraceMs({ balancer: 'node-local' })]).toEqual([18_000, 18_000])
    for (const balancer of ['external', 'haproxy-pacemaker', 'nginx-keepalived']) {
      expect(getGraceMs({ balancer })).toBe(50_000)
    }
    expect(getGraceMs({ machines: cluster.machines.filter(({ name }) => name !== 'lb-2') })).toBe(
      50_000,
    )
  })

  it('includes the failures of all roles of a combined machine', () => {
    const cluster = defaultCluster()
    const machines = cluster.machines
      .filter((machine) => !machine.name.startsWith('lb'))
      .map((machine) =>
        machine.name.startsWith('cp')
          ? { ...machine, roles: [...machine.roles, 'balancer' as const] }
          : machine,
      )

    const dedicatedOutage = findOutage(cluster, /virtual-IP holder/)
    const combinedOutage = findOutage({ ...cluster, machines }, /virtual-IP holder/)
    expect(dedicatedOutage?.highMs).toBe(virtualIpMoveMs(fast).highMs)
    expect(combinedOutage?.highMs).toBe(
      Math.max(
        virtualIpMoveMs(fast, 3).highMs,
        backendDetectMs(fast).highMs,
        etcdElectionMs(fast).highMs,
      ),
    )
  })

  it('returns an unlimited outage if there is no replacement', () => {
    const cluster = defaultCluster()
    const singleBalancer = {
      ...cluster,
      machines: cluster.machines.filter((machine) => machine.name !== 'lb-2'),
    }

    expect(findOutage(singleBalancer, /virtual-IP holder/)).toMatchObject({
      highMs: Number.POSITIVE_INFINITY,
      because: expect.stringContaining('balancer'),
    })
    expect(findOutage(singleBalancer, /a zone/)?.highMs).toBe(Number.POSITIVE_INFINITY)
  })

  it("ignores the user's own etcd", () => {
    const external = { endpoints: ['https://10.0.0.1:2379'], caFile: '', certFile: '', keyFile: '' }
    const cluster = { ...defaultCluster(), etcd: { external } }
    expect(predictOutages(cluster).some((outage) => outage.failure.includes('etcd'))).toBe(false)
  })
})
