import { beforeAll, expect, it } from 'vitest'
import { clusters, machine } from '../../support/lab/clusters.js'

const name = 't-known-firewall'
const lab = clusters(name)

const machines = [
  machine('lb-1', 11, ['balancer']),
  machine('lb-2', 12, ['balancer']),
  machine('cp-1', 21, ['control-plane', 'etcd', 'balancer']),
]

const fileWith = (balancer: string, overrides = {}): string =>
  lab.file(name, { machines, balancer, ...overrides })

const file = fileWith('haproxy-keepalived')

const rules = `nft 'add table inet owner; add chain inet owner input { type filter hook input priority 0; };
  add rule inet owner input iif != lo udp dport 5405 drop'`

beforeAll(async () => {
  await lab.ok(['up', file])
  await Promise.all(machines.map((host) => lab.ssh(file, host.name, rules)))
})

/**
 * Changes to Pacemaker and back. Returns whether the Corosync port was closed on a balancer
 * while Pacemaker ran there.
 */
const closesEarly = async (overrides = {}): Promise<boolean> => {
  await lab.ok(['up', fileWith('haproxy-pacemaker', overrides)])
  const watch = `while systemctl is-active -q pacemaker; do nft list ruleset | grep -q 'dport 5405 accept' || echo closed; sleep 0.1; done`
  const [output] = await Promise.all([
    lab.ssh(file, 'lb-1', watch),
    lab.ok(['up', fileWith('haproxy-keepalived', overrides)]),
  ])

  return output.includes('closed')
}

it('a change from Pacemaker to keepalived closes the Corosync port before keepalived has the virtual IP', async () => {
  expect(await closesEarly()).toBe(true)
})

it('the port stays open if the cluster file names it', async () => {
  expect(
    await closesEarly({
      firewall: { ports: [{ port: 5405, protocol: 'udp', roles: ['balancer'] }] },
    }),
  ).toBe(false)
})
