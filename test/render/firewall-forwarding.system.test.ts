import { describe, expect, it } from 'vitest'
import type { Cluster } from '../../src/model/cluster.js'
import { networkFiles } from '../../src/render/routes.js'
import { mayUnshare, runInSandbox } from '../support/real/inside.js'
import { getTestPodCidr, named, stacked } from './support/clusters.js'

const withDualStack = (cluster: Cluster): Cluster => ({
  ...cluster,
  network: { ...cluster.network, ipv6: {} },
  machines: cluster.machines.map((machine) => ({
    ...machine,
    ipv6Address: `fd00:1::${machine.address.split('.')[3]}`,
  })),
})

const cluster = withDualStack(stacked())

/** The files of two nodes. Those of cp-2 are below /other. */
const renderFiles = (spec: Cluster): Record<string, string> => {
  const render = (name: string, root: string): [string, string][] =>
    networkFiles(spec, named(spec, name), getTestPodCidr).map(({ path, content }) => [
      root + path,
      String(content),
    ])

  return Object.fromEntries([...render('cp-1', ''), ...render('cp-2', '/other')])
}

/**
 * The sandbox is the node cp-1, with a pod. Another node and a stranger are on its link, and have
 * routes to that pod. Port 30080 stands for a NodePort, and the address that ends in 200 for that
 * of a load balancer: kube-proxy translates both.
 */
const network = `set -e; mkdir -p /run/lock /run/netns
set -a; . /etc/quorate/network; set +a; libexec=/usr/local/libexec/quorate
inside() { name=$1; shift; nsenter --net=/run/netns/$name "$@"; }
no_dad='sysctl -qw net.ipv6.conf.default.accept_dad=0 net.ipv6.conf.all.accept_dad=0'
$no_dad net.ipv6.conf.host0.accept_dad=0 net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1
ip address add $ADDRESS6/64 dev host0

attach() { # NAME IPV4 IPV6
  touch /run/netns/$1; unshare --net=/run/netns/$1 $no_dad
  ip link add $1 type veth peer name eth0 netns $1; ip link set $1 up
  printf 'link set lo up\\nlink set eth0 up\\naddress add %s/24 dev eth0\\naddress add %s/64 dev eth0\\n' $2 $3 | inside $1 ip -batch -
}
route() { inside $1 ip route add default via $2; inside $1 ip -6 route add default via $3; }

prefix6=$(sed -n 's,^unreachable \\(.*\\)/.*,\\1,p' /etc/quorate/pod-routes6 2>/dev/null || echo \${PODS6%/*})
pod4=10.244.0.2 pod6=\${prefix6}2
attach pod $pod4 $pod6; ip address add 10.244.0.1/24 dev pod; ip address add \${prefix6}1/64 dev pod
route pod 10.244.0.1 \${prefix6}1
attach node 10.99.0.22 fd00:1::22; attach stranger 10.99.0.77 fd00:1::77
for name in node stranger; do ip link set $name master host0; route $name $ADDRESS $ADDRESS6; done
for name in pod stranger; do inside $name socat TCP6-LISTEN:80,fork,reuseaddr SYSTEM:'echo open' & done

nft "table inet kube-proxy { chain services { type nat hook prerouting priority dstnat;
  ip daddr $ADDRESS tcp dport 30080 dnat to $pod4:80; ip6 daddr $ADDRESS6 tcp dport 30080 dnat to [$pod6]:80;
  ip daddr 10.98.0.200 dnat to $pod4; ip6 daddr fd00:2::200 dnat to $pod6; }; }"

connect() { inside $1 socat -u TCP:$2,connect-timeout=3 - 2>/dev/null || echo closed; }
probe() { echo "$1: $(connect $2 $3 & connect $2 $4; wait)" | xargs; }
for _ in 1 2 3 4 5; do [ "$(probe ready stranger $pod4:80 [$pod6]:80)" != 'ready: open open' ] || break; sleep 0.5; done`

const probes = `probe 'stranger to pod' stranger $pod4:80 [$pod6]:80
probe 'node to pod' node $pod4:80 [$pod6]:80
probe 'pod to stranger' pod 10.99.0.77:80 [fd00:1::77]:80
probe NodePort stranger $ADDRESS:30080 [$ADDRESS6]:30080
probe 'load balancer' stranger 10.98.0.200:80 [fd00:2::200]:80`

const expectedLines = (strangerToPod: string): string[] => [
  `stranger to pod: ${strangerToPod} ${strangerToPod}`,
  'node to pod: open open',
  'pod to stranger: open open',
  'NodePort: open open',
  'load balancer: open open',
]

const firewalls = {
  nftables:
    "nft 'table inet own { chain forward { type filter hook forward priority 0; policy drop; }; }'",
  iptables: 'iptables -P FORWARD DROP; ip6tables -P FORWARD DROP',
}

const run = async (steps: string, spec: Cluster = cluster): Promise<string[]> => {
  // Without this, the firewall would also get the packets that only cross the link.
  const linkOnly =
    'sysctl -eqw net.bridge.bridge-nf-call-iptables=0 net.bridge.bridge-nf-call-ip6tables=0'
  const script = `${linkOnly}\n${network}\n${steps}`
  const { output } = await runInSandbox('/', renderFiles(spec), ['/bin/sh', '-c', script], {
    address: '10.99.0.21',
    timeoutMs: 90_000,
  })

  return output.trim().split('\n')
}

describe.runIf(mayUnshare())('a node', { timeout: 120_000 }, () => {
  it.each(Object.entries(firewalls))(
    'with a firewall of %s lets strangers reach pods only through Services',
    async (_, firewall) => {
      expect(await run(`${firewall}; $libexec/firewall open\n${probes}`)).toEqual(
        expectedLines('closed'),
      )
    },
  )

  it('replaces the rule of an earlier release, which accepted every source', async () => {
    const steps = `${firewalls.nftables}
mark=quorate-$(echo "$PODS $MACHINES $PORTS$PODS6$MACHINES6" | cksum | cut -d ' ' -f 1)
nft "insert rule inet own forward ip daddr $PODS accept comment $mark"
nft "insert rule inet own forward ip6 daddr $PODS6 accept comment $mark"
$libexec/firewall open\n${probes}`

    expect(await run(steps)).toEqual(expectedLines('closed'))
  })

  it('forwards what the firewall of its owner allows', async () => {
    const steps = `${firewalls.nftables}; nft add rule inet own forward ip saddr 10.99.0.77 accept
nft add rule inet own forward ip6 saddr fd00:1::77 accept; $libexec/firewall open\n${probes}`

    expect(await run(steps)).toEqual(expectedLines('open'))
  })

  it('without a firewall keeps the routes that others have to its pods', async () => {
    expect(await run(`$libexec/firewall open\n${probes}`)).toEqual(expectedLines('open'))
  })

  it('leaves the decision to a network plugin that provides Services itself', async () => {
    const withoutKubeProxy: Cluster = {
      ...cluster,
      network: { ...cluster.network, plugin: { kind: 'none' } },
      kubeProxy: { enabled: false },
    }

    expect(
      await run(`${firewalls.nftables}; $libexec/firewall open\n${probes}`, withoutKubeProxy),
    ).toEqual(expectedLines('open'))
  })

  it('is reached by another node that prefers an IPv6 address outside the cluster file', async () => {
    const steps = `${firewalls.nftables}; $libexec/firewall open
inside node ip address add fd00:1::abcd/64 dev eth0
inside node ip address change fd00:1::22/64 dev eth0 preferred_lft 0
inside node nft "table ip6 kube-proxy {
  chain services { type nat hook prerouting priority dstnat; tcp dport 30080 meta mark set 0x4000 dnat to [$pod6]:80; };
  chain masquerading { type nat hook postrouting priority srcnat; meta mark & 0x4000 != 0 masquerade; }; }"
connect node [$pod6]:80

cp /other/etc/quorate/* /etc/quorate/; set -a; . /etc/quorate/network
inside node $libexec/network-ipv6
connect node [$pod6]:80; connect stranger [fd00:1::22]:30080`

    expect(await run(steps)).toEqual(['closed', 'open', 'open'])
  })
})
