import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { Check } from '../../src/check/check.js'
import { checks, listChecks } from '../../src/check/registry.js'
import type { Cluster } from '../../src/model/cluster.js'
import { codes, getProblemTexts } from '../../src/model/codes.js'
import { emptyObserved } from '../../src/observe/cluster-facts.js'
import { apiEndpoints } from '../../src/render/endpoint.js'
import { checkFailureCases } from './support/failure-cases.js'
import {
  balancedGuest,
  healthyObserved as buildHealthyObserved,
  clusterWithDnsName,
  clusterWithPacemaker,
  clusterWithSecondEndpoint,
  clusterWithBackups as demo,
  guest,
  healthyLive,
} from './support/healthy.js'

const healthyObserved = (cluster: Cluster = demo) => buildHealthyObserved(cluster)
const inCloud: Cluster = { ...demo, cloudProvider: 'external' }

/** Checks about a hosted control plane need a hosted cluster. */
const getClusterForCheck = (id: string): Cluster => {
  if (id === 'virtual-ip/other-addresses') return clusterWithSecondEndpoint
  if (/^virtual-ip\/(quorum|members|unrestricted|encrypted)$/.test(id)) return clusterWithPacemaker
  if (id === 'nodes/cloud') return inCloud
  if (id === 'endpoint/name') return clusterWithDnsName

  return id === 'hosted/address' ? balancedGuest : id.startsWith('hosted/') ? guest : demo
}

const getCheck = (id: string): Check => {
  const match = checks.find((check) => check.id === id)
  if (!match) throw new Error(`no check ${id}`)
  return match
}

describe('a healthy cluster', () => {
  it.each(checks.map((check) => [check.id, check] as const))('passes %s', (_, check) => {
    const cluster = getClusterForCheck(check.id)
    const result = check.evaluate(cluster, healthyObserved(cluster), healthyLive(cluster))

    expect(result).toMatchObject({ id: check.id, claim: check.description, verdict: 'True' })
    expect(result.evidence).not.toBe('')
    expect(result.problem).toBeUndefined()
  })

  it('is covered by every check', () => {
    const clusters = [
      demo,
      { ...demo, addons: { metricsServer: true }, fastFailover: true },
      inCloud,
      clusterWithSecondEndpoint,
      clusterWithDnsName,
      clusterWithPacemaker,
      { ...demo, balancer: 'external' as const },
      balancedGuest,
    ]

    expect(
      checks.filter((check) => clusters.some((cluster) => listChecks(cluster).includes(check))),
    ).toEqual(checks)
    expect(new Set(checks.map((check) => check.id)).size).toBe(checks.length)
  })
})

describe('a cluster with a failure', () => {
  it.each(
    checkFailureCases.map(
      (failure) =>
        [`${failure.checkId} is ${failure.verdict} when ${failure.when}`, failure] as const,
    ),
  )('%s', (_, { checkId, verdict, machine, code, evidence, inject }) => {
    const cluster = getClusterForCheck(checkId)
    const [observed, live] = [healthyObserved(cluster), healthyLive(cluster)]
    inject(observed, live)

    const result = getCheck(checkId).evaluate(cluster, observed, live)
    expect(result.verdict).toBe(verdict)
    expect(result.problem?.code).toBe(code)

    if (machine) expect(result.machine).toBe(machine)
    if (evidence) expect(result.evidence).toMatch(evidence)

    const texts = getProblemTexts(result.problem ?? { code: '', severity: 'error', data: {} })
    expect(texts.exit).toBe(4)
    // Placeholders without a value would appear in the terminal.
    expect(`${texts.message} ${texts.remedy}`).not.toMatch(/\{\w+\}/)
  })

  it('has a test case with False and one with Unknown for every check', () => {
    for (const verdict of ['False', 'Unknown'] as const) {
      const covered = new Set(
        checkFailureCases
          .filter((failure) => failure.verdict === verdict)
          .map((failure) => failure.checkId),
      )
      expect(checks.map((check) => check.id).filter((id) => !covered.has(id))).toEqual([])
    }
  })

  it('uses every code of this area, and no others', () => {
    const used = new Set(checkFailureCases.map((failure) => failure.code))
    expect(
      Object.keys(codes)
        .filter((code) => code.startsWith('Q5'))
        .filter((code) => !used.has(code)),
    ).toEqual([])
  })

  it('warns about a certificate that expires soon, and fails for an expired one', () => {
    const live = healthyLive(demo)

    const getSeverity = (notAfter: string) => {
      for (const certificate of live.certificates ?? []) {
        certificate.notAfterMs = Date.parse(notAfter)
      }
      return getCheck('certificates/valid').evaluate(demo, healthyObserved(), live).problem
        ?.severity
    }

    expect(getSeverity('2026-12-01T00:00:00Z')).toBe('warning')
    expect(getSeverity('2026-11-20T00:00:00Z')).toBe('error')
  })

  it('asks for no renewal of certificates that expire with their CA, so that a CA rotation can start', () => {
    const live = healthyLive(demo)

    const getVerdicts = (notAfter: string) => {
      for (const certificate of live.certificates ?? []) {
        Object.assign(certificate, { notAfterMs: Date.parse(notAfter), expiresWithCA: true })
      }
      for (const file of live.certificateFiles ?? []) file.notAfterMs = Date.parse(notAfter)

      const names = ['valid', 'files', 'authorities']
      return names.map(
        (name) => getCheck(`certificates/${name}`).evaluate(demo, healthyObserved(), live).verdict,
      )
    }

    expect(getVerdicts('2026-12-01T00:00:00Z')).toEqual(['True', 'True', 'False'])
    expect(getVerdicts('2026-11-20T00:00:00Z')).toEqual(['False', 'False', 'False'])
  })

  it('does not report the declared members as failed because of the learner of a leaving machine', () => {
    const observed = healthyObserved()
    const learner = {
      id: 'f',
      name: '',
      peerUrls: ['https://10.99.0.99:2380'],
      clientUrls: [],
      isLearner: true,
    }

    for (const member of observed.etcd) member.members?.push(learner)
    const getVerdict = (id: string) =>
      getCheck(id).evaluate(demo, observed, healthyLive(demo)).verdict

    expect([getVerdict('etcd/voting'), getVerdict('etcd/members')]).toEqual(['True', 'True'])
  })

  it('corrects the age of a lease with the clock of its holder', () => {
    const observed = healthyObserved()
    const holder = observed.machines.find((machine) => machine.machine === 'cp-1')
    const lease = observed.leases.find((candidate) => candidate.name === 'kube-scheduler')
    if (!holder || !lease) throw new Error('missing')

    // Its clock is 20 s behind, so a lease that was just renewed appears to be 20 s old.
    holder.clockSkewMs = -20_000
    lease.renewAgeMs = 20_300
    expect(getCheck('leases/scheduler').evaluate(demo, observed, healthyLive(demo)).verdict).toBe(
      'True',
    )
  })

  it('finds the holder of a lease on a host with another name than its machine', () => {
    const observed = healthyObserved()
    const holder = observed.machines.find((machine) => machine.machine === 'cp-1')
    const lease = observed.leases.find((candidate) => candidate.name === 'kube-scheduler')
    const evaluate = () => getCheck('leases/scheduler').evaluate(demo, observed, healthyLive(demo))
    Object.assign(holder, { hostname: 'db7', clockSkewMs: -20_000 })
    Object.assign(lease, { holder: 'db7_1', renewAgeMs: 20_300 })

    expect(evaluate().verdict).toBe('True')

    lease.renewAgeMs = 60_000
    expect(evaluate()).toMatchObject({ verdict: 'False', problem: { machine: 'cp-1' } })
  })
})

describe('a check without observations', () => {
  it('is never True if nothing was observed', () => {
    for (const check of checks) {
      expect([
        check.id,
        check.evaluate(getClusterForCheck(check.id), emptyObserved('demo'), {}).verdict,
      ]).not.toEqual([check.id, 'True'])
    }
  })

  it('is Unknown if one of its parts could not be observed', () => {
    for (const check of checks) {
      for (const part of check.needs) {
        const cluster = getClusterForCheck(check.id)
        const observed = {
          ...healthyObserved(cluster),
          unseen: { [part]: 'no API server answers' },
        }
        const result = check.evaluate(cluster, observed, healthyLive(cluster))
        expect(result).toMatchObject({
          verdict: 'Unknown',
          evidence: 'no API server answers',
          problem: { code: 'Q5001' },
        })
      }
    }
  })

  /**
   * The paths of all properties, at any depth. A list of strings is a single fact, so its items are
   * not removed one by one.
   */
  const listRemovablePaths = (
    value: unknown,
    path: (string | number)[] = [],
  ): (string | number)[][] => {
    if (Array.isArray(value)) {
      return value.flatMap((item, index) =>
        typeof item === 'object' && item !== null ? listRemovablePaths(item, [...path, index]) : [],
      )
    }

    if (typeof value !== 'object' || value === null) return []

    return Object.entries(value).flatMap(([key, inner]) => [
      [...path, key],
      ...listRemovablePaths(inner, [...path, key]),
    ])
  }

  /** Fields whose absence means that something was observed. */
  const marksUnobserved = (path: (string | number)[]): boolean =>
    path.includes('unseen') || (path.includes('balancers') && path.at(-1) === 'reachable')

  /**
   * Removes a fact. Returns a function that puts it back, because creating a world for each removal
   * would take most of the time.
   */
  const remove = (root: unknown, path: (string | number)[]): (() => void) => {
    let current = root as Record<string | number, unknown> | undefined
    for (const key of path.slice(0, -1)) {
      current = current?.[key] as Record<string | number, unknown> | undefined
    }

    const last = path.at(-1) ?? ''
    const parent = current
    if (typeof parent !== 'object' || parent === null || !(last in parent)) return () => {}

    const value = parent[last]
    delete parent[last]
    return () => {
      parent[last] = value
    }
  }

  it.each(
    checkFailureCases.map((failure) => [`${failure.checkId}: ${failure.when}`, failure] as const),
  )('missing facts never make it True: %s', (_, { checkId, inject }) => {
    const cluster = getClusterForCheck(checkId)
    const world = { observed: healthyObserved(cluster), live: healthyLive(cluster) }
    inject(world.observed, world.live)

    const paths = listRemovablePaths(world).filter(
      (path) => path.length > 1 && !marksUnobserved(path),
    )

    const isTrueWithout = (missing: (string | number)[][]): boolean => {
      const undoSteps = missing.map((path) => remove(world, path)).reverse()
      const { verdict } = getCheck(checkId).evaluate(cluster, world.observed, world.live)
      for (const undo of undoSteps) undo()
      return verdict === 'True'
    }

    fc.assert(
      fc.property(
        fc.uniqueArray(fc.nat({ max: paths.length - 1 }), { maxLength: 12 }),
        (indexes) => !isTrueWithout(indexes.map((index) => paths[index] ?? [])),
      ),
      { numRuns: 50 },
    )

    // Each path also on its own, because the random selection may miss it.
    expect(paths.filter((path) => isTrueWithout([path]))).toEqual([])
  })
})

describe('other cluster topologies', () => {
  const { loadBalancer: _, ...withoutPool } = demo
  const buildCluster = (change: Partial<Cluster>): Cluster => ({ ...withoutPool, ...change })
  const listCheckIds = (cluster: Cluster) => listChecks(cluster).map((check) => check.id)

  it('do not check a virtual IP that does not exist', () => {
    expect(listCheckIds(buildCluster({ balancer: 'external' }))).not.toContain(
      'virtual-ip/one-holder',
    )
    expect(listCheckIds(buildCluster({ balancer: 'external' }))).toContain('endpoint/answers')
    expect(
      listCheckIds(buildCluster({ balancer: 'external' })).filter((id) =>
        id.startsWith('balancer/'),
      ),
    ).toEqual([])
    expect(listCheckIds(buildCluster({ balancer: 'node-local' }))).toContain('balancer/backends')
    expect(listCheckIds(buildCluster({})).filter((id) => id.startsWith('endpoint/'))).toEqual([
      'endpoint/answers',
      'endpoint/from-pods',
    ])
    expect(listCheckIds(buildCluster({ balancer: 'node-local' }))).toContain('endpoint/from-nodes')
    expect(
      listCheckIds(buildCluster({ balancer: 'external' })).filter((id) =>
        id.startsWith('endpoint/'),
      ),
    ).toHaveLength(4)
  })

  it('send pods to the balancer, including the one on their node', () => {
    const getVerdict = (cluster: Cluster, apiAddresses: string[]) =>
      getCheck('endpoint/from-pods').evaluate(cluster, healthyObserved(cluster), {
        ...healthyLive(cluster),
        apiAddresses,
      }).verdict

    const serverAddresses = ['10.99.0.21', '10.99.0.22', '10.99.0.23']
    expect([getVerdict(demo, ['10.99.0.10']), getVerdict(demo, serverAddresses)]).toEqual([
      'True',
      'False',
    ])

    const local = buildCluster({ balancer: 'node-local' })
    expect([
      getVerdict(local, ['192.0.2.1']),
      getVerdict(local, ['10.99.0.10']),
      getVerdict(local, serverAddresses),
    ]).toEqual(['True', 'False', 'False'])

    const singleControlPlane = {
      ...local,
      machines: local.machines.filter(({ name }) => !/cp-[23]/.test(name)),
    }
    expect([
      getVerdict(singleControlPlane, ['10.99.0.21']),
      getVerdict(singleControlPlane, ['192.0.2.1']),
    ]).toEqual(['True', 'False'])
  })

  it('check the API servers where they run', () => {
    expect(listCheckIds(guest).filter((id) => /^(control-plane|virtual-ip)/.test(id))).toEqual([])
    expect(listCheckIds(guest)).toEqual(
      expect.arrayContaining([
        'hosted/replicas',
        'hosted/reached',
        'balancer/backends',
        'certificates/names',
      ]),
    )
    expect(listCheckIds(guest)).not.toContain('hosted/address')
    expect(listCheckIds(balancedGuest)).toContain('hosted/address')
    expect(listCheckIds(demo).filter((id) => id.startsWith('hosted/'))).toEqual([])
  })

  it('are healthy with a hosted control plane whose host cluster has nodes without an API server', () => {
    for (const cluster of [guest, balancedGuest]) {
      const observed = healthyObserved(cluster)
      observed.etcd = observed.etcd.map((member) => ({
        ...member,
        leaderId: member.memberId ?? '',
      }))
      observed.balancers = ['g-1', 'g-2'].map((name) => ({
        machine: name,
        running: true,
        configSum: 'f'.repeat(64),
        backends: apiEndpoints(cluster).map((apiEndpoint) => {
          const hasApiServer = observed.apiServers.some(
            (server) => server.machine === apiEndpoint.name,
          )
          return {
            backend: 'apiservers',
            server: apiEndpoint.name,
            status: hasApiServer ? 'UP' : 'DOWN',
            checkStatus: hasApiServer ? 'L7OK' : 'L4TOUT',
          }
        }),
      }))

      const live = healthyLive(cluster)
      live.certificates = observed.apiServers.map(({ machine }) => {
        const apiEndpoint = apiEndpoints(cluster).find((endpoint) => endpoint.name === machine)
        return {
          machine,
          notAfterMs: Date.parse('2027-11-01T00:00:00Z'),
          expiresWithCA: false,
          names: [cluster.endpoint.address, apiEndpoint?.address ?? ''],
        }
      })

      const results = listChecks(cluster).map((check) => check.evaluate(cluster, observed, live))
      expect(results.filter((result) => result.verdict !== 'True')).toEqual([])

      // With one more endpoint down, an API server is missing.
      for (const balancer of observed.balancers) {
        Object.assign(balancer.backends.at(-1) ?? {}, { status: 'DOWN' })
      }
      expect(getCheck('balancer/backends').evaluate(cluster, observed, live).verdict).toBe('False')
    }
  })

  it('check an address pool only if there is one', () => {
    expect(listCheckIds(buildCluster({})).filter((id) => id.startsWith('load-balancer/'))).toEqual(
      [],
    )
  })

  it('skip checks for which nginx provides no data', () => {
    expect(listCheckIds(buildCluster({ balancer: 'nginx-keepalived' }))).toContain(
      'balancer/running',
    )
    expect(listCheckIds(buildCluster({ balancer: 'nginx-keepalived' }))).not.toContain(
      'balancer/backends',
    )
  })

  it('are healthy with a single machine', () => {
    const machine = {
      name: 'cp-1',
      address: '10.99.0.21',
      roles: ['control-plane', 'etcd', 'worker'] as const,
    }

    const single = buildCluster({
      balancer: 'external',
      dns: { replicas: 1 },
      endpoint: { address: '10.99.0.21', port: 6443 },
      machines: [{ ...machine, roles: [...machine.roles] }],
    })

    const observed = healthyObserved(single)
    observed.etcd = observed.etcd.map((member) => ({ ...member, leaderId: 'aaa1' }))

    const results = listChecks(single).map((check) =>
      check.evaluate(single, observed, healthyLive(single)),
    )
    expect(results.filter((result) => result.verdict !== 'True')).toEqual([])
    expect(listCheckIds(single)).not.toContain('workload/pods')
    expect(listCheckIds(single)).not.toContain('nodes/zones')
  })

  it("are healthy with the user's own etcd", () => {
    const endpoints = ['https://10.99.0.41:2379', 'https://10.99.0.42:2379']
    const external = buildCluster({
      etcd: { external: { endpoints, caFile: '', certFile: '', keyFile: '' } },
    })
    const observed = healthyObserved()

    observed.etcd = endpoints.map((text, index) => ({
      ...(observed.etcd[index] ?? { machine: '', endpoint: '', reachable: false }),
      machine: new URL(text).host,
    }))

    expect(getCheck('etcd/members').evaluate(external, observed).verdict).toBe('True')
    expect(getCheck('etcd/one-leader').evaluate(external, observed).verdict).toBe('True')
  })
})

describe('a balancer that does not hairpin', () => {
  it('is distinguished from one that is down', () => {
    const external: Cluster = { ...demo, balancer: 'external' }
    const live = healthyLive(external)
    const route = live.entries?.[0]
    if (!route) throw new Error('missing')

    Object.assign(route, { failed: 3, servers: ['cp-2', 'cp-3'], error: 'Connection timed out' })
    const result = getCheck('endpoint/from-nodes').evaluate(
      external,
      healthyObserved(external),
      live,
    )

    expect(result).toMatchObject({ verdict: 'False', machine: 'cp-1', problem: { code: 'Q5405' } })
    expect(result.evidence).toMatch(/3 of 8 connections failed.*hairpin/)
  })
})
