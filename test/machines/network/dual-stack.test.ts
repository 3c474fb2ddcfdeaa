import { beforeAll, expect, it } from 'vitest'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { echoPort, startEchoServer, stopEchoServer } from '../../support/hosts/pod-traffic.js'
import { clusters, machine } from '../../support/lab/clusters.js'

/** Each test needs the one before. */
const name = 't-dual'
const lab = clusters(name)
const secondVirtualIp = 'fd00:10:99::10'

const machines = [
  ...[1, 2, 3].map((n) => machine(`cp-${n}`, 20 + n, ['control-plane', 'etcd', 'balancer'])),
  ...[1, 2].map((n) => machine(`w-${n}`, 30 + n, ['worker'])),
].map((host) => ({ ...host, ipv6Address: `FD00:10:99:0::${host.address.split('.')[3]}` }))

const fileWith = (ipv6Address?: string, network: object = { ipv6: {} }) =>
  lab.file(name, { endpoint: { address: '10.99.0.10', ipv6Address }, network, machines })

const file = fileWith()

const get = async (...args: string[]) =>
  JSON.parse((await lab.kubectl(file, 'get', ...args, '-o', 'json')).out)

beforeAll(() => lab.upTwice(file))

it('nodes, pods and Services have addresses of both families', async () => {
  const { spec, status } = await get('node', 'w-1')
  expect(spec.podCIDRs).toEqual(['10.244.31.0/24', 'fd00:10:244:1f::/64'])
  expect(status.addresses.map(({ address }) => address)).toEqual([
    '10.99.0.31',
    'fd00:10:99::31',
    'w-1',
  ])

  const { clusterIPs } = (await get('service', '-n', 'quorate-system', 'probe')).spec
  expect(clusterIPs).toEqual([
    expect.stringMatching(/^10\.96\./),
    expect.stringMatching(/^fd00:10:96::/),
  ])

  // Pods see each other's addresses, and a machine sees that of the node.
  const { items } = await get('pods', '-n', 'quorate-system', '--sort-by=.spec.nodeName')
  const [sourceIp, targetIp] = items.map((pod) => pod.status.podIPs[1].ip)
  const fromPod = (command: string) =>
    lab.ssh(file, 'w-1', `nsenter --net -t $(pgrep -f '^/agnhost porter') ${command}`)

  await lab.ssh(file, 'w-2', startEchoServer)
  expect(await fromPod(`curl -sm 5 'http://[${targetIp}]:${echoPort}/clientip'`)).toContain(
    `[${sourceIp}]`,
  )
  await lab.ssh(file, 'w-2', stopEchoServer)

  await lab.ssh(
    file,
    'w-2',
    `systemd-run --quiet timeout 60 socat TCP6-LISTEN:7000 'SYSTEM:printenv SOCAT_PEERADDR'`,
  )

  expect(await fromPod(`socat -u 'TCP6:[fd00:10:99::32]:7000,retry=5' -`)).toContain(
    'fd00:0010:0099:0000:0000:0000:0000:0031',
  )
})

it('check notices a failure of IPv6 alone', async () => {
  const rule =
    'table ip6 owner { chain c { type filter hook prerouting priority -400; ip6 daddr fd00:10:244::/48 drop; }; }'
  await lab.ssh(file, 'w-2', `echo '${rule}' | nft -f -`)

  const { exit, out } = await lab.run(['check', file])
  await lab.ssh(file, 'w-2', 'nft delete table ip6 owner')
  expect([exit, out]).toEqual([4, expect.stringMatching(/w-2 \(fd00:10:244:20::/)])
})

it('routes and forwarding return after another tool has removed them', async () => {
  await lab.ssh(
    file,
    'w-2',
    'ip -6 route flush proto 114; nft delete table ip6 quorate; sysctl -qw net.ipv6.conf.all.forwarding=0',
  )

  await expect
    .poll(() => lab.ssh(file, 'w-2', 'ip -6 route show proto 114 | wc -l; nft list tables ip6'))
    .toMatch(/^5\n.*quorate/s)

  await lab.ok(['check', file])
})

it('another subnet is refused, and so is a second virtual IP that a machine has', async () => {
  expect(
    (await lab.run(['up', fileWith(undefined, { ipv6: { podSubnet: 'fd01::/48' } })])).err,
  ).toContain(problemCodes['field-cannot-change'])

  await lab.ssh(fileWith(), 'w-1', `ip address add ${secondVirtualIp}/128 dev host0 nodad`)
  const { err } = await lab.run(['up', fileWith(secondVirtualIp)])
  await lab.ssh(fileWith(), 'w-1', `ip address del ${secondVirtualIp}/128 dev host0`)
  expect(err).toContain(problemCodes['virtual-ip-in-use'])
})

it('a second virtual IP is added, with a valid certificate', async () => {
  const checks = await lab.upTwice(fileWith(secondVirtualIp))
  expect(checks.find(({ id }) => id === 'virtual-ip/other-addresses').evidence).toContain(
    `holds ${secondVirtualIp}`,
  )
  expect(
    await lab.ssh(
      file,
      'w-1',
      `curl -sm 5 --cacert /etc/kubernetes/pki/ca.crt 'https://[${secondVirtualIp}]:6443/readyz'`,
    ),
  ).toBe('ok')
})

it('a drill measures both families', async () => {
  const faults = 'holder-power,holder-deaf,keepalived-kill,worker-power'
  const { exit, out, err } = await lab.run(['drill', file, '--only', faults, '-o', 'json'])
  console.log(err)
  expect(exit, err).toBe(0)

  const findMeasurement = (id: string, probe: string) =>
    JSON.parse(out)
      .faults.find((fault) => fault.id === id)
      .measured.find((result) => result.probe === probe)

  expect(findMeasurement('holder-deaf', 'new connection, IPv6').failed).toBeGreaterThan(0)
  expect(findMeasurement('worker-power', 'pod to Service to pod, IPv6').failed).toBeGreaterThan(0)
})
