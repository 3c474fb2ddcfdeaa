import { execFileSync } from 'node:child_process'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { isServing } from '../../../src/client/kubernetes-pod.js'
import { createExemptionFinder } from '../../../src/features/fast-failover/probes.js'
import { packageFile } from '../../../src/package.js'

const decide = (subject, situations) =>
  JSON.parse(
    execFileSync(
      'perl',
      [
        packageFile('test/features/fast-failover/support/run-rules.pl'),
        packageFile('guest/services/fast-failover-rules.pl'),
        subject,
      ],
      { input: JSON.stringify(situations), encoding: 'utf8' },
    ),
  )

const toSet = (names) => Object.fromEntries(names.map((name) => [name, 1]))

describe('lost nodes', () => {
  const roundCount = 60
  const windowRounds = 6
  const roundsPerRenewal = 5
  const forever = [10, roundCount]

  const isWithin = (periods = [], round) =>
    periods.some(([from, to]) => round >= from && round < to)
  const listWorkers = (count) => Array.from({ length: count }, (_, i) => `w-${i + 1}`)

  /**
   * Plays rounds of half a second. `unreachable` and `cutOff` map nodes to the periods in which
   * their probes or their renewals fail. In the periods `apiDown`, no Lease is read or written.
   */
  const simulate = ({ workerCount, unreachable = {}, cutOff = {}, apiDown, leaseSeconds = 10 }) => {
    const workers = listWorkers(workerCount)
    const names = ['cp-1', ...workers]
    const renewals = Object.fromEntries(names.map((name) => [name, -1]))
    const interval = (roundsPerRenewal * leaseSeconds) / 10

    const rounds = Array.from({ length: roundCount }, (_, round) => {
      const hasApi = !isWithin(apiDown, round)
      for (const [i, name] of names.entries()) {
        const isDue = (round + i) % interval === 0
        if (isDue && hasApi && !isWithin(cutOff[name], round)) renewals[name] = round
      }

      const responses = names.map((name) => [name, !isWithin(unreachable[name], round)])
      const leases = names.map((name) => [
        name,
        { renew_time: String(renewals[name]), duration_seconds: leaseSeconds },
      ])

      return {
        responses: Object.fromEntries(responses),
        leases: hasApi ? Object.fromEntries(leases) : null,
      }
    })

    const settings = { round_seconds: 0.5, window_seconds: 3, grace_seconds: 18 }
    return { settings: { ...settings, workers: toSet(workers) }, rounds }
  }

  const lose = (names, period = forever) => {
    const periods = Object.fromEntries(names.map((name) => [name, [period]]))
    return { unreachable: periods, cutOff: periods }
  }

  it.each([
    ['one of two workers', { workerCount: 2, ...lose(['w-1']) }, [[16, 'w-1']]],
    ['one of three zones', { workerCount: 6, ...lose(['w-1', 'w-4']) }, [[16, 'w-1', 'w-4']]],
    ['a control plane', { workerCount: 2, ...lose(['cp-1']) }, [[16, 'cp-1']]],
    [
      'a worker with a longer Lease',
      { workerCount: 2, leaseSeconds: 40, ...lose(['w-1']) },
      [[34, 'w-1']],
    ],
    [
      'a worker that takes the API with it for a while',
      { workerCount: 2, apiDown: [[10, 14]], ...lose(['w-1']) },
      [[20, 'w-1']],
    ],
    ['half of the workers', { workerCount: 6, ...lose(['w-1', 'w-2', 'w-3']) }, []],
    ['all workers', { workerCount: 2, ...lose(['w-1', 'w-2']) }, []],
    ['a pause shorter than the window', { workerCount: 2, ...lose(['w-1'], [10, 16]) }, []],
    ['a node that has never responded', { workerCount: 2, ...lose(['w-1'], [0, 60]) }, []],
    ['dropped probes', { workerCount: 2, unreachable: { 'w-1': [forever] } }, []],
    ['a stopped kubelet', { workerCount: 2, cutOff: { 'w-1': [forever] } }, []],
    [
      'dropped probes, and later a stopped kubelet',
      { workerCount: 2, unreachable: { 'w-1': [forever] }, cutOff: { 'w-1': [[25, 60]] } },
      [],
    ],
    [
      'dropped probes while no worker can renew',
      {
        workerCount: 2,
        unreachable: { 'w-1': [forever] },
        cutOff: { 'w-1': [forever], 'w-2': [forever] },
      },
      [],
    ],
  ])('%s', (_, situation, expected) => {
    const [verdicts] = decide('nodes', [simulate(situation)])
    expect(verdicts.map(({ round, lost }) => [round, ...lost])).toEqual(expected)
  })

  const period = fc
    .tuple(fc.nat(40), fc.integer({ min: 1, max: 30 }))
    .map(([from, length]) => [from, from + length])
  const periodsByNode = fc.dictionary(
    fc.constantFrom('cp-1', ...listWorkers(4)),
    fc.array(period, { maxLength: 2 }),
    { maxKeys: 3 },
  )
  const merge = (first, second) =>
    Object.fromEntries(
      Object.keys({ ...first, ...second }).map((name) => [
        name,
        [...(first[name] ?? []), ...(second[name] ?? [])],
      ]),
    )

  const situations = fc
    .tuple(
      fc.integer({ min: 1, max: 7 }),
      periodsByNode,
      periodsByNode,
      periodsByNode,
      fc.array(period, { maxLength: 1 }),
    )
    .map(([workerCount, off, unreachable, cutOff, apiDown]) =>
      simulate({
        workerCount,
        unreachable: merge(off, unreachable),
        cutOff: merge(off, cutOff),
        apiDown,
      }),
    )

  it('needs all evidence for each verdict in generated situations', () => {
    const samples = fc.sample(situations, { numRuns: 200, seed: 1 })
    const results = decide('nodes', samples)
    expect(results.flat().length).toBeGreaterThan(30)

    for (const [i, { settings, rounds }] of samples.entries()) {
      for (const { round, lost, live } of results[i]) {
        const { responses, leases } = rounds[round]
        const getRenewal = (name) => Number(leases[name].renew_time)
        const findLastResponse = (name) =>
          rounds.findLastIndex((other, index) => index <= round && other.responses[name])

        for (const name of lost) {
          expect(findLastResponse(name)).toBeGreaterThanOrEqual(0)
          expect(round - findLastResponse(name)).toBeGreaterThan(windowRounds)
          expect(round - getRenewal(name)).toBeGreaterThanOrEqual(windowRounds)
        }

        const lossRound = Math.max(...lost.map(findLastResponse))
        for (const name of live) {
          expect(responses[name]).toBe(true)
          expect(getRenewal(name)).toBeGreaterThan(lossRound)
        }

        const workers = Object.keys(settings.workers)
        const lostWorkers = lost.filter((name) => workers.includes(name))
        expect(lostWorkers.length).toBeLessThanOrEqual(Math.ceil(workers.length / 3))
      }
    }
  }, 120_000)
})

describe('selected pods', () => {
  const rarely = fc.nat(7).map((value) => value === 0)
  const usually = rarely.map((value) => !value)
  const podNames = ['a', 'b', 'c', 'd', 'e', 'f']
  const serviceNames = ['one', 'two']

  const pod = fc.record({
    node: fc.constantFrom('lost', 'lost-too', 'live', 'live', 'unsure'),
    ready: usually,
    terminating: rarely,
    claim: rarely,
    replicated: usually,
  })
  const service = fc.record({ headless: rarely, local: rarely })
  const membership = fc.tuple(
    fc.constantFrom(...podNames),
    fc.constantFrom(...serviceNames),
    fc.constantFrom('http', 'http', 'http', 'dns'),
  )

  // An endpoint is listed even if its pod is no longer ready, as in an outdated EndpointSlice.
  const situations = fc
    .tuple(
      fc.record(Object.fromEntries(podNames.map((name) => [name, pod]))),
      fc.record(Object.fromEntries(serviceNames.map((name) => [name, service]))),
      fc.uniqueArray(membership, { minLength: 3, maxLength: 9, selector: String }),
    )
    .map(([pods, services, memberships]) => ({
      pods,
      services,
      endpoints: memberships.map(([name, serviceName, port]) => ({
        pod: name,
        node: pods[name].node,
        service: serviceName,
        port: `${serviceName} ${port}`,
      })),
      lost: toSet(['lost', 'lost-too']),
      live: toSet(['live']),
    }))

  it('are all that are stateless and replaceable, and no others, in generated situations', () => {
    const samples = fc.sample(situations, { numRuns: 2000, seed: 1 })
    const results = decide('pods', samples)
    expect(results.flat().length).toBeGreaterThan(200)

    for (const [i, { pods, services, endpoints, lost }] of samples.entries()) {
      const serves = (name) => pods[name].ready && !pods[name].terminating
      const isReplaceable = ({ service: name, port }) =>
        !services[name].local &&
        endpoints.some((peer) => peer.port === port && peer.node === 'live' && serves(peer.pod))

      const expected = podNames.filter((name) => {
        const { node, claim, replicated } = pods[name]
        const own = endpoints.filter((endpoint) => endpoint.pod === name)
        const isCandidate = lost[node] && serves(name) && replicated && !claim
        const hasOrdinaryService = own.some((endpoint) => !services[endpoint.service].headless)
        return isCandidate && hasOrdinaryService && own.every(isReplaceable)
      })

      expect(results[i], JSON.stringify(samples[i])).toEqual(expected)
    }
  })

  const toObjects = ({ pods, services, endpoints }) => ({
    pods: Object.entries(pods).map(([name, { node, ready, terminating, claim, replicated }]) => ({
      metadata: {
        name,
        ...(terminating && { deletionTimestamp: '2026-01-01T00:00:00Z' }),
        ownerReferences: [
          { apiVersion: 'apps/v1', kind: replicated ? 'ReplicaSet' : 'Job', controller: true },
        ],
      },
      spec: { nodeName: node, volumes: claim ? [{ persistentVolumeClaim: {} }] : [] },
      status: { conditions: [{ type: 'Ready', status: ready ? 'True' : 'False' }] },
    })),
    services: Object.entries(services).map(([name, { headless, local }]) => ({
      metadata: { name },
      spec: {
        clusterIP: headless ? 'None' : '10.96.0.2',
        internalTrafficPolicy: local ? 'Local' : 'Cluster',
      },
    })),
    slices: endpoints.map(({ pod: name, node, service: serviceName, port }) => ({
      metadata: { labels: { 'kubernetes.io/service-name': serviceName } },
      ports: [{ name: port }],
      endpoints: [{ conditions: { ready: true }, nodeName: node, targetRef: { name } }],
    })),
  })

  it('are those for which a drill finds no exemption, in generated situations', () => {
    const samples = fc.sample(situations, { numRuns: 2000, seed: 2 }).map((situation) => ({
      ...situation,
      lost: toSet(['lost']),
      live: toSet(['lost-too', 'live', 'unsure']),
    }))
    const results = decide('pods', samples)
    expect(results.flat().length).toBeGreaterThan(200)

    for (const [i, situation] of samples.entries()) {
      const objects = toObjects(situation)
      const findExemption = createExemptionFinder(objects)
      const covered = objects.pods
        .filter((candidate) => candidate.spec.nodeName === 'lost' && isServing(candidate))
        .filter((candidate) => findExemption(candidate) === undefined)
        .map(({ metadata }) => metadata.name)

      expect(covered, JSON.stringify(situation)).toEqual(results[i])
    }
  })
})
