import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { type InitOptions, renderInitialClusterFile } from '../../src/config/init.js'
import { loadCluster } from '../../src/config/load.js'
import { toYaml } from '../../src/config/to-yaml.js'
import {
  type BalancerKind,
  balancerKinds,
  type Cluster,
  hasVirtualIp,
  timingNames,
} from '../../src/model/cluster.js'

const options: fc.Arbitrary<InitOptions> = fc.record({
  name: fc.stringMatching(/^[a-z][a-z0-9-]{0,20}[a-z0-9]$/),
  controlPlanes: fc.constantFrom(1, 3, 5, 7),
  workers: fc.integer({ min: 0, max: 30 }),
  balancers: fc.integer({ min: 0, max: 13 }),
  zones: fc.integer({ min: 0, max: 5 }),
})

const hasEnoughVoters = (
  { balancers, controlPlanes }: InitOptions,
  balancer: BalancerKind,
): boolean => balancer !== 'haproxy-pacemaker' || (balancers || controlPlanes) >= 3

/** Problems that follow from the options themselves, and that loading the file must report. */
const getExpectedCodes = (
  { controlPlanes, workers, balancers, zones }: InitOptions,
  balancer: BalancerKind,
): Set<string> => {
  const usesVirtualIp = hasVirtualIp({ balancer })
  const voters = balancer === 'haproxy-pacemaker' ? balancers : 0
  const inOneZone = Math.ceil(voters / Math.min(zones, voters))
  const usedZones = Math.min(zones, Math.max(usesVirtualIp ? balancers : 0, controlPlanes, workers))

  return new Set([
    ...(controlPlanes === 1 ? ['Q1305'] : []),
    ...(usesVirtualIp && balancers === 1 ? ['Q1402'] : []),
    ...(voters > 0 && voters % 2 === 0 ? ['Q1672'] : []),
    ...(voters > 0 && zones > 1 && voters - inOneZone <= voters / 2 ? ['Q1673'] : []),
    ...(balancer === 'node-local' && controlPlanes > 1 ? ['Q1206'] : []),
    ...(usedZones === 1 && controlPlanes + workers + (usesVirtualIp ? balancers : 0) > 1
      ? ['Q1504']
      : []),
    ...(usedZones >= 2 && Math.min(zones, controlPlanes) === 2 ? ['Q1502'] : []),
  ])
}

describe('files that quorate writes', () => {
  it('have only the problems that follow from their options', () => {
    fc.assert(
      fc.property(options, fc.constantFrom(...balancerKinds), (initOptions, balancer) => {
        fc.pre(hasEnoughVoters(initOptions, balancer))
        const { cluster, problems } = loadCluster(
          renderInitialClusterFile(initOptions, balancer),
          'x.yaml',
        )
        expect(problems.filter((problem) => problem.severity === 'error')).toEqual([])
        expect(new Set(problems.map((problem) => problem.code))).toEqual(
          getExpectedCodes(initOptions, balancer),
        )

        const balancerCount = hasVirtualIp({ balancer }) ? initOptions.balancers : 0
        expect(cluster?.machines).toHaveLength(
          initOptions.controlPlanes + initOptions.workers + balancerCount,
        )
      }),
      { numRuns: 60 },
    )
  })

  it('are the same after loading', () => {
    const timing = fc.constantFrom(...timingNames)
    const optionalFields = fc.record(
      {
        loadBalancer: fc.constant({ addressPool: ['10.99.200.1-10.99.200.9', '10.99.201.0/28'] }),
        backup: fc.constantFrom(
          { folder: '/mnt/backups', everyHours: 12, keep: 3, recipients: ['age1abc'] },
          { folder: '/var/backups/quorate', everyHours: 6, keep: 8, recipients: [] },
          false,
        ),
        virtualRouterId: fc.integer({ min: 1, max: 255 }),
        dns: fc.record({ replicas: fc.integer({ min: 1, max: 9 }) }),
        extraArgs: fc.constant({ apiServer: { 'audit-log-maxage': '30' }, scheduler: { v: '4' } }),
      },
      { requiredKeys: [] },
    )

    fc.assert(
      fc.property(
        options,
        fc.constantFrom(...balancerKinds),
        timing,
        optionalFields,
        fc.boolean(),
        (initOptions, balancer, name, extra, hasSecondEndpoint) => {
          fc.pre(hasEnoughVoters(initOptions, balancer))
          const text = renderInitialClusterFile({ ...initOptions, timing: name }, balancer)
          const { cluster } = loadCluster(text, 'x.yaml')
          if (!cluster) throw new Error('does not load')

          const { virtualRouterId = cluster.virtualRouterId } = extra
          const also = [
            { address: '10.99.0.8', port: 8443, virtualRouterId: (virtualRouterId % 255) + 1 },
          ]
          const endpoint = { ...cluster.endpoint, ...(hasSecondEndpoint ? { also } : {}) }
          const changed = { ...cluster, ...extra, endpoint } as Cluster
          const reloaded = loadCluster(toYaml(changed), '/anywhere/else.yaml')

          expect(reloaded.cluster).toEqual(changed)
        },
      ),
      { numRuns: 60 },
    )
  })

  it.each([240, 244, 300, 1000])('support %i workers', (workers) => {
    const { cluster, problems } = loadCluster(
      renderInitialClusterFile({ name: 'x', controlPlanes: 3, workers, balancers: 2, zones: 3 }),
      'x.yaml',
    )

    expect(problems).toEqual([])
    expect(cluster?.machines).toHaveLength(workers + 5)
  })

  it('cause a warning if the number of members is even', () => {
    const { problems } = loadCluster(
      renderInitialClusterFile({ name: 'x', controlPlanes: 4, workers: 0, balancers: 0, zones: 4 }),
      'x.yaml',
    )

    expect(problems.map((problem) => problem.code)).toEqual(['Q1304'])
  })
})
