import { describe, expect, it } from 'vitest'
import { listDiscoveredMachines } from '../../src/discover/machines.js'
import { buildObservedCluster } from '../../src/discover/observed-cluster.js'
import { discoverWithLogins, hosts, ip, vip } from './support/binary-cluster.js'
import { FakeLogins } from './support/fake-logins.js'

const listHostNames = ({ hosts }) => hosts.map(({ name }) => name)
const allNames = ['cp-1', 'cp-2', 'cp-3', 'etcd-1', 'lb-1', 'lb-2', 'w-1']

describe('machine discovery', () => {
  it('finds all machines from one worker, with its login, and tries no other address', async () => {
    const logins = new FakeLogins(hosts())
    const discovery = await discoverWithLogins(logins)

    expect(listHostNames(discovery)).toEqual(allNames)
    expect(discovery.endpoint).toEqual({ host: vip, port: 6443, address: vip })
    expect([...logins.tried].sort()).toEqual([11, 12, 21, 22, 23, 31, 41].map(ip))
    expect(listDiscoveredMachines(discovery)[0]).toEqual({
      name: 'lb-1',
      address: ip(11),
      roles: ['balancer'],
      ssh: { user: 'admin' },
    })
    expect(discovery.unexamined.map(({ what }) => what)).toEqual(['the API', 'the members of etcd'])
  })

  it('never keeps the virtual IP as the address of its holder', async () => {
    const createLogins = () =>
      new FakeLogins(hosts({ neighbours: {} }), [vip, ...[12, 21, 22, 23, 31, 41].map(ip)])

    for (const namedHost of [ip(31), vip]) {
      const [holder] = listDiscoveredMachines(await discoverWithLogins(createLogins(), [namedHost]))
      expect(holder).toMatchObject({ name: 'lb-1', address: ip(11), hostName: vip })
    }
  })

  it('says that it cannot find a multicast peer, and accepts it from the user', async () => {
    const createLogins = () => new FakeLogins(hosts({ unicast: false }))
    const withoutPeer = await discoverWithLogins(createLogins())

    expect(listHostNames(withoutPeer)).not.toContain('lb-2')
    expect(withoutPeer.unexamined).toContainEqual({
      what: 'other load balancers',
      reason: expect.stringContaining('multicast'),
    })

    const withPeer = await discoverWithLogins(createLogins(), [ip(31), ip(12)])
    expect(listHostNames(withPeer)).toEqual(allNames)
    expect(withPeer.unexamined.map(({ what }) => what)).not.toContain('other load balancers')
  })

  it('names a dead machine and one with an unknown host key, and continues', async () => {
    const partlyDownHosts = hosts().map((host) => ({ ...host, isDown: host.name === 'lb-2' }))
    const discovery = await discoverWithLogins(
      new FakeLogins(partlyDownHosts, [11, 12, 21, 23, 31, 41].map(ip)),
    )

    expect(listHostNames(discovery)).toEqual(['cp-1', 'cp-3', 'etcd-1', 'lb-1', 'w-1'])
    expect(discovery.unreached).toMatchObject([
      { address: ip(12), roles: ['balancer'] },
      { address: ip(22), reason: expect.stringContaining('not in known_hosts') },
    ])
  })

  it('keeps a dead load balancer from an earlier discovery', async () => {
    const knownMachines = listDiscoveredMachines(
      await discoverWithLogins(new FakeLogins(hosts({ unicast: false })), [ip(31), ip(12)]),
    )
    const partlyDownHosts = hosts({ unicast: false }).map((host) => ({
      ...host,
      isDown: host.name === 'lb-2',
    }))
    const { unreached } = await discoverWithLogins(
      new FakeLogins(partlyDownHosts),
      [],
      knownMachines,
    )

    expect(unreached).toMatchObject([{ name: 'lb-2', roles: ['balancer'] }])
  })

  it('reports that it cannot inspect the load balancers behind the endpoint', async () => {
    const discovery = await discoverWithLogins(
      new FakeLogins(hosts({ neighbours: {} }).filter(({ name }) => !name.startsWith('lb'))),
    )

    expect(discovery.unreached).toEqual([])
    expect(discovery.unexamined[0].what).toBe(`the load balancers at ${vip}`)
  })
})

it('an observed cluster has the timings and services that were found, and survives JSON', async () => {
  const cluster = buildObservedCluster(await discoverWithLogins(new FakeLogins(hosts())), 'shop', [
    ip(31),
  ])

  expect(cluster).toMatchObject({
    balancer: 'haproxy-keepalived',
    virtualRouterId: 7,
    endpoint: { address: vip, port: 6443 },
  })
  expect(cluster.observed.timing).toMatchObject({
    vrrpAdvertMs: 2000,
    backendCheck: { intervalMs: 3000, fall: 4, rise: 2 },
    connectMs: 4000,
    etcd: { electionMs: 2500, heartbeatMs: 100 },
    apiShutdownDelayMs: 65_000,
  })
  expect(cluster.observed.machines['lb-2'].proxy).toMatchObject({
    unit: 'haproxy.service',
    config: '/opt/lb/api.cfg',
    backend: { servers: { s21: 'cp-1', s22: 'cp-2', s23: 'cp-3' } },
  })
  expect(JSON.parse(JSON.stringify(cluster))).toEqual(cluster)
})
