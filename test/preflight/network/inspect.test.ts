import { describe, expect, it } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { loadCluster } from '../../../src/config/load.js'
import { withoutMachines } from '../../../src/model/cluster.js'
import { inspectNetwork } from '../../../src/preflight/network/inspect.js'
import { fakeFleet } from '../../support/fake-machine.js'
import { createFakeNetwork } from './support/fake-network.js'
import { pasteFields } from './support/paste.js'

const renderFile = (workers = 2) =>
  renderInitialClusterFile({ name: 'a', controlPlanes: 3, workers, balancers: 2, zones: 3 })

const load = (text) => {
  const { cluster, problems } = loadCluster(text, 'a.yaml')
  expect(problems.filter(({ severity }) => severity === 'error')).toEqual([])
  return cluster
}

const plain = load(renderFile())
const withNetwork = (fields) => ({ ...plain, network: { ...plain.network, ...fields } })
const vxlan = withNetwork({ encapsulation: 'vxlan' })
const pooled = { ...plain, loadBalancer: { addressPool: ['10.99.0.200-10.99.0.210'] } }

const filtered = { delivers: ({ isForeign }) => !isForeign }
const withoutUdp = { delivers: ({ kind }) => kind !== 'udp' }
const routed = { getRoute: () => 'indirect eth0', getMtu: () => 1450 }

/** `added` are the new hosts, by default all. `holder` has every address that is looked up. */
const inspect = async (cluster, behaviour = {}, { added, holder = '', ...situation } = {}) => {
  const names = cluster.machines.map(({ name }) => name)
  const newHosts = new Set(added ?? names)
  const members = new Set(names.filter((name) => !newHosts.has(name)))
  const { respond, packets } = createFakeNetwork(behaviour)
  const fleet = fakeFleet(cluster.machines, (script, ...rest) =>
    script.includes('address-holder.sh') ? { stdout: holder } : respond(script, ...rest),
  )

  const { problems, refusedHosts } = await inspectNetwork(
    { cluster, running: [], newHosts, members, ...situation },
    fleet,
    new Map(),
    new AbortController().signal,
  )

  const addresses = new Set(packets.flatMap(({ source, destination }) => [source, destination]))
  for (const { address } of cluster.machines) addresses.delete(address)

  const codes = problems.map(({ code, severity }) => `${code} ${severity}`)
  return { codes, data: problems.at(-1)?.data, refusedHosts, packets, borrowed: [...addresses] }
}

const join = (cluster, behaviour, added = ['w-2']) =>
  inspect(cluster, behaviour, { added, running: [withoutMachines(cluster, added)] })

describe.concurrent('a new cluster', { timeout: 60_000 }, () => {
  it('needs a number of packets that is linear in the hosts', async () => {
    const [small, large] = await Promise.all([7, 97].map((n) => inspect(load(renderFile(n)))))

    expect(large.codes).toEqual([])
    expect(large.packets.length).toBeLessThanOrEqual(10 * small.packets.length)
  })

  it.each([filtered, routed])('gets lines that work and keep its settings', async (network) => {
    const text = renderFile()
      .replace('10.244.0.0/16', '10.32.0.0/16\n    encapsulation: none\n    mtu: 1500')
      .replace('port: 6443', 'port: 443\n    name: api.example.com\n    also: [10.99.0.9]')
    const { codes, data } = await inspect(load(text), network)
    expect(codes).toEqual(['Q4233 error'])

    const pasted = load(pasteFields(text, data.yaml))
    expect(pasted.network.podSubnet).toBe('10.32.0.0/16')
    expect(pasted.endpoint).toEqual({ address: '10.99.0.21', port: 6443, name: 'api.example.com' })
    expect((await inspect(pasted, network)).codes).toEqual([])
  })

  it('gets the exact MTU of the narrowest path', async () => {
    const delivers = ({ from, bytes }) => bytes <= (from === 'w-1' ? 1371 : 1420)
    expect((await inspect(plain, { delivers })).data.yaml).toBe('  network:\n    mtu: 1371\n')
  })

  it('is told to remove a pool that cannot work', async () => {
    const delivers = ({ destination }) => destination !== '10.99.0.205'
    expect((await inspect(pooled, { delivers })).data.note).toContain('Remove spec.loadBalancer')
  })

  it.each([
    ['UDP is blocked, with VXLAN', vxlan, withoutUdp, ['Q4234 error']],
    ['UDP is blocked, without VXLAN', plain, withoutUdp, []],
    ['the proposal needs UDP', plain, { ...routed, ...withoutUdp }, ['Q4234 error', 'Q4233 error']],
    ['no valid MTU fits', plain, { getMtu: () => 1100 }, ['Q4234 error']],
    ['its own plugin', withNetwork({ plugin: { kind: 'none' } }), { getMtu: () => 1400 }, []],
    ['nothing arrives', plain, { delivers: () => false }, ['Q4235 warning']],
    ['the sender drops the tests', plain, { letsOut: filtered.delivers }, ['Q4235 warning']],
  ])('%s', async (_, cluster, network, codes) => {
    expect((await inspect(cluster, network)).codes).toEqual(codes)
  })

  it('is not refused if the controls arrive only a few times', async () => {
    let count = 0
    const delivers = ({ isForeign }) => !isForeign && count++ % 11 === 0
    expect((await inspect(plain, { delivers })).codes).toEqual(['Q4235 warning'])
  })

  it('sends nothing if the routes use another interface', async () => {
    const result = await inspect(plain, { getRoute: () => 'direct public0' })
    expect(result).toMatchObject({ codes: ['Q4235 warning'], packets: [] })
  })

  it('uses no address that somebody may have', async () => {
    expect((await inspect(pooled, {}, { holder: 'mac' })).borrowed).not.toContain('10.99.0.205')
    expect((await inspect(pooled, {}, { hasForeignHosts: true })).packets).toEqual([])

    const interrupted = await inspect(pooled, {}, { added: ['lb-2', 'w-2'] })
    expect(interrupted.borrowed).toEqual(['10.244.32.254'])
  })
})

describe.concurrent('a running cluster', { timeout: 60_000 }, () => {
  it('lends none of its addresses', async () => {
    expect((await join(pooled, {}, ['lb-2', 'w-2'])).borrowed).toEqual(['10.244.32.254'])

    const reinstalled = await inspect(pooled, {}, { added: ['lb-2', 'w-2'], running: [pooled] })
    expect(reinstalled.borrowed).toEqual([])
  })

  it('refuses a host whose pods would be cut off, and proposes no other network', async () => {
    const { codes, data, refusedHosts } = await join(plain, filtered)

    expect([codes, refusedHosts]).toEqual([['Q4234 error'], ['w-2']])
    expect(JSON.stringify(data)).not.toMatch(/vxlan/i)
  })

  it('only warns of a limit that it already has', async () => {
    expect((await join(plain, { getMtu: () => 1450 })).codes).toEqual(['Q4234 warning'])
    expect((await join(vxlan, withoutUdp)).codes).toEqual(['Q4234 warning'])

    const getMtu = (host) => (host === 'w-2' ? 1400 : 1450)
    expect((await join(plain, { getMtu })).codes).toEqual(['Q4234 warning', 'Q4234 error'])
  })

  it('says that it cannot test a return to plain routes', async () => {
    const result = await inspect(plain, filtered, { added: [], running: [vxlan] })
    expect(result).toMatchObject({ codes: ['Q4235 warning'], borrowed: [] })
  })

  it('tests only edits that ask more of the network', async () => {
    const edit = (cluster, network) => inspect(cluster, network, { added: [], running: [plain] })

    expect((await edit(withNetwork({ mtu: 9000 }), {})).codes).toEqual(['Q4234 error'])
    expect((await edit(vxlan, withoutUdp)).codes).toEqual(['Q4234 error'])
    expect((await edit(pooled, filtered)).codes).toEqual(['Q4234 error'])
    expect(await edit(withNetwork({ mtu: 1480 }), routed)).toMatchObject({ codes: [], packets: [] })
  })
})
