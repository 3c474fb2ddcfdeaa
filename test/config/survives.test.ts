import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { defaultCluster } from '../../src/config/init.js'
import { listLostFunctions, survivesLoss } from '../../src/config/survives.js'
import {
  type Cluster,
  etcdMachines,
  type MachineSpec,
  quorumSize,
  type Role,
} from '../../src/model/cluster.js'

const machine = (name: string, zone: string | undefined, ...roles: Role[]): MachineSpec => ({
  name,
  address: `10.99.0.${10 + Number(name.split('-')[1] ?? 0)}`,
  ...(zone ? { zone } : {}),
  roles,
})

const buildCluster = (...machines: MachineSpec[]): Cluster => ({ ...defaultCluster(), machines })

describe('survivesLoss', () => {
  it('is true for the built-in cluster, for machines and zones', () => {
    expect(survivesLoss(defaultCluster(), 'machine')).toEqual({
      unit: 'machine',
      survives: true,
      loses: [],
    })
    expect(survivesLoss(defaultCluster(), 'zone')).toEqual({
      unit: 'zone',
      survives: true,
      loses: [],
    })
  })

  it('reports a single balancer', () => {
    const singleBalancer = buildCluster(
      ...defaultCluster().machines.filter((machine) => machine.name !== 'lb-2'),
    )
    expect(survivesLoss(singleBalancer, 'machine').loses).toEqual([
      { name: 'lb-1', what: 'every balancer, so the API cannot be reached' },
    ])
    expect(survivesLoss(singleBalancer, 'zone').loses.map((loss) => loss.name)).toEqual(['a'])
  })

  it('reports the zone with the majority of members', () => {
    const twoZones = buildCluster(
      ...defaultCluster().machines.map((machine) =>
        machine.name === 'cp-3' ? { ...machine, zone: 'b' } : machine,
      ),
    )

    expect(survivesLoss(twoZones, 'machine').survives).toBe(true)
    expect(survivesLoss(twoZones, 'zone').loses).toEqual([
      { name: 'b', what: 'the majority of etcd: 1 of 3 members left, 2 needed' },
    ])
  })

  it('is false for zones that are not in the file', () => {
    const zoneless = buildCluster(...defaultCluster().machines.map(({ zone: _, ...spec }) => spec))
    expect(survivesLoss(zoneless, 'zone')).toEqual({ unit: 'zone', survives: false, loses: [] })
  })

  it("ignores the user's own members and balancers", () => {
    const externalCluster: Cluster = {
      ...buildCluster(machine('cp-1', 'a', 'control-plane'), machine('cp-2', 'b', 'control-plane')),
      balancer: 'external',
      etcd: { external: { endpoints: ['https://x:2379'], caFile: '', certFile: '', keyFile: '' } },
    }

    expect(survivesLoss(externalCluster, 'machine').survives).toBe(true)
  })

  it('reports a single worker', () => {
    const singleWorker = buildCluster(
      ...defaultCluster().machines.filter((machine) => machine.name !== 'w-2'),
    )
    expect(survivesLoss(singleWorker, 'machine').loses).toEqual([
      { name: 'w-1', what: 'every node that runs pods' },
    ])
  })

  it('never returns true without a majority of etcd', () => {
    const counts = fc.integer({ min: 1, max: 9 })
    fc.assert(
      fc.property(counts, fc.integer({ min: 0, max: 9 }), (members, lostCount) => {
        const fullCluster = buildCluster(
          ...Array.from({ length: members }, (_, i) =>
            machine(`m-${i}`, undefined, 'control-plane', 'etcd', 'balancer'),
          ),
        )

        const lost = etcdMachines(fullCluster).slice(0, lostCount)
        const remainingCount = members - lost.length
        expect(
          listLostFunctions(fullCluster, lost).some((description) =>
            description.startsWith('the majority'),
          ),
        ).toBe(remainingCount < quorumSize(members))
      }),
    )
  })
})
