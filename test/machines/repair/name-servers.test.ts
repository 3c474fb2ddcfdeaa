import { expect, it } from 'vitest'
import { clusters, machine } from '../../support/lab/clusters.js'
import { inOrder } from '../../support/lab/in-order.js'

inOrder()

const name = 't-name-servers'
const lab = clusters(name)

const machines = [
  machine('cp-1', 21, ['control-plane', 'etcd', 'balancer']),
  machine('w-1', 31, ['worker']),
  machine('w-2', 32, ['worker']),
]
const [first, second, silent] = machines.map(({ address }) => address)

const fileWith = (config = {}, spec = {}) =>
  lab.file(name, {
    machines,
    kubelet: { config: { resolvConf: '/etc/resolv.conf', ...config } },
    ...spec,
  })

const file = fileWith()
const kubectl = async (...args) => (await lab.kubectl(file, ...args)).out
const inSystem = (...args) => kubectl('-n', 'kube-system', ...args)
const listDnsPods = () => inSystem('get', 'pods', '-l', 'k8s-app=kube-dns', '-o', 'name')

const run = async (command, expectedExit) => {
  const { exit, out, err } = await lab.run([command, file])
  expect(exit, out + err).toBe(expectedExit)
  return (out + err).replace(/\s+/g, ' ')
}

/** Says of every name that it does not exist. */
const server = `$s = IO::Socket::INET->new(LocalAddr => shift, LocalPort => 53, Proto => "udp") or die;
while ($peer = recv $s, $m, 1500, 0) { substr($m, 2, 2) = pack "n", 0x8183; send $s, $m, 0, $peer }`

/** Queries the DNS Service 20 times a second, and logs whether it has responded. */
const client = `$| = 1; $q = pack("n6 (C/a)* ", 1, 256, 1, 0, 0, 0, qw(x cluster local), "") . pack "n2", 1, 1;
for (;;) {
  $s = IO::Socket::INET->new(PeerAddr => "10.96.0.10:53", Proto => "udp"); send $s, $q, 0;
  print IO::Select->new($s)->can_read(2) && defined recv($s, $r, 512, 0) ? "ok\\n" : "lost\\n";
  select undef, undef, undef, 0.05;
}`

const startPerl = (host, unit, script, argument = '') =>
  lab.ssh(
    file,
    host,
    `echo '${script}' >/root/${unit}.pl; systemd-run -q -u ${unit} -p StandardOutput=truncate:/root/${unit}.log perl -MIO::Socket::INET -MIO::Select /root/${unit}.pl ${argument}`,
  )

const setNameServers = (...servers) => {
  const lines = servers.map((address) => `nameserver ${address}\\n`).join('')
  return Promise.all(
    machines.map((host) => lab.ssh(file, host.name, `printf '${lines}' >/etc/resolv.conf`)),
  )
}

/** Runs `up`, which must replace every replica and lose no query. */
const expectReplacement = async () => {
  const before = (await listDnsPods()).trim().split('\n')
  await startPerl('cp-1', 'client', client)
  await run('up', 0)

  const results = await lab.ssh(file, 'cp-1', 'systemctl stop client; sort -u /root/client.log')
  expect(results.trim()).toBe('ok')

  // A pod that has ended stays listed until its kubelet has cleaned up.
  for (const pod of before) await expect.poll(listDnsPods, { timeout: 30_000 }).not.toContain(pod)
  expect(await run('check', 0)).not.toContain('Q5703')
}

it('up gives CoreDNS the new name servers of the hosts', async () => {
  await run('up', 0)
  await startPerl('cp-1', 'names', server, first)
  await startPerl('w-1', 'names', server, second)
  await setNameServers(first, second)

  expect(await run('check', 4)).toMatch(/Q5703.*next: quorate up/)
  await expectReplacement()
})

it('another order of the same servers is no change', async () => {
  await setNameServers(second, first)

  expect(await run('check', 0)).not.toContain('Q5703')
})

it('up keeps the replicas if the new server does not respond, and says so', async () => {
  const before = await listDnsPods()
  await setNameServers(silent)

  expect(await run('up', 0)).toMatch(/CoreDNS keeps its name servers.*no answer from 10.99.0.32/)
  expect(await listDnsPods()).toBe(before)
})

it('up replaces a sole replica without an outage', async () => {
  await inSystem('scale', 'deployment/coredns', '--replicas=1')
  await expect.poll(listDnsPods, { timeout: 30_000 }).toMatch(/^\S+\n?$/)
  await setNameServers(second)

  await expectReplacement()
  await expect.poll(listDnsPods, { timeout: 30_000 }).toMatch(/^pod\/coredns\S+\n?$/)
})

it('a new clusterDNS follows its add-on, and is rolled back on a worker that lacks it', async () => {
  const { template } = JSON.parse(await inSystem('get', 'deployment/coredns', '-o', 'json')).spec
  const labels = { app: 'cache' }
  const metadata = { name: 'cache', namespace: 'kube-system' }
  const spec = { ...template.spec, affinity: undefined, topologySpreadConstraints: undefined }
  const objects = [
    {
      apiVersion: 'apps/v1',
      kind: 'DaemonSet',
      metadata,
      spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec } },
    },
    {
      apiVersion: 'v1',
      kind: 'Service',
      metadata,
      spec: {
        clusterIP: '10.96.0.11',
        internalTrafficPolicy: 'Local',
        selector: labels,
        ports: [{ port: 53, protocol: 'UDP' }],
      },
    },
  ]
  const manifest = lab.write('cache', objects.map((item) => JSON.stringify(item)).join('\n---\n'))

  await kubectl('taint', 'node', 'w-2', 'dedicated=db:NoSchedule')
  fileWith({ clusterDNS: ['10.96.0.11'] }, { addons: { manifests: [manifest] } })

  expect(await run('up', 1)).toMatch(/Q4334.*a new pod does not reach/)
  expect(await lab.ssh(file, 'w-1', 'cat /var/lib/kubelet/config.yaml')).toContain('10.96.0.11')
  expect(await lab.ssh(file, 'w-2', 'cat /var/lib/kubelet/config.yaml')).not.toContain('10.96.0.11')

  await kubectl('taint', 'node', 'w-2', 'dedicated-')
  await inSystem('rollout', 'status', 'daemonset/cache')
  expect(await run('up', 0)).not.toContain('Q5704')
})

it('check and up name a node that has lost its cache', async () => {
  await kubectl('taint', 'node', 'w-2', 'dedicated=db:NoSchedule')
  await inSystem('delete', 'pod', '-l', 'app=cache', '--field-selector=spec.nodeName=w-2')

  expect(await run('check', 4)).toMatch(/w-2: 10.96.0.11 \(.*Q5704/)
  expect(await run('up', 0)).toMatch(/Q5704 .*w-2: 10.96.0.11 \(/)
})
