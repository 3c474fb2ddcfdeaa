import { expect, it } from 'vitest'
import { defaultCluster } from '../../src/config/init.js'
import type { Cluster, MachineSpec } from '../../src/model/cluster.js'
import { listPackagedBinaries } from '../../src/operate/reconcile/install/packages.js'
import { parseHostFacts } from '../../src/preflight/facts.js'
import { testHostConnections } from '../../src/preflight/gather.js'
import { ports } from '../../src/preflight/rules/network.js'
import { services } from '../../src/preflight/rules/software.js'
import { firewallScript, renderExtraPortsVariable } from '../../src/render/firewall-ports.js'
import type { StepContext } from '../../src/steps/context.js'
import { withVipManagerGuard } from '../../src/steps/vip-manager-in-use.js'
import { fakeFleet } from '../support/fake-machine.js'

const balancer = (n: number): MachineSpec => ({
  name: `lb-${n}`,
  address: `10.99.0.${n}`,
  roles: ['balancer'],
})

const [lb, worker]: [MachineSpec, MachineSpec] = [
  balancer(1),
  { name: 'w-1', address: '10.99.0.9', roles: ['worker'] },
]

const cluster: Cluster = {
  ...defaultCluster(),
  balancer: 'haproxy-pacemaker',
  machines: [lb, balancer(2), balancer(3), worker],
}

const parseFacts = (text = '') => parseHostFacts(text, 0, 0)

it('installs Pacemaker only on its balancers, and no keepalived', () => {
  expect(listPackagedBinaries(cluster, lb)).toContain('/usr/sbin/pacemakerd')
  expect(listPackagedBinaries(cluster, lb).join()).not.toContain('keepalived')
  expect(listPackagedBinaries(cluster, worker).join()).not.toMatch(/pacemaker|corosync|keepalived/)
  expect(
    listPackagedBinaries({ ...cluster, balancer: 'haproxy-keepalived' }, lb).join(),
  ).not.toMatch(/pacemaker|corosync/)
})

it('opens the Corosync port only on balancers, and not for pods', () => {
  const machines = '10.99.0.1,10.99.0.2,10.99.0.3,10.99.0.9'
  expect(renderExtraPortsVariable(cluster, lb)).toEqual({
    MORE_PORTS: `"tcp:8403:${machines} udp:5405:${machines}"`,
  })
  expect(firewallScript(cluster, lb)).toContain('$MORE_PORTS')
  expect(renderExtraPortsVariable(cluster, worker)).toEqual({})
})

it.each([
  ['other-use /etc/corosync/authkey exists', ['Q4640']],
  ['listens-udp 0.0.0.0:5405 dnsmasq', ['Q4210']],
  ['listens 0.0.0.0:5405 dnsmasq', []],
  [
    'active corosync.service\nactive pacemaker.service\nconfig /etc/corosync/corosync.conf\nlistens-udp 127.0.0.1:5405 corosync\nidle',
    [],
  ],
])('evaluates a balancer with %j', (text, codes) => {
  const subject = { cluster, machine: lb, facts: parseFacts(text), allowUntestedOs: false }
  expect([ports, services].flatMap((rule) => rule(subject)).map(({ code }) => code)).toEqual(codes)
})

it('sends no test packets to a Corosync that runs', async () => {
  const fleet = fakeFleet(cluster.machines, (script) => ({
    stdout: script.includes(' dial ') ? '10.99.0.2:5405/udp blocked' : '',
  }))
  const newHosts = new Map([
    ['lb-2', parseFacts()],
    ['lb-3', parseFacts('listens-udp 10.99.0.3:5405 corosync')],
  ])
  const failures = await testHostConnections(cluster, fleet, newHosts, new Set(['lb-1']))

  expect(failures.map(({ from, to, port }) => `${from} ${to} ${port}`).sort()).toEqual([
    'lb-1 lb-2 5405/udp',
    'lb-3 lb-2 5405/udp',
  ])
  expect([...fleet.fakes.values()].flatMap(({ scripts }) => scripts).join()).not.toMatch(
    /10\.99\.0\.[13]:5405/,
  )
})

it('installs nothing on a member whose Pacemaker is already in use', async () => {
  const fleet = fakeFleet(cluster.machines, () => ({ stdout: 'other-use a sign\n' }))
  const ctx = { cluster, fleet, facts: async () => ({ reachable: true }) } as unknown as StepContext
  const uploads: string[] = []
  const work = withVipManagerGuard({
    observe: async () => ({ state: 'done' }),
    run: async (_, name) => void uploads.push(name),
  })

  expect(await work.observe(ctx, 'lb-1')).toMatchObject({
    state: 'blocked',
    problem: { code: 'Q4640', data: { sign: 'a sign' } },
  })
  await expect(work.run(ctx, 'lb-1')).rejects.toMatchObject({ problem: { code: 'Q4640' } })

  await work.run(ctx, 'w-1')
  expect(uploads).toEqual(['w-1'])
})
