import { expect } from 'vitest'

/** The prefix that runs a command of a node in the network of its probe pod. */
export const inProbePod = 'nsenter --net -t "$(pgrep -nf "^/agnhost porter")"'

export const echoPort = 8090

/** Starts a server with /echo and /clientip in the network of a node's probe pod. */
export const startEchoServer = `pid=$(pgrep -nf '^/agnhost porter')
systemd-run --quiet --collect --unit=echo nsenter --net -t $pid \\
  /proc/$pid/root/agnhost netexec --http-port=${echoPort} --udp-port=-1
${inProbePod} curl -s --retry 20 --retry-connrefused --retry-delay 1 127.0.0.1:${echoPort} >/dev/null`

export const stopEchoServer = 'systemctl stop echo'

/** Also the node's own "fragmentation needed" to its pods is lost. */
const dropIcmp = `nft -f - <<END
table inet no_icmp {
  chain outgoing {
    type filter hook postrouting priority 0
    meta l4proto icmp drop
    icmpv6 type packet-too-big drop
  }
}
END`

const bytes = 2_000_000

/** Each node and its pod send a large text to every pod and to their Service, which echo it. */
export const expectLargeResponses = async ({ kubectl, sh }, nodes, families = 1) => {
  const inSystem = (...args) => kubectl(...args, '-n', 'quorate-system')
  const policy = '--overrides={"apiVersion":"v1","spec":{"ipFamilyPolicy":"PreferDualStack"}}'
  await inSystem(
    'expose',
    'service/probe',
    '--name=echo',
    '--port=80',
    `--target-port=${echoPort}`,
    policy,
  )

  const read = async (subject, path) =>
    (await inSystem('get', subject, '-o', `jsonpath={${path}}`)).trim().split(' ')
  const pods = await read('pods', '.items[*].status.podIPs[*].ip')
  const services = await read('service/echo', '.spec.clusterIPs[*]')
  expect([pods.length, services.length]).toEqual([nodes.length * families, families])

  const toUrl = (port) => (ip) => `http://${ip.includes(':') ? `[${ip}]` : ip}:${port}/echo`
  const urls = [...pods.map(toUrl(echoPort)), ...services.map(toUrl(80))]
  const send = (prefix) => (url) => `${prefix} curl -gsS -m 10 -d @/tmp/large '${url}' | wc -c`
  const requests = [...urls.map(send(inProbePod)), ...urls.map(send(''))]
  const writeText = `perl -e 'print "msg=", "x" x ${bytes}' > /tmp/large`

  for (const { name } of nodes) await sh(name, `${startEchoServer}\n${dropIcmp}`)
  try {
    for (const { name } of nodes) {
      const sizes = await sh(name, ['exec 2>&1', writeText, ...requests].join('\n'))
      expect(sizes, name).toBe(`${bytes}\n`.repeat(requests.length))
    }
  } finally {
    for (const { name } of nodes) await sh(name, `nft delete table inet no_icmp; ${stopEchoServer}`)
    await inSystem('delete', 'service/echo')
  }
}

/**
 * A command that sends one VXLAN packet from `source` to `destination`. Its frame is a broadcast
 * with an EtherType for experiments. Option 19 is IP_TRANSPARENT, which allows any source.
 */
export const sendVxlanPacket = (source, destination) => `perl -MSocket -e '
socket S, AF_INET, SOCK_DGRAM, 0; setsockopt S, 0, 19, 1;
bind S, sockaddr_in(0, inet_aton("${source}")) or die $!;
send S, pack("N N H* x50", 8 << 24, 114114 << 8, "ffffffffffff02000000000188b5"), 0,
  sockaddr_in(4789, inet_aton("${destination}")) or die $!'`

/** Counts those frames when they have come out of the tunnel. */
export const countTunnelFrames = `nft -f - <<END
table netdev frames {
  chain incoming {
    type filter hook ingress device quorate-vxlan priority 0
    ether type 0x88b5 counter
  }
}
END`
