import { readFileSync } from 'node:fs'
import { afterEach, beforeAll, expect, it } from 'vitest'
import { pasteFields } from '../../preflight/network/support/paste.js'
import { openBareHosts } from '../../support/hosts/bare-hosts.js'
import {
  plugPublicInterface,
  runInNetwork,
  setUpFilteredSubnet,
  setUpRoutedNetwork,
} from '../../support/hosts/cloud-networks.js'
import { machine } from '../../support/lab/clusters.js'
import { quorate } from '../../support/lab/quorate.js'

const name = 't-packets'
const machines = [
  machine('m-1', 21, ['control-plane', 'etcd', 'worker', 'balancer']),
  machine('m-2', 22, ['worker', 'balancer']),
  machine('m-3', 23, ['worker']),
]
const hosts = openBareHosts(name, machines)
const { lab, operator } = hosts
const pool = { loadBalancer: { addressPool: ['10.99.0.200-10.99.0.210'] } }

const onAllHosts = (script) => Promise.all(machines.map((host) => hosts.sh(host.name, script)))
const setForwarding = (value) => onAllHosts(`sysctl -qw net.ipv4.ip_forward=${value}`)

const renderTable = (table, hook, rules) =>
  `nft 'table ${table} { chain own { type filter hook ${hook} priority 0; ${rules}; }; }'`
const filterNetwork = (rules) => runInNetwork(lab, renderTable('bridge test', 'prerouting', rules))
const removeTable = (table) => runInNetwork(lab, `nft 'table ${table}; delete table ${table}'`)

/** Counts what hosts send to the public side, except queries to their name servers. */
const watchPublicSide = () =>
  runInNetwork(
    lab,
    renderTable(
      'bridge watch',
      'prerouting',
      'udp dport 53 accept; iifname "public*" ether type ip counter',
    ),
  )
const expectNothingPublic = () =>
  expect(runInNetwork(lab, 'nft list table bridge watch')).toContain('counter packets 0 ')

/** Returns all errors, and the warnings about the network. */
const preflight = async (file) => {
  const { out, err } = await hosts.run('preflight', file, '-o', 'json')
  expect(out, err).toContain('"problems"')

  return JSON.parse(out).problems.filter(
    ({ code, severity }) => severity === 'error' || /^Q42(1[4-7]|3[2-5])/.test(code),
  )
}

const paste = (file, lines) => operator.write(name, pasteFields(readFileSync(file, 'utf8'), lines))

beforeAll(async () => {
  await hosts.boot()

  runInNetwork(
    lab,
    'ip link add public up type bridge; ip address add 198.51.100.254/24 dev public',
  )
  for (const host of machines) await plugPublicInterface(lab, host)
  watchPublicSide()
})

afterEach(() => void removeTable('bridge test'))

it.each([1, 0])('passes a flat network, and leaves no trace (forwarding %i)', async (value) => {
  await setForwarding(value)
  const before = await hosts.readStates()

  expect(await preflight(hosts.file(pool))).toEqual([])
  expect(await hosts.readStates()).toEqual(before)
  expect((await onAllHosts('ip neighbour')).join('')).not.toMatch(/\.0\.(10|205) .*lladdr|10\.244/)
  expectNothingPublic()
})

it('ignores a host firewall, which apply opens', async () => {
  await onAllHosts(renderTable('ip own', 'input', 'tcp dport 10250 reject; udp dport 4789 reject'))
  const problems = await preflight(hosts.file({ network: { encapsulation: 'vxlan' } }))
  await onAllHosts('nft delete table ip own')

  expect(problems).toEqual([])
})

it('measures the largest packet without ICMP', async () => {
  filterNetwork(
    'ip protocol icmp drop; ip saddr 10.99.0.23 tcp sport != 22 ip length > 1412 drop; udp length > 1392 drop',
  )

  expect(await preflight(hosts.file({}))).toMatchObject([
    { code: 'Q4216', diagnosis: { hint: expect.stringContaining('1412') } },
    { code: 'Q4233', data: { yaml: '  network:\n    mtu: 1412\n' } },
  ])
})

it('only warns if the control packets are lost, too', async () => {
  filterNetwork('ip saddr { 10.99.0.23, 10.244.23.0/24 } th dport { 4789, 10250 } drop')

  expect(await preflight(hosts.file({}))).toMatchObject([{ code: 'Q4235', severity: 'warning' }])
})

it('leaves nothing behind if it is killed', async () => {
  filterNetwork('udp dport 4789 drop; tcp dport 10250 drop')
  const before = await hosts.readStates()
  const { state, cwd } = operator
  const command = quorate(['preflight', hosts.file({})], { state, cwd, prefix: hosts.prefix })

  await hosts.sh('m-2', 'until ss -H0p | grep -q perl; do sleep 0.05; done')
  process.kill(command.pid, 'SIGKILL')
  expect((await command.ended).exit).toBe(137)

  // Shorter than the scripts' own limit of 60 s.
  const listScripts = async () => (await onAllHosts('pgrep -lx perl || true')).join('')
  await expect.poll(listScripts, { timeout: 30_000, interval: 200 }).toBe('')
  expect(await hosts.readStates()).toEqual(before)
})

it.each([1, 0])(
  'prints lines for a subnet that filters addresses (forwarding %i)',
  async (value) => {
    await setForwarding(value)
    await setUpFilteredSubnet(lab, machines)

    const problems = await preflight(hosts.file(pool))
    expect(problems).toMatchObject([{ code: 'Q4233' }])
    expect(problems[0].data.reason).toMatch(/pod's address.*virtual IP.*pool/)
    expect(await preflight(paste(hosts.file({}), problems[0].data.yaml))).toEqual([])
    expectNothingPublic()
  },
)

it('refuses a routed network before any change, and applies the printed lines', async () => {
  removeTable('bridge cloud')
  runInNetwork(lab, 'ip link delete public')
  await onAllHosts('ip link delete public0; ip route add default via 10.99.0.254')
  await setUpRoutedNetwork(lab, machines)

  const before = await hosts.readStates()
  const file = hosts.file({
    machines: machines.slice(0, 2),
    network: { podSubnet: '10.32.0.0/16' },
  })
  const { exit, err } = await hosts.run('apply', file)

  expect(exit).not.toBe(0)
  expect(err.match(/error Q\d+/g), err).toEqual(['error Q4233', 'error Q4222'])
  expect(await hosts.readStates()).toEqual(before)
  expectNothingPublic()

  const [lines] = /(?<=Q4233.*\n\n).*?\n(?=\n)/s.exec(err)
  expect(lines).toContain('mtu: 1450')
  expect((await hosts.ok('apply', paste(file, lines))).err).not.toMatch(/Q423[2-5]/)
})

it('adds a machine only if its tunnels reach the running nodes', async () => {
  const args = ['machine', 'add', 'm-3=10.99.0.23', '--roles', 'worker', '--file', `${name}.yaml`]

  filterNetwork('ip saddr 10.99.0.23 udp dport 4789 drop')
  expect((await hosts.run(...args)).err).toMatch(/error Q4234.*4789 do not get from m-3 to m-1/)

  removeTable('bridge test')
  expect((await hosts.ok(...args)).err).not.toMatch(/Q423[2-5]/)
})

it('refuses to raise the MTU of the running cluster above that of the interfaces', async () => {
  const text = readFileSync(`${operator.cwd}/${name}.yaml`, 'utf8')
  const file = operator.write('larger', text.replace('mtu: 1450', 'mtu: 1500'))

  expect((await hosts.run('apply', file)).err).toMatch(/error Q4234.*MTU of 1450/)
})
