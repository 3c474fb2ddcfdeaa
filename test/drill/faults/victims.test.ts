import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { createSeededRandom } from '../../../src/drill/faults/random.js'
import { faultTable } from '../../../src/drill/faults/table.js'
import { findVictims, listSortedZones } from '../../../src/drill/faults/victims.js'
import type { Roles } from '../../../src/drill/probes/roles.js'
import { etcdMachines, quorumSize } from '../../../src/model/cluster.js'
import { example, examples } from './support/examples.js'

const stacked = example('stacked')

const roles: Roles = {
  etcdLeader: 'cp-2',
  virtualIpHolder: 'lb-2',
  controllerManager: 'cp-3',
  scheduler: 'cp-1',
  apiServer: 'cp-3',
  apiServers: ['cp-1', 'cp-2', 'cp-3'],
  dns: ['w-1', 'w-1', 'w-2'],
}

const findVictimNames = (
  role: Parameters<typeof findVictims>[0],
  currentRoles: Roles = roles,
  seed = 1,
  zone?: string,
): string[] =>
  findVictims(role, stacked, currentRoles, createSeededRandom(seed), zone).machines.map(
    (machine) => machine.name,
  )

describe('victims', () => {
  it('are the machines that have the role now', () => {
    expect(findVictimNames('etcd leader')).toEqual(['cp-2'])
    expect(findVictimNames('virtual IP holder')).toEqual(['lb-2'])
    expect(findVictimNames('controller-manager leader')).toEqual(['cp-3'])
    expect(findVictimNames('scheduler leader')).toEqual(['cp-1'])
    expect(findVictimNames('API server behind the endpoint')).toEqual(['cp-3'])
    expect(findVictimNames('every machine with CoreDNS')).toEqual(['w-1', 'w-2'])
    expect(findVictimNames('nothing')).toEqual([])
  })

  it('are empty if the role is unknown or unused', () => {
    for (const role of [
      'etcd leader',
      'etcd follower',
      'virtual IP holder',
      'controller-manager leader',
      'one machine with CoreDNS',
    ] as const) {
      expect(findVictimNames(role, { apiServers: [], dns: [] })).toEqual([])
    }

    expect(
      findVictimNames('etcd leader', { apiServers: [], dns: [], etcdLeader: 'not-a-machine' }),
    ).toEqual([])
  })

  it('never confuse leader and follower, or the used API server and another one', () => {
    fc.assert(
      fc.property(fc.integer(), (seed) => {
        expect(['cp-1', 'cp-3']).toContain(findVictimNames('etcd follower', roles, seed)[0])
        expect(['cp-1', 'cp-2']).toContain(findVictimNames('another API server', roles, seed)[0])

        const [leader, follower, ...others] = findVictimNames(
          'etcd leader and a follower',
          roles,
          seed,
        )
        expect(leader).toBe('cp-2')
        expect(follower).not.toBe('cp-2')
        expect(others).toEqual([])
      }),
    )
  })

  it('of a lost quorum are exactly one too many', () => {
    for (const cluster of examples.values()) {
      const members = etcdMachines(cluster)
      if (members.length === 0) continue

      const currentRoles = { apiServers: [], dns: [], etcdLeader: members[0]?.name ?? '' }
      const { machines } = findVictims(
        'as many etcd members as quorum cannot spare',
        cluster,
        currentRoles,
        createSeededRandom(1),
      )

      expect(members.length - machines.length).toBe(quorumSize(members.length) - 1)
      expect(machines[0]?.name).toBe(currentRoles.etcdLeader)
    }
  })

  it('of a zone are all of its machines and no others', () => {
    for (const zone of listSortedZones(stacked)) {
      const { role, machines } = findVictims('zone', stacked, roles, createSeededRandom(1), zone)
      expect(role).toBe(`zone ${zone}`)
      expect(machines).toEqual(stacked.machines.filter((machine) => machine.zone === zone))
    }

    expect(findVictimNames('zone')).toEqual([])
  })

  it('of an address conflict are not balancers, and preferably have no API server', () =>
    fc.assert(
      fc.property(fc.integer(), (seed) => {
        expect(['w-1', 'w-2']).toContain(
          findVictimNames('machine without the role balancer', roles, seed)[0],
        )
      }),
    ))

  it('are machines of the cluster, each once, for every cluster and fault', () => {
    for (const cluster of examples.values()) {
      for (const spec of faultTable.filter((fault) => fault.requires.isMet(cluster))) {
        const firstMachine = cluster.machines[0]?.name ?? ''
        const currentRoles: Roles = {
          etcdLeader: firstMachine,
          virtualIpHolder: firstMachine,
          controllerManager: firstMachine,
          scheduler: firstMachine,
          apiServers: cluster.machines.map((machine) => machine.name),
          dns: cluster.machines.map((machine) => machine.name),
        }

        const location =
          spec.victim === 'zone' ? listSortedZones(cluster)[0] : cluster.machines[0].name
        const { machines } = findVictims(
          spec.victim,
          cluster,
          currentRoles,
          createSeededRandom(3),
          location,
        )
        expect(new Set(machines).size).toBe(machines.length)
        expect(machines.every((machine) => cluster.machines.includes(machine))).toBe(true)

        if (spec.victim !== 'nothing' && spec.category !== 'control') {
          expect(machines.length, spec.id).toBeGreaterThan(0)
        }
      }
    }
  })
})
