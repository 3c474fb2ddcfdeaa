import { expect, vi } from 'vitest'
import type { Setting, SettingsLab } from './settings-lab.js'

const waitOptions = { timeout: 90_000, interval: 1000 }
const findMachine = (spec, name: string) => spec.machines.find((machine) => machine.name === name)

const get = async (lab: SettingsLab, ...args: string[]) =>
  JSON.parse(await lab.kubectl('get', ...args, '-o', 'json'))

const readPodCapacities = async (lab: SettingsLab): Promise<string[]> =>
  (await get(lab, 'nodes', 'cp-1', 'w-1', 'w-2')).items.map(({ status }) => status.capacity.pods)

const kubelet: Setting = {
  name: 'kubelet settings',
  addTo: (spec) => {
    spec.kubelet = { config: { maxPods: 200, systemReserved: { memory: '256Mi' } } }
    findMachine(spec, 'cp-1').kubelet = { config: { maxPods: 150, systemReserved: { cpu: '10m' } } }
    findMachine(spec, 'w-2').kubelet = { extraArgs: { 'max-pods': 160 } }
  },
  expectOn: async (lab) => {
    await vi.waitFor(
      async () => expect(await readPodCapacities(lab)).toEqual(['150', '200', '160']),
      waitOptions,
    )

    const { kubeletconfig } = JSON.parse(
      await lab.kubectl('get', '--raw', '/api/v1/nodes/cp-1/proxy/configz'),
    )
    expect(kubeletconfig.systemReserved).toEqual({ memory: '256Mi', cpu: '10m' })
    expect(
      (await get(lab, '-n', 'kube-system', 'configmap', 'kubelet-config')).data.kubelet,
    ).toContain('maxPods: 200')
  },
  expectOff: async (lab) => {
    await vi.waitFor(
      async () => expect(await readPodCapacities(lab)).toEqual(['110', '110', '110']),
      waitOptions,
    )

    expect(await lab.ssh('cp-1', 'ls /etc/kubernetes/patches')).not.toContain(
      'kubeletconfiguration',
    )
  },
}

const readLabelsAndTaints = async (lab: SettingsLab) => {
  const { metadata, spec } = await get(lab, 'node', 'w-2')
  const taints = (spec.taints ?? []).flatMap(({ key }) => (key.includes('/') ? [] : [key])).sort()
  return { tier: metadata.labels.tier, owner: metadata.labels.owner, taints }
}

/** These taints only discourage pods, so that the pods of other settings can leave w-1. */
const labels: Setting = {
  name: 'labels and taints',
  prepare: async (lab) => {
    await lab.kubectl('label', 'node', 'w-2', 'owner=person')
    await lab.kubectl('taint', 'node', 'w-2', 'personal:PreferNoSchedule')
  },
  addTo: (spec) =>
    void Object.assign(findMachine(spec, 'w-2'), {
      labels: { tier: 'db' },
      taints: ['dedicated=db:PreferNoSchedule'],
    }),
  expectOn: async (lab) =>
    expect(await readLabelsAndTaints(lab)).toEqual({
      tier: 'db',
      owner: 'person',
      taints: ['dedicated', 'personal'],
    }),
  expectOff: async (lab) =>
    expect(await readLabelsAndTaints(lab)).toEqual({ owner: 'person', taints: ['personal'] }),
}

/**
 * A DNS server that resolves every name with the label `test` to 192.0.2.N, where N is its
 * argument, and refuses the others.
 */
const nameServer = `use IO::Socket::INET;
my $socket = IO::Socket::INET->new(LocalPort => 5300 + $ARGV[0], Proto => "udp") or die;
while ($socket->recv(my $query, 512)) {
  my ($id, $question) = $query =~ /^(..).{10}([^\\0]*\\0....)/s or next;
  my $answer = $question =~ /\\x04test\\0/ ? pack("n3NnC4", 0xc00c, 1, 1, 1, 4, 192, 0, 2, $ARGV[0]) : "";
  $socket->send($id . pack("n5", $answer ? 0x8180 : 0x8185, 1, $answer ? 1 : 0, 0, 0) . $question . $answer);
}`

const dnsClient = `use IO::Socket::INET; alarm 2;
my $socket = IO::Socket::INET->new(PeerAddr => "10.96.0.10:53", Proto => "udp") or die;
$socket->send(pack("n6", 1, 0x0100, 1, 0, 0, 0) . join("", map { pack "C/a", $_ } split(/\\./, $ARGV[0]), "") . pack("n2", 1, 1));
$socket->recv(my $answer, 512);
print join ".", unpack "C4", substr $answer, -4 if unpack "x6n", $answer;`

const resolveTestNames = (lab: SettingsLab): Promise<string[]> =>
  Promise.all(
    ['db.corp.test', 'www.test'].map((name) =>
      lab.ssh('w-1', `perl -e '${dnsClient}' ${name} || true`),
    ),
  )

const readDnsLimits = async (lab: SettingsLab): Promise<string[]> => {
  const { items } = await get(lab, '-n', 'kube-system', 'pods', '-l', 'k8s-app=kube-dns')
  return [...new Set<string>(items.map(({ spec }) => spec.containers[0].resources.limits.memory))]
}

const dns: Setting = {
  name: 'name servers and resources of CoreDNS',
  prepare: async (lab) => {
    await lab.ssh(
      'lb-1',
      `cat > /run/name-server.pl <<'END'\n${nameServer}\nEND\nfor n in 1 2; do systemd-run perl /run/name-server.pl $n; done`,
    )
  },
  addTo: (spec) => {
    const servers = {
      stubDomains: { 'corp.test': ['10.99.0.11:5301'] },
      upstreams: ['10.99.0.11:5302'],
    }

    spec.dns = {
      ...spec.dns,
      ...servers,
      resources: { requests: { cpu: '50m' }, limits: { memory: '200Mi' } },
    }
  },
  expectOn: async (lab) => {
    await vi.waitFor(
      async () => expect(await resolveTestNames(lab)).toEqual(['192.0.2.1', '192.0.2.2']),
      waitOptions,
    )
    await vi.waitFor(async () => expect(await readDnsLimits(lab)).toEqual(['200Mi']), waitOptions)
  },
  expectOff: async (lab) => {
    await vi.waitFor(async () => expect(await readDnsLimits(lab)).toEqual(['170Mi']), waitOptions)
    expect(await resolveTestNames(lab)).toEqual(['', ''])
  },
}

const expectTimeout = (seconds: number) => (lab: SettingsLab) =>
  vi.waitFor(
    async () =>
      expect(
        await lab.ssh('w-1', 'cat /proc/sys/net/netfilter/nf_conntrack_tcp_timeout_established'),
      ).toBe(`${seconds}\n`),
    waitOptions,
  )

const kubeProxy: Setting = {
  name: 'kube-proxy settings',
  addTo: (spec) => {
    spec.kubeProxy = { config: { conntrack: { tcpEstablishedTimeout: '20h' } } }
  },
  expectOn: expectTimeout(72_000),
  expectOff: expectTimeout(86_400),
}

export const settings: Setting[] = [kubelet, labels, dns, kubeProxy]
