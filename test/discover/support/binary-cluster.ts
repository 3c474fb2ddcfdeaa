import { withDiscovery } from '../../../src/discover/cluster.js'
import { kubeconfig } from '../../doctor/live/support/discoveries.js'
import type { FakeLoginHost, FakeLogins } from './fake-logins.js'

export const ip = (n: number) => `192.0.2.${n}`
export const vip = ip(10)

const haproxyConfig = `defaults
  mode tcp
  timeout connect 4s
frontend api
  bind *:6443
  default_backend kube-apiservers
backend kube-apiservers
${[21, 22, 23].map((n) => `  server s${n} ${ip(n)}:6443 check inter 3s fall 4`).join('\n')}
`

const balancer = (n: number, peer: number | undefined, holdsVip: boolean): FakeLoginHost => ({
  name: `lb-${n - 10}`,
  addresses: [ip(n), ...(holdsVip ? [vip] : [])],
  runs: ['haproxy -f /opt/lb/api.cfg', 'keepalived -n'],
  files: {
    '/opt/lb/api.cfg': haproxyConfig,
    '/etc/keepalived/keepalived.conf': 'include api.conf\n',
    '/etc/keepalived/api.conf': `vrrp_instance api {\n interface eth0\n virtual_router_id 7\n advert_int 2\n${peer ? ` unicast_peer {\n ${ip(peer)}\n }\n` : ''} virtual_ipaddress {\n ${vip}\n }\n}\n`,
  },
})

const controlPlane = (n: number): FakeLoginHost => ({
  name: `cp-${n - 20}`,
  addresses: [ip(n)],
  runs: [`kube-apiserver --etcd-servers=http://${ip(41)}:2379 --shutdown-delay-duration 1m5s`],
})

/** A cluster that was installed from binaries, and whose API does not respond. */
export const hosts = ({
  unicast = true,
  neighbours = { [vip]: 'aa', [ip(11)]: 'aa', [ip(99)]: 'bb' },
} = {}): FakeLoginHost[] => [
  {
    name: 'w-1',
    addresses: [ip(31)],
    runs: ['kubelet --kubeconfig /opt/k8s/kubelet.kubeconfig'],
    files: { '/opt/k8s/kubelet.kubeconfig': kubeconfig(`${vip}:6443`) },
    neighbours,
  },
  balancer(11, unicast ? 12 : undefined, true),
  balancer(12, unicast ? 11 : undefined, false),
  ...[21, 22, 23].map(controlPlane),
  {
    name: 'etcd-1',
    addresses: [ip(41)],
    runs: ['etcd --config-file /etc/etcd.yml'],
    files: { '/etc/etcd.yml': 'election-timeout: 2500\n' },
  },
  { name: 'printer', addresses: [ip(99)] },
]

export const discoverWithLogins = (
  logins: FakeLogins,
  namedHosts = [`admin@${ip(31)}`],
  knownMachines = [],
) =>
  withDiscovery({ hosts: namedHosts, known: knownMachines }, async (discovery) => discovery, logins)
