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
  backedUp,
  balancedGuest,
  guest,
  healthyLive,
  healthyObserved,
  voting,
} from '../../check/support/healthy.js'
import { demo } from '../../demo.js'

const nowMs = Date.parse(healthyObserved().at)

const see = (
  knowledge: WatchCache,
  part: WatchedPart,
  sight: PartObservation,
  atMs = nowMs,
): void => {
  knowledge.facts[part] = updateFact(knowledge.facts[part], part, sight, atMs)
}

/** Has seen every part of a healthy cluster, after `spoil`. */
const knowing = (
  cluster: Cluster = demo,
  spoil: (observed: Observed) => unknown = () => {},
): WatchCache => {
  const [knowledge, observed] = [createWatchCache(cluster, ' prod.yaml'), healthyObserved(cluster)]
  spoil(observed)
  for (const part of listWatchedParts(cluster)) {
    see(knowledge, part, { ...observed, ...healthyLive(cluster) })
  }

  return knowledge
}

const snapshotOf = (knowledge: WatchCache, atMs = nowMs): Snapshot =>
  buildWatchSnapshot(knowledge, atMs).snapshot

const survived = (knowledge: WatchCache) =>
  Object.fromEntries(snapshotOf(knowledge).layers.map(({ layer, survives }) => [layer, survives]))

const checkOf = ({ checks }: Snapshot, id: string) => checks?.items.find((item) => item.id === id)

const stopMembers = (observed: Observed, ...names: string[]): void => {
  observed.etcd = observed.etcd.map((one) =>
    names.includes(one.machine)
      ? {
          machine: one.machine,
          endpoint: one.endpoint,
          reachable: false,
          error: 'connection refused',
        }
      : one,
  )
}

describe('a snapshot', () => {
  it('checks nothing before anything was seen', () => {
    const snapshot = snapshotOf(createWatchCache(demo, ''))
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
    const snapshot = snapshotOf(knowing())
    const open = snapshot.checks?.items.filter(({ verdict }) => verdict !== 'True')
    expect(open).toMatchObject([{ id: 'etcd/equal-hash', verdict: 'NotApplicable' }])

    const machine = (desired: string) => snapshot.machines.find(({ name }) => name === desired)
    expect(machine('cp-2')).toMatchObject({
      etcd: { state: 'leader' },
      apiServer: { ready: true },
      node: { ready: true },
    })
    expect(machine('lb-1')?.proxy?.backends).toEqual(
      ['cp-1', 'cp-2', 'cp-3'].map((name) => ({ machine: name, up: true })),
    )
    expect(snapshot.leases?.items.map(({ holder }) => holder)).toEqual(['cp-1', 'cp-1'])
    expect(JSON.parse(JSON.stringify(snapshot))).toStrictEqual(snapshot)
  })

  it('has no check that holds, and no current layer, when the looks have stopped', () => {
    const laterMs = nowMs + 7_200_000
    const { checks, layers } = snapshotOf(knowing(), laterMs)
    expect(new Set(checks?.items.map(({ verdict }) => verdict))).toEqual(
      new Set(['Unknown', 'NotApplicable']),
    )
    expect([checks, ...layers].filter((part) => isCurrent(part, laterMs))).toEqual([])
  })

  it('keeps the nodes as stale when the API fails, and doubts their checks', () => {
    const knowledge = knowing()
    see(knowledge, 'nodes', { unseen: { nodes: 'connection refused' } }, nowMs + 1000)

    const { snapshot, doubted } = buildWatchSnapshot(knowledge, nowMs + 1000)
    expect(snapshot.machines.find(({ name }) => name === 'w-1')?.node).toMatchObject({
      atMs: nowMs,
      staleAtMs: nowMs + 1000,
    })
    expect(checkOf(snapshot, 'nodes/ready')).toMatchObject({
      verdict: 'Unknown',
      evidence: 'connection refused',
    })
    expect([doubted.has('nodes'), doubted.has('etcd')]).toEqual([true, false])
  })

  it('gives a failed check its code and its remedy as text', () => {
    const check = checkOf(
      snapshotOf(knowing(demo, (observed) => stopMembers(observed, 'cp-1'))),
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
      const give = (observed: Observed) =>
        observed.machines
          .find((machine) => machine.machine === name)
          ?.addresses.host0?.push(`${demo.endpoint.address}/32`)

      return checkOf(snapshotOf(knowing(demo, give)), 'virtual-ip/one-holder')?.verdict
    }

    expect([verdictWith('lb-2'), verdictWith('w-1')]).toEqual(['True', 'False'])
  })

  it('names no leader for a lease that has expired', () => {
    const { leases } = snapshotOf(
      knowing(demo, ({ leases }) => Object.assign(leases[0] ?? {}, { renewAgeMs: 6000 })),
    )
    expect(leases?.items.map(({ holder }) => holder)).toEqual([undefined, 'cp-1'])
  })

  it('is in the same state with other times and latencies, but not with a lost member', () => {
    const state = fingerprintSnapshot(snapshotOf(knowing()))
    expect(
      fingerprintSnapshot(
        snapshotOf(
          knowing(demo, ({ endpoint }) => Object.assign(endpoint ?? {}, { latencyMs: 9 })),
          nowMs + 900,
        ),
      ),
    ).toBe(state)
    expect(
      fingerprintSnapshot(snapshotOf(knowing(demo, (observed) => stopMembers(observed, 'cp-1')))),
    ).not.toBe(state)
  })

  it('marks a backup that is late and a certificate that expires', () => {
    const knowledge = knowing(backedUp)
    const dayMs = 86_400_000
    see(knowledge, 'backups', {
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

    const file = (path: string, days: number, isAuthority = false) => ({
      machine: 'cp-1',
      path,
      notAfterMs: nowMs + days * dayMs,
      isAuthority,
    })

    see(knowledge, 'certificate-files', {
      certificateFiles: [file('/b.crt', 300), file('/a.crt', 10), file('/ca.crt', 3000, true)],
    })
    expect(snapshotOf(knowledge).due?.items).toMatchObject([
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
      ({ etcd }) => etcd.map((one) => delete one.leaderId),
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
    ['three balancers that vote', voting, () => {}, { balancer: 1 }],
    [
      'a voter in standby',
      voting,
      ({ balancers }) => Object.assign(balancers[1] ?? {}, { standby: 'in standby' }),
      { balancer: 1 },
    ],
    [
      'a lost voter',
      voting,
      ({ balancers }) => Object.assign(balancers[1] ?? {}, { reachable: false }),
      { balancer: 0 },
    ],
    ['a hosted control plane', guest, () => {}, { 'api-server': 2 }],
    ['a hosted control plane behind one address', balancedGuest, () => {}, { 'api-server': 2 }],
  ])('with %s', (_, cluster, spoil, expected) => {
    expect(survived(knowing(cluster, spoil))).toMatchObject(expected)
  })

  it('does not count a balancer whose reports have stopped', () => {
    const knowledge = knowing()
    knowledge.holders?.report('lb-1', true, nowMs)
    knowledge.holders?.lose('lb-2')
    expect(survived(knowledge).balancer).toBe(0)
  })
})

describe('drift', () => {
  const planOf = (...steps: Partial<PlannedStep>[]): Plan => ({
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
    const plan = planOf(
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
    expect(summariseDrift(planOf({ state: 'blocked', unobserved: true }))).toBeUndefined()
    expect(summariseDrift({ ...planOf({ state: 'done' }), leftOut: ['w-1'] })).toBeUndefined()
  })
})
