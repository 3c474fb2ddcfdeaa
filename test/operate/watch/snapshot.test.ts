import { describe, expect, it } from 'vitest'
import type { Cluster } from '../../../src/model/cluster.js'
import type { Observed } from '../../../src/model/observed.js'
import type { Plan, PlannedStep } from '../../../src/model/plan.js'
import { isCurrent, type Snapshot } from '../../../src/model/snapshot.js'
import type { PartObservation } from '../../../src/observe/parts.js'
import {
  buildWatchSnapshot,
  createWatchCache,
  fingerprintSnapshot,
  type WatchCache,
} from '../../../src/operate/watch/cache.js'
import { listWatchedParts } from '../../../src/operate/watch/checks.js'
import { summariseDrift } from '../../../src/operate/watch/drift.js'
import { updateFact, type WatchedPart } from '../../../src/operate/watch/facts.js'
import {
  balancedGuest,
  clusterWithBackups,
  clusterWithPacemaker,
  guest,
  healthyLive,
  healthyObserved,
} from '../../check/support/healthy.js'
import { demo } from '../../support/demo.js'

const nowMs = Date.parse(healthyObserved().at)

const recordObservation = (
  cache: WatchCache,
  part: WatchedPart,
  observation: PartObservation,
  atMs = nowMs,
): void => {
  cache.facts[part] = updateFact(cache.facts[part], part, observation, atMs)
}

/** A cache with every part of a healthy cluster, after `mutate` has changed the observation. */
const createFilledCache = (
  cluster: Cluster = demo,
  mutate: (observed: Observed) => unknown = () => {},
): WatchCache => {
  const [cache, observed] = [createWatchCache(cluster, ' prod.yaml'), healthyObserved(cluster)]
  mutate(observed)
  for (const part of listWatchedParts(cluster)) {
    recordObservation(cache, part, { ...observed, ...healthyLive(cluster) })
  }

  return cache
}

const takeSnapshot = (cache: WatchCache, atMs = nowMs): Snapshot =>
  buildWatchSnapshot(cache, atMs).snapshot

const getFailureTolerance = (cache: WatchCache) =>
  Object.fromEntries(takeSnapshot(cache).layers.map(({ layer, survives }) => [layer, survives]))

const findCheck = ({ checks }: Snapshot, id: string) => checks?.items.find((item) => item.id === id)

const stopMembers = (observed: Observed, ...names: string[]): void => {
  observed.etcd = observed.etcd.map((member) =>
    names.includes(member.machine)
      ? {
          machine: member.machine,
          endpoint: member.endpoint,
          reachable: false,
          error: 'connection refused',
        }
      : member,
  )
}

describe('a snapshot', () => {
  it('reports no state before the first observation', () => {
    const snapshot = takeSnapshot(createWatchCache(demo, ''))
    expect(Object.keys(snapshot).sort()).toEqual([
      'atMs',
      'cluster',
      'layers',
      'machines',
      'troubles',
      'v',
    ])
    expect(snapshot.layers).toEqual([])
    expect(Object.keys(snapshot.machines[0] ?? {}).sort()).toEqual([
      'address',
      'name',
      'roles',
      'zone',
    ])
  })

  it('shows a healthy cluster, and says that it does not hash etcd', () => {
    const snapshot = takeSnapshot(createFilledCache())
    const notPassing = snapshot.checks?.items.filter(({ verdict }) => verdict !== 'True')
    expect(notPassing).toMatchObject([{ id: 'etcd/equal-hash', verdict: 'NotApplicable' }])

    const findMachine = (machineName: string) =>
      snapshot.machines.find(({ name }) => name === machineName)
    expect(findMachine('cp-2')).toMatchObject({
      etcd: { state: 'leader' },
      apiServer: { ready: true },
      node: { ready: true },
    })
    expect(findMachine('lb-1')?.proxy?.backends).toEqual(
      ['cp-1', 'cp-2', 'cp-3'].map((name) => ({ machine: name, up: true })),
    )
    expect(snapshot.leases?.items.map(({ holder }) => holder)).toEqual(['cp-1', 'cp-1'])
    expect(JSON.parse(JSON.stringify(snapshot))).toStrictEqual(snapshot)
  })

  it('has no passing check, and no current layer, when polling has stopped', () => {
    const laterMs = nowMs + 7_200_000
    const { checks, layers } = takeSnapshot(createFilledCache(), laterMs)
    expect(new Set(checks?.items.map(({ verdict }) => verdict))).toEqual(
      new Set(['Unknown', 'NotApplicable']),
    )
    expect([checks, ...layers].filter((part) => isCurrent(part, laterMs))).toEqual([])
  })

  it('keeps the nodes as stale when the API fails, and marks their checks as unknown', () => {
    const cache = createFilledCache()
    recordObservation(cache, 'nodes', { unseen: { nodes: 'connection refused' } }, nowMs + 1000)

    const { snapshot, suspectParts } = buildWatchSnapshot(cache, nowMs + 1000)
    expect(snapshot.machines.find(({ name }) => name === 'w-1')?.node).toMatchObject({
      atMs: nowMs,
      staleAtMs: nowMs + 1000,
    })
    expect(findCheck(snapshot, 'nodes/ready')).toMatchObject({
      verdict: 'Unknown',
      evidence: 'connection refused',
    })
    expect([suspectParts.has('nodes'), suspectParts.has('etcd')]).toEqual([true, false])
  })

  it('gives a failed check its code and its hint as text', () => {
    const check = findCheck(
      takeSnapshot(createFilledCache(demo, (observed) => stopMembers(observed, 'cp-1'))),
      'etcd/members',
    )

    expect(check).toMatchObject({
      verdict: 'False',
      code: expect.stringMatching(/^Q5/),
      machines: ['cp-1'],
    })
    expect(check?.remedy).toContain('quorate')
  })

  it('takes the holder from the balancers, not from older facts of the machines, but finds the address on another machine', () => {
    const verdictWith = (name: string) => {
      const assignVirtualIp = (observed: Observed) =>
        observed.machines
          .find((machine) => machine.machine === name)
          ?.addresses.host0?.push(`${demo.endpoint.address}/32`)

      return findCheck(
        takeSnapshot(createFilledCache(demo, assignVirtualIp)),
        'virtual-ip/one-holder',
      )?.verdict
    }

    expect([verdictWith('lb-2'), verdictWith('w-1')]).toEqual(['True', 'False'])
  })

  it('names no leader for a lease that has expired', () => {
    const { leases } = takeSnapshot(
      createFilledCache(demo, ({ leases }) => Object.assign(leases[0] ?? {}, { renewAgeMs: 6000 })),
    )
    expect(leases?.items.map(({ holder }) => holder)).toEqual([undefined, 'cp-1'])
  })

  it('has the same fingerprint with other times and latencies, but not with a lost member', () => {
    const fingerprint = fingerprintSnapshot(takeSnapshot(createFilledCache()))
    expect(
      fingerprintSnapshot(
        takeSnapshot(
          createFilledCache(demo, ({ endpoint }) =>
            Object.assign(endpoint ?? {}, { latencyMs: 9 }),
          ),
          nowMs + 900,
        ),
      ),
    ).toBe(fingerprint)
    expect(
      fingerprintSnapshot(
        takeSnapshot(createFilledCache(demo, (observed) => stopMembers(observed, 'cp-1'))),
      ),
    ).not.toBe(fingerprint)
  })

  it('marks a backup that is late and a certificate that expires', () => {
    const cache = createFilledCache(clusterWithBackups)
    const dayMs = 86_400_000
    recordObservation(cache, 'backups', {
      backups: [
        {
          machine: 'cp-1',
          sinceMs: 1,
          newestMs: nowMs - dayMs,
          testRestoreMs: nowMs - dayMs,
          outcome: 'ok',
        },
      ],
    })

    const file = (path: string, days: number, isCA = false) => ({
      machine: 'cp-1',
      path,
      notAfterMs: nowMs + days * dayMs,
      isAuthority: isCA,
    })

    recordObservation(cache, 'certificate-files', {
      certificateFiles: [file('/b.crt', 300), file('/a.crt', 10), file('/ca.crt', 3000, true)],
    })

    expect(takeSnapshot(cache).due?.items).toMatchObject([
      {
        kind: 'certificate',
        what: '/a.crt on cp-1',
        soon: true,
        command: 'quorate certs renew prod.yaml',
      },
      { kind: 'authority', soon: false },
      { kind: 'backup', dueMs: nowMs - 0.75 * dayMs, soon: true },
      { kind: 'proof', soon: false },
    ])
  })
})

describe('the failures that a layer survives', () => {
  it.each<[string, Cluster, (observed: Observed) => unknown, Record<string, number>]>([
    ['a healthy cluster', demo, () => {}, { etcd: 1, 'api-server': 2, balancer: 1 }],
    ['a lost member', demo, (observed) => stopMembers(observed, 'cp-1'), { etcd: 0 }],
    ['no member', demo, (observed) => stopMembers(observed, 'cp-1', 'cp-2', 'cp-3'), { etcd: -2 }],
    [
      'members without a leader',
      demo,
      ({ etcd }) => etcd.map((member) => delete member.leaderId),
      { etcd: -2 },
    ],
    [
      'a dead voter that is not in the file',
      demo,
      ({ etcd }) =>
        etcd.map(({ members }) =>
          members?.push({ id: 'x', name: 'x', peerUrls: [], clientUrls: [], isLearner: false }),
        ),
      { etcd: 0 },
    ],
    [
      'an API server that is not ready',
      demo,
      ({ apiServers }) => Object.assign(apiServers[0] ?? {}, { ready: false }),
      { 'api-server': 1 },
    ],
    [
      'a standby that cannot take over',
      demo,
      ({ balancers }) => Object.assign(balancers[1] ?? {}, { standby: 'stopped' }),
      { balancer: 0 },
    ],
    ['three balancers that vote', clusterWithPacemaker, () => {}, { balancer: 1 }],
    [
      'a voter in standby',
      clusterWithPacemaker,
      ({ balancers }) => Object.assign(balancers[1] ?? {}, { standby: 'in standby' }),
      { balancer: 1 },
    ],
    [
      'a lost voter',
      clusterWithPacemaker,
      ({ balancers }) => Object.assign(balancers[1] ?? {}, { reachable: false }),
      { balancer: 0 },
    ],
    ['a hosted control plane', guest, () => {}, { 'api-server': 2 }],
    ['a hosted control plane behind one address', balancedGuest, () => {}, { 'api-server': 2 }],
  ])('with %s', (_, cluster, mutate, expected) => {
    expect(getFailureTolerance(createFilledCache(cluster, mutate))).toMatchObject(expected)
  })

  it('does not count a balancer whose reports have stopped', () => {
    const cache = createFilledCache()
    cache.holders?.report('lb-1', true, nowMs)
    cache.holders?.lose('lb-2')

    expect(getFailureTolerance(cache).balancer).toBe(0)
  })
})

describe('drift', () => {
  const buildPlan = (...steps: Partial<PlannedStep>[]): Plan => ({
    v: 1,
    cluster: 'demo',
    stages: [],
    batches: [],
    steps: steps.map((step) => ({
      id: 'a/b',
      stage: 'a',
      title: 'configure',
      needs: [],
      lane: 'any',
      risk: 'none',
      state: 'todo',
      ...step,
    })),
  })

  it('counts steps and edits, but not a check that fails', () => {
    const edits = [{ of: '/etc/haproxy/haproxy.cfg', lines: [], kept: true }]
    const plan = buildPlan(
      { machine: 'lb-1', reason: 'differs' },
      { state: 'done', edits },
      { id: 'claims/hold' },
    )

    expect(summariseDrift(plan)).toEqual({
      steps: 1,
      edits: 1,
      first: [{ title: 'configure', machine: 'lb-1', reason: 'differs' }],
    })
  })

  it('is unknown if a machine could not be compared', () => {
    expect(summariseDrift(buildPlan({ state: 'blocked', unobserved: true }))).toBeUndefined()
    expect(summariseDrift({ ...buildPlan({ state: 'done' }), leftOut: ['w-1'] })).toBeUndefined()
  })
})
