import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import type { Check } from '../../src/check/check.js'
import { checks, listChecks } from '../../src/check/registry.js'
import type { Cluster } from '../../src/model/cluster.js'
import { codes, getProblemTexts as inWords } from '../../src/model/codes.js'
import { emptyObserved } from '../../src/observe/cluster-facts.js'
import { apiEndpoints } from '../../src/render/endpoint.js'
import {
  healthyObserved as anyObserved,
  balancedGuest,
  backedUp as demo,
  guest,
  healthyLive,
  moving,
  named,
  voting,
} from './support/healthy.js'
import { spoilt } from './support/spoilt.js'

const healthyObserved = (cluster: Cluster = demo) => anyObserved(cluster)
const inCloud: Cluster = { ...demo, cloudProvider: 'external' }

/** Checks about a hosted control plane need a hosted cluster. */
const shapeOf = (id: string): Cluster => {
  if (id === 'virtual-ip/other-addresses') return moving
  if (/^virtual-ip\/(quorum|members|unrestricted|encrypted)$/.test(id)) return voting
  if (id === 'nodes/cloud') return inCloud
  if (id === 'endpoint/name') return named

  return id === 'hosted/address' ? balancedGuest : id.startsWith('hosted/') ? guest : demo
}

const checkOf = (id: string): Check => {
  const found = checks.find((check) => check.id === id)
  if (!found) throw new Error(`no claim ${id}`)
  return found
}

describe('a healthy cluster', () => {
  it.each(checks.map((check) => [check.id, check] as const))('holds %s', (_, check) => {
    const shape = shapeOf(check.id)
    const result = check.evaluate(shape, healthyObserved(shape), healthyLive(shape))
    expect(result).toMatchObject({ id: check.id, claim: check.description, verdict: 'True' })
    expect(result.evidence).not.toBe('')
    expect(result.problem).toBeUndefined()
  })

  it('is covered by every check', () => {
    const shapes = [
      demo,
      { ...demo, addons: {} },
      inCloud,
      moving,
      named,
      voting,
      { ...demo, balancer: 'external' as const },
      balancedGuest,
    ]

    expect(
      checks.filter((check) => shapes.some((shape) => listChecks(shape).includes(check))),
    ).toEqual(checks)
    expect(new Set(checks.map((check) => check.id)).size).toBe(checks.length)
  })
})

describe('a cluster with a failure', () => {
  it.each(spoilt.map((one) => [`${one.claim} is ${one.verdict} when ${one.when}`, one] as const))(
    '%s',
    (_, { claim, verdict, machine, code, evidence, spoil }) => {
      const shape = shapeOf(claim)
      const [observed, live] = [healthyObserved(shape), healthyLive(shape)]
      spoil(observed, live)

      const result = checkOf(claim).evaluate(shape, observed, live)
      expect(result.verdict).toBe(verdict)
      expect(result.problem?.code).toBe(code)

      if (machine) expect(result.machine).toBe(machine)
      if (evidence) expect(result.evidence).toMatch(evidence)

      const words = inWords(result.problem ?? { code: '', severity: 'error', data: {} })
      expect(words.exit).toBe(4)
      // Placeholders without a value would appear in the terminal.
      expect(`${words.message} ${words.remedy}`).not.toMatch(/\{\w+\}/)
    },
  )

  it('has a test case with False and one with Unknown for every check', () => {
    for (const verdict of ['False', 'Unknown'] as const) {
      const covered = new Set(
        spoilt.filter((one) => one.verdict === verdict).map((one) => one.claim),
      )
      expect(checks.map((check) => check.id).filter((id) => !covered.has(id))).toEqual([])
    }
  })

  it('uses every code of this area, and no others', () => {
    const used = new Set(spoilt.map((one) => one.code))
    expect(
      Object.keys(codes)
        .filter((code) => code.startsWith('Q5'))
        .filter((code) => !used.has(code)),
    ).toEqual([])
  })

  it('warns about a certificate that expires soon, and fails for an expired one', () => {
    const live = healthyLive(demo)

    const severity = (notAfter: string) => {
      for (const certificate of live.certificates ?? []) {
        certificate.notAfterMs = Date.parse(notAfter)
      }
      return checkOf('certificates/valid').evaluate(demo, healthyObserved(), live).problem?.severity
    }

    expect(severity('2026-12-01T00:00:00Z')).toBe('warning')
    expect(severity('2026-11-20T00:00:00Z')).toBe('error')
  })

  it('asks for no renewal of certificates that end with their CA, and lets the change begin that replaces it', () => {
    const live = healthyLive(demo)

    const verdicts = (notAfter: string) => {
      for (const certificate of live.certificates ?? []) {
        Object.assign(certificate, { notAfterMs: Date.parse(notAfter), expiresWithCA: true })
      }
      for (const file of live.certificateFiles ?? []) file.notAfterMs = Date.parse(notAfter)

      const names = ['valid', 'files', 'authorities']
      return names.map(
        (name) => checkOf(`certificates/${name}`).evaluate(demo, healthyObserved(), live).verdict,
      )
    }

    expect(verdicts('2026-12-01T00:00:00Z')).toEqual(['True', 'True', 'False'])
    expect(verdicts('2026-11-20T00:00:00Z')).toEqual(['False', 'False', 'False'])
  })

  it('does not hold the members in the file responsible for the learner of a machine that leaves', () => {
    const observed = healthyObserved()
    const learner = {
      id: 'f',
      name: '',
      peerUrls: ['https://10.99.0.99:2380'],
      clientUrls: [],
      isLearner: true,
    }

    for (const one of observed.etcd) one.members?.push(learner)
    const verdictOf = (id: string) =>
      checkOf(id).evaluate(demo, observed, healthyLive(demo)).verdict

    expect([verdictOf('etcd/voting'), verdictOf('etcd/members')]).toEqual(['True', 'True'])
  })

  it('corrects the age of a lease with the clock of its holder', () => {
    const observed = healthyObserved()
    const holder = observed.machines.find((machine) => machine.machine === 'cp-1')
    const lease = observed.leases.find((candidate) => candidate.name === 'kube-scheduler')
    if (!holder || !lease) throw new Error('missing')

    // Its clock is 20 s behind, so a lease that was just renewed appears to be 20 s old.
    holder.clockSkewMs = -20_000
    lease.renewAgeMs = 20_300
    expect(checkOf('leases/scheduler').evaluate(demo, observed, healthyLive(demo)).verdict).toBe(
      'True',
    )
  })

  it('finds the holder of a lease on a host with another name than its machine', () => {
    const observed = healthyObserved()
    const holder = observed.machines.find((machine) => machine.machine === 'cp-1')
    const lease = observed.leases.find((candidate) => candidate.name === 'kube-scheduler')
    const evaluate = () => checkOf('leases/scheduler').evaluate(demo, observed, healthyLive(demo))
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
        check.evaluate(shapeOf(check.id), emptyObserved('demo'), {}).verdict,
      ]).not.toEqual([check.id, 'True'])
    }
  })

  it('is Unknown if one of its parts could not be observed', () => {
    for (const check of checks) {
      for (const part of check.needs) {
        const shape = shapeOf(check.id)
        const observed = { ...healthyObserved(shape), unseen: { [part]: 'no API server answers' } }
        const result = check.evaluate(shape, observed, healthyLive(shape))
        expect(result).toMatchObject({
          verdict: 'Unknown',
          evidence: 'no API server answers',
          problem: { code: 'Q5001' },
        })
      }
    }
  })

  /**
   * All paths of objects and records. Content of nested lists of plain texts is a fact of its own
   * and is not removed.
   */
  const removable = (value: unknown, path: (string | number)[] = []): (string | number)[][] => {
    if (Array.isArray(value)) {
      return value.flatMap((one, index) =>
        typeof one === 'object' && one !== null ? removable(one, [...path, index]) : [],
      )
    }

    if (typeof value !== 'object' || value === null) return []

    return Object.entries(value).flatMap(([key, inner]) => [
      [...path, key],
      ...removable(inner, [...path, key]),
    ])
  }

  /** Fields whose absence means that something was observed. */
  const saysUnseen = (path: (string | number)[]): boolean =>
    path.includes('unseen') || (path.includes('balancers') && path.at(-1) === 'reachable')

  /**
   * Removes a fact. Returns a function that puts it back, because creating a world for each removal
   * would take most of the time.
   */
  const remove = (root: unknown, path: (string | number)[]): (() => void) => {
    let at = root as Record<string | number, unknown> | undefined
    for (const key of path.slice(0, -1)) {
      at = at?.[key] as Record<string | number, unknown> | undefined
    }

    const last = path.at(-1) ?? ''
    const parent = at
    if (typeof parent !== 'object' || parent === null || !(last in parent)) return () => {}

    const value = parent[last]
    delete parent[last]
    return () => {
      parent[last] = value
    }
  }

  it.each(spoilt.map((one) => [`${one.claim}: ${one.when}`, one] as const))(
    'missing facts never make it True: %s',
    (_, { claim, spoil }) => {
      const shape = shapeOf(claim)
      const world = { observed: healthyObserved(shape), live: healthyLive(shape) }
      spoil(world.observed, world.live)

      const paths = removable(world).filter((path) => path.length > 1 && !saysUnseen(path))

      const isTrueWithout = (missing: (string | number)[][]): boolean => {
        const restore = missing.map((path) => remove(world, path)).reverse()
        const { verdict } = checkOf(claim).evaluate(shape, world.observed, world.live)
        for (const one of restore) one()
        return verdict === 'True'
      }

      fc.assert(
        fc.property(
          fc.uniqueArray(fc.nat({ max: paths.length - 1 }), { maxLength: 12 }),
          (chosen) => !isTrueWithout(chosen.map((index) => paths[index] ?? [])),
        ),
        { numRuns: 50 },
      )

      // Each path also on its own, because the random selection may miss it.
      expect(paths.filter((path) => isTrueWithout([path]))).toEqual([])
    },
  )
})

describe('other shapes of clusters', () => {
  const { loadBalancer: _, ...withoutPool } = demo
  const bare = (change: Partial<Cluster>): Cluster => ({ ...withoutPool, ...change })
  const ids = (cluster: Cluster) => listChecks(cluster).map((check) => check.id)

  it('do not check a virtual IP that does not exist', () => {
    expect(ids(bare({ balancer: 'external' }))).not.toContain('virtual-ip/one-holder')
    expect(ids(bare({ balancer: 'external' }))).toContain('endpoint/answers')
    expect(ids(bare({ balancer: 'external' })).filter((id) => id.startsWith('balancer/'))).toEqual(
      [],
    )
    expect(ids(bare({ balancer: 'node-local' }))).toContain('balancer/backends')
    expect(ids(bare({})).filter((id) => id.startsWith('endpoint/'))).toEqual([
      'endpoint/answers',
      'endpoint/from-pods',
    ])
    expect(ids(bare({ balancer: 'node-local' }))).toContain('endpoint/from-nodes')
    expect(
      ids(bare({ balancer: 'external' })).filter((id) => id.startsWith('endpoint/')),
    ).toHaveLength(4)
  })

  it('send pods to the balancer, including the one on their node', () => {
    const told = (cluster: Cluster, apiAddresses: string[]) =>
      checkOf('endpoint/from-pods').evaluate(cluster, healthyObserved(cluster), {
        ...healthyLive(cluster),
        apiAddresses,
      }).verdict

    const each = ['10.99.0.21', '10.99.0.22', '10.99.0.23']
    expect([told(demo, ['10.99.0.10']), told(demo, each)]).toEqual(['True', 'False'])

    const local = bare({ balancer: 'node-local' })
    expect([told(local, ['192.0.2.1']), told(local, ['10.99.0.10']), told(local, each)]).toEqual([
      'True',
      'False',
      'False',
    ])

    const alone = { ...local, machines: local.machines.filter(({ name }) => !/cp-[23]/.test(name)) }
    expect([told(alone, ['10.99.0.21']), told(alone, ['192.0.2.1'])]).toEqual(['True', 'False'])
  })

  it('check the API servers where they run', () => {
    expect(ids(guest).filter((id) => /^(control-plane|virtual-ip)/.test(id))).toEqual([])
    expect(ids(guest)).toEqual(
      expect.arrayContaining([
        'hosted/replicas',
        'hosted/reached',
        'balancer/backends',
        'certificates/names',
      ]),
    )
    expect(ids(guest)).not.toContain('hosted/address')
    expect(ids(balancedGuest)).toContain('hosted/address')
    expect(ids(demo).filter((id) => id.startsWith('hosted/'))).toEqual([])
  })

  it('are healthy with a hosted control plane whose host cluster has nodes without an API server', () => {
    for (const shape of [guest, balancedGuest]) {
      const observed = healthyObserved(shape)
      observed.etcd = observed.etcd.map((one) => ({ ...one, leaderId: one.memberId ?? '' }))
      observed.balancers = ['g-1', 'g-2'].map((name) => ({
        machine: name,
        running: true,
        configSum: 'f'.repeat(64),
        backends: apiEndpoints(shape).map((door) => {
          const open = observed.apiServers.some((server) => server.machine === door.name)
          return {
            backend: 'apiservers',
            server: door.name,
            status: open ? 'UP' : 'DOWN',
            checkStatus: open ? 'L7OK' : 'L4TOUT',
          }
        }),
      }))

      const live = healthyLive(shape)
      live.certificates = observed.apiServers.map(({ machine }) => {
        const door = apiEndpoints(shape).find((endpoint) => endpoint.name === machine)
        return {
          machine,
          notAfterMs: Date.parse('2027-11-01T00:00:00Z'),
          expiresWithCA: false,
          names: [shape.endpoint.address, door?.address ?? ''],
        }
      })

      const results = listChecks(shape).map((check) => check.evaluate(shape, observed, live))
      expect(results.filter((result) => result.verdict !== 'True')).toEqual([])

      // With one more endpoint down, an API server is missing.
      for (const balancer of observed.balancers) {
        Object.assign(balancer.backends.at(-1) ?? {}, { status: 'DOWN' })
      }
      expect(checkOf('balancer/backends').evaluate(shape, observed, live).verdict).toBe('False')
    }
  })

  it('check an address pool only if there is one', () => {
    expect(ids(bare({})).filter((id) => id.startsWith('load-balancer/'))).toEqual([])
  })

  it('skip checks that nginx cannot answer', () => {
    expect(ids(bare({ balancer: 'nginx-keepalived' }))).toContain('balancer/running')
    expect(ids(bare({ balancer: 'nginx-keepalived' }))).not.toContain('balancer/backends')
  })

  it('are healthy with a single machine', () => {
    const all = {
      name: 'cp-1',
      address: '10.99.0.21',
      roles: ['control-plane', 'etcd', 'worker'] as const,
    }

    const single = bare({
      balancer: 'external',
      dns: { replicas: 1 },
      endpoint: { address: '10.99.0.21', port: 6443 },
      machines: [{ ...all, roles: [...all.roles] }],
    })

    const observed = healthyObserved(single)
    observed.etcd = observed.etcd.map((one) => ({ ...one, leaderId: 'aaa1' }))

    const results = listChecks(single).map((check) =>
      check.evaluate(single, observed, healthyLive(single)),
    )
    expect(results.filter((result) => result.verdict !== 'True')).toEqual([])
    expect(ids(single)).not.toContain('workload/pods')
    expect(ids(single)).not.toContain('nodes/zones')
  })

  it("are healthy with the user's own etcd", () => {
    const endpoints = ['https://10.99.0.41:2379', 'https://10.99.0.42:2379']
    const external = bare({
      etcd: { external: { endpoints, caFile: '', certFile: '', keyFile: '' } },
    })
    const observed = healthyObserved()

    observed.etcd = endpoints.map((text, index) => ({
      ...(observed.etcd[index] ?? { machine: '', endpoint: '', reachable: false }),
      machine: new URL(text).host,
    }))

    expect(checkOf('etcd/members').evaluate(external, observed).verdict).toBe('True')
    expect(checkOf('etcd/one-leader').evaluate(external, observed).verdict).toBe('True')
  })
})

describe('a balancer that does not hairpin', () => {
  it('is distinguished from one that is down', () => {
    const external: Cluster = { ...demo, balancer: 'external' }
    const live = healthyLive(external)
    const first = live.entries?.[0]
    if (!first) throw new Error('missing')

    Object.assign(first, { failed: 3, servers: ['cp-2', 'cp-3'], error: 'Connection timed out' })
    const seen = checkOf('endpoint/from-nodes').evaluate(external, healthyObserved(external), live)
    expect(seen).toMatchObject({ verdict: 'False', machine: 'cp-1', problem: { code: 'Q5405' } })
    expect(seen.evidence).toMatch(/3 of 8 connections failed.*hairpin/)
  })
})
