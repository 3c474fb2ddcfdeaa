import { expect, it } from 'vitest'
import { withDiscovery } from '../../src/discover/cluster.js'
import { buildObservedCluster } from '../../src/discover/observed-cluster.js'
import { diagnoseDiscovery } from '../../src/doctor/diagnose.js'
import { findHostRisk } from '../../src/drill/faults/host-safety.js'
import { faultTable } from '../../src/drill/faults/table.js'
import { ip, kubeconfig } from '../doctor/live/support/discoveries.js'
import { sample } from '../doctor/support/samples.js'
import { type FakeLoginHost, FakeLogins } from './support/fake-logins.js'

const vip = ip(10)

/** Three control planes with Pacemaker. The first lists the virtual IP before its own address. */
const hosts = (): FakeLoginHost[] =>
  [11, 12, 13].map((n) => ({
    name: `lb-${n - 10}`,
    addresses: n === 11 ? [vip, ip(n)] : [ip(n)],
    runs: ['kube-apiserver', 'haproxy', 'corosync -f', 'pacemakerd'],
    files: {
      '/etc/kubernetes/admin.conf': kubeconfig(`${vip}:8443`),
      '/etc/haproxy/haproxy.cfg': `listen kube-apiserver\n bind *:8443\n server a ${ip(11)}:6443 check\n server b ${ip(12)}:6443 check\n`,
      '/etc/corosync/corosync.conf': sample(
        'pacemaker/corosync.conf',
        'version: 2',
        'version: 2\nkey: c2VjcmV0',
      ).text,
      '/var/lib/pacemaker/cib/cib.xml': sample('pacemaker/cib.xml').text,
    },
  }))

const createLogins = (clusterHosts: FakeLoginHost[]) =>
  new FakeLogins(clusterHosts, [10, 11, 12, 13].map(ip))

const discover = (logins: FakeLogins) =>
  withDiscovery({ hosts: [vip] }, async (discovery) => discovery, logins)

it('finds the Corosync nodes by their own addresses, and never reads the Corosync key', async () => {
  const logins = createLogins(hosts())
  const discovery = await discover(logins)

  expect(discovery.hosts.map(({ live }) => live.address)).toEqual([11, 12, 13].map(ip))
  expect(discovery.unexamined.map(({ what }) => what).join()).not.toContain('balancers')
  expect(logins.scripts.join()).not.toMatch(/authkey|corosync\/\*/)
  expect(JSON.stringify(discovery)).not.toContain('c2VjcmV0')
})

it.each<[string, (clusterHosts: FakeLoginHost[]) => unknown, string[]]>([
  ['nothing', () => {}, []],
  [
    'two holders',
    (clusterHosts) => clusterHosts[1].addresses.push(vip),
    ['virtual-ip-holders: corosync-quorumtool -s'],
  ],
  [
    'a node without Pacemaker',
    (clusterHosts) => clusterHosts[2].runs.pop(),
    ['not-running: systemctl enable --now corosync pacemaker'],
  ],
])('doctor reports %s', async (_, change, expected) => {
  const clusterHosts = hosts()
  change(clusterHosts)

  const { findings } = diagnoseDiscovery(await discover(createLogins(clusterHosts)))
  const liveFindings = findings.filter(({ rule }) => /^(cluster|pacemaker|corosync)/.test(rule))

  expect(
    liveFindings.map(({ rule, correction }) => `${rule.split('/')[1]}: ${correction.at(-1)}`),
  ).toEqual(expected)
})

it('is observed as an external load balancer, whose machines a drill does not cut off by default', async () => {
  const cluster = buildObservedCluster(await discover(createLogins(hosts())), 'shop', [])
  expect(cluster.balancer).toBe('external')
  expect(cluster.machines.map(({ roles }) => roles)).toEqual(Array(3).fill(['control-plane']))

  const fault = faultTable.find(
    ({ category, victim }) => category === 'network' && victim.includes('API server'),
  )
  expect(findHostRisk({ ...fault, riskOnHosts: undefined }, cluster, {})).toContain(
    'Pacemaker runs on lb-1',
  )
})
