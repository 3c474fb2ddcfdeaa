import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { type ObserveOptions, observeParts } from '../../src/observe/cluster-facts.js'
import type { Part } from '../../src/observe/parts.js'
import { World } from '../check/support/world.js'
import { demo } from '../demo.js'
import { neverMs } from '../never.js'

let world: World

beforeEach(async () => {
  world = await World.start(demo)
})

afterEach(() => world.stop())

const statusParts: readonly Part[] = [
  'machines',
  'etcd',
  'api-servers',
  'endpoint',
  'balancers',
  'leases',
  'nodes',
  'pods',
]

const look = async ({
  parts = statusParts,
  ...rest
}: Partial<ObserveOptions> & { parts?: readonly Part[] } = {}) => {
  const options = {
    cluster: demo,
    fleet: world.fleet,
    adminTls: world.admin,
    etcdTls: world.admin,
    deadlineMs: 60_000,
    ...rest,
  }

  return (await observeParts(options, parts)).observed
}

describe('a healthy cluster', () => {
  it('is observed completely', async () => {
    const startedMs = Date.now()
    const seen = await look()
    expect(seen.unseen).toBeUndefined()
    expect(seen.machines.map((machine) => machine.reachable)).toEqual(demo.machines.map(() => true))
    expect(seen.etcd.map((e) => [e.machine, e.memberId, e.leaderId, e.clusterId])).toEqual([
      ['cp-1', 'aaa1', 'aaa2', 'c1'],
      ['cp-2', 'aaa2', 'aaa2', 'c1'],
      ['cp-3', 'aaa3', 'aaa2', 'c1'],
    ])
    expect(seen.etcd[0]?.hash).toBeUndefined()
    expect(seen.apiServers.map((a) => [a.machine, a.ready, a.version])).toEqual(
      ['cp-1', 'cp-2', 'cp-3'].map((name) => [name, true, 'v1.36.3']),
    )
    expect(seen.balancers.map((b) => [b.machine, b.running, b.backends.length])).toEqual([
      ['lb-1', true, 6],
      ['lb-2', true, 6],
    ])
    expect(seen.virtualIpHolders).toEqual(['lb-1'])
    expect(seen.balancers.map((b) => b.vrrpState)).toEqual(['MASTER', 'BACKUP'])
    expect(seen.endpoint?.ready).toBe(true)
    expect(seen.nodes).toHaveLength(5)
    expect(seen.pods).toHaveLength(9)
    expect(seen.leases.map((l) => l.name)).toContain('kube-scheduler')
    expect(seen.leases[0]?.renewAgeMs).toBeLessThanOrEqual(
      (world.observed.leases[0]?.renewAgeMs ?? 0) + Date.now() - startedMs,
    )
  })

  it('gets one request for each fact', async () => {
    // On a busy computer, an answer can be late. Without timers, the next server is only queried
    // after a failure.
    vi.useFakeTimers({ toFake: ['setTimeout'] })
    try {
      await look()
    } finally {
      vi.useRealTimers()
    }

    const count = (text: string) => world.asked.filter((one) => one.endsWith(text)).length
    expect(count('/api/v1/nodes')).toBe(1)
    expect(count('/readyz')).toBe(4)
    expect(world.asked.filter((one) => one.startsWith('machine '))).toHaveLength(7)
    expect(world.asked.filter((one) => one.startsWith('balancer '))).toHaveLength(2)
  })

  it('is observed only in the requested parts', async () => {
    const seen = await look({ parts: ['nodes'] })
    expect(seen.nodes).toHaveLength(5)
    expect(
      new Set(world.asked.filter((one) => !one.startsWith('dial')).map((one) => one.split(' ')[1])),
    ).toEqual(new Set(['/api/v1/nodes']))
  })
})

describe('a failed part does not affect the others', () => {
  it('a control plane that is down', async () => {
    world.takeDown('10.99.0.21', 'cp-1')
    const seen = await look()
    expect(seen.unseen).toBeUndefined()
    expect(seen.machines.find((machine) => machine.machine === 'cp-1')).toMatchObject({
      reachable: false,
      error: 'no route to host',
    })
    expect(seen.etcd[0]).toEqual({
      machine: 'cp-1',
      endpoint: '10.99.0.21:2379',
      reachable: false,
      error: 'connection refused',
    })
    expect(seen.apiServers[0]).toMatchObject({ ready: false, failed: ['connection refused'] })
    expect(seen.nodes).toHaveLength(5)
    expect(seen.etcd[1]?.reachable).toBe(true)
  })

  it('a frozen control plane fails at its deadline, and the others are observed', async () => {
    world.silent.add('10.99.0.21')
    const seen = await look({ deadlineMs: 8000 })
    expect(seen.etcd[0]).toMatchObject({ reachable: false, error: 'no answer within 8000 ms' })
    expect(seen.apiServers.map((a) => a.ready)).toEqual([false, true, true])
    expect(seen.nodes).toHaveLength(5)
    expect(seen.pods).toHaveLength(9)
  })

  it('all API servers', async () => {
    world.darken()
    const seen = await look()
    expect(Object.keys(seen.unseen ?? {}).sort()).toEqual(['leases', 'nodes', 'pods'])
    expect(seen.machines.every((machine) => machine.reachable)).toBe(true)
    expect(seen.balancers.every((b) => b.running)).toBe(true)
    expect(seen.endpoint).toMatchObject({ ready: false, error: 'connection refused' })
  })

  it('a balancer and its address', async () => {
    world.down.add('lb-2')
    const seen = await look()
    expect(seen.balancers[1]).toMatchObject({
      machine: 'lb-2',
      reachable: false,
      running: false,
      error: 'no route to host',
    })
  })
})

it('detects an unknown machine with the virtual IP', async () => {
  const plain = world.fleet
  const fleet = {
    ...plain,
    machine: (name: string) => {
      const machine = plain.machine(name)
      if (name !== 'w-1') return machine

      const ip = JSON.stringify([
        { ifname: 'host0', addr_info: [{ family: 'inet', local: '10.99.0.10', prefixlen: 24 }] },
      ])
      return {
        ...machine,
        sh: async () => ({ exit: 0, stdout: `clock 1\nip ${ip}\nclock 1\n`, stderr: '', ms: 1 }),
      }
    },
  }

  expect((await look({ fleet })).virtualIpHolders).toEqual(['lb-1', 'w-1'])
})

it("throws the reason of the caller's signal at once", async () => {
  for (const machine of demo.machines) world.silent.add(machine.address)
  const stop = new AbortController()
  const seen = look({ signal: stop.signal, deadlineMs: neverMs })
  setTimeout(() => stop.abort(new Error('stopped by hand')), 50)

  await expect(seen).rejects.toThrow('stopped by hand')
})
