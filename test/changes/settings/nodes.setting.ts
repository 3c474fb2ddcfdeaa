import { expect, vi } from 'vitest'
import type { Setting, Trial } from './trial.js'

const patience = { timeout: 90_000, interval: 1000 }
const machineOf = (spec, name: string) => spec.machines.find((machine) => machine.name === name)

const get = async (trial: Trial, ...what: string[]) =>
  JSON.parse(await trial.kubectl('get', ...what, '-o', 'json'))

const capacities = async (trial: Trial): Promise<string[]> =>
  (await get(trial, 'nodes', 'cp-1', 'w-1', 'w-2')).items.map(({ status }) => status.capacity.pods)

const kubelet: Setting = {
  name: 'settings of kubelets',
  addTo: (spec) => {
    spec.kubelet = { config: { maxPods: 200, systemReserved: { memory: '256Mi' } } }
    machineOf(spec, 'cp-1').kubelet = { config: { maxPods: 150, systemReserved: { cpu: '10m' } } }
    machineOf(spec, 'w-2').kubelet = { extraArgs: { 'max-pods': 160 } }
  },
  expectOn: async (trial) => {
    await vi.waitFor(
      async () => expect(await capacities(trial)).toEqual(['150', '200', '160']),
      patience,
    )

    const { kubeletconfig } = JSON.parse(
      await trial.kubectl('get', '--raw', '/api/v1/nodes/cp-1/proxy/configz'),
    )
    expect(kubeletconfig.systemReserved).toEqual({ memory: '256Mi', cpu: '10m' })
    expect(
      (await get(trial, '-n', 'kube-system', 'configmap', 'kubelet-config')).data.kubelet,
    ).toContain('maxPods: 200')
  },
  expectOff: async (trial) => {
    await vi.waitFor(
      async () => expect(await capacities(trial)).toEqual(['110', '110', '110']),
      patience,
    )

    expect(await trial.ssh('cp-1', 'ls /etc/kubernetes/patches')).not.toContain(
      'kubeletconfiguration',
    )
  },
}

const marksOf = async (trial: Trial) => {
  const { metadata, spec } = await get(trial, 'node', 'w-2')
  const taints = (spec.taints ?? []).flatMap(({ key }) => (key.includes('/') ? [] : [key])).sort()
  return { tier: metadata.labels.tier, owner: metadata.labels.owner, taints }
}

/** These taints only discourage pods, so that the pods of other settings can leave w-1. */
const labels: Setting = {
  name: 'labels and taints',
  prepare: async (trial) => {
    await trial.kubectl('label', 'node', 'w-2', 'owner=person')
    await trial.kubectl('taint', 'node', 'w-2', 'personal:PreferNoSchedule')
  },
  addTo: (spec) =>
    void Object.assign(machineOf(spec, 'w-2'), {
      labels: { tier: 'db' },
      taints: ['dedicated=db:PreferNoSchedule'],
    }),
  expectOn: async (trial) =>
    expect(await marksOf(trial)).toEqual({
      tier: 'db',
      owner: 'person',
      taints: ['dedicated', 'personal'],
    }),
  expectOff: async (trial) =>
    expect(await marksOf(trial)).toEqual({ owner: 'person', taints: ['personal'] }),
}

/**
 * Answers every name that has the label `test` with 192.0.2.N, where N is its argument, and refuses
 * the others.
 */
const nameServer = `use IO::Socket::INET;
my $socket = IO::Socket::INET->new(LocalPort => 5300 + $ARGV[0], Proto => "udp") or die;
while ($socket->recv(my $query, 512)) {
  my ($id, $question) = $query =~ /^(..).{10}([^\\0]*\\0....)/s or next;
  my $answer = $question =~ /\\x04test\\0/ ? pack("n3NnC4", 0xc00c, 1, 1, 1, 4, 192, 0, 2, $ARGV[0]) : "";
  $socket->send($id . pack("n5", $answer ? 0x8180 : 0x8185, 1, $answer ? 1 : 0, 0, 0) . $question . $answer);
}`

const question = `use IO::Socket::INET; alarm 2;
my $socket = IO::Socket::INET->new(PeerAddr => "10.96.0.10:53", Proto => "udp") or die;
$socket->send(pack("n6", 1, 0x0100, 1, 0, 0, 0) . join("", map { pack "C/a", $_ } split(/\\./, $ARGV[0]), "") . pack("n2", 1, 1));
$socket->recv(my $answer, 512);
print join ".", unpack "C4", substr $answer, -4 if unpack "x6n", $answer;`

const resolved = (trial: Trial): Promise<string[]> =>
  Promise.all(
    ['db.corp.test', 'www.test'].map((name) =>
      trial.ssh('w-1', `perl -e '${question}' ${name} || true`),
    ),
  )

const dnsLimits = async (trial: Trial): Promise<string[]> => {
  const { items } = await get(trial, '-n', 'kube-system', 'pods', '-l', 'k8s-app=kube-dns')
  return [...new Set<string>(items.map(({ spec }) => spec.containers[0].resources.limits.memory))]
}

const dns: Setting = {
  name: 'name servers and resources of CoreDNS',
  prepare: async (trial) => {
    await trial.ssh(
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
  expectOn: async (trial) => {
    await vi.waitFor(
      async () => expect(await resolved(trial)).toEqual(['192.0.2.1', '192.0.2.2']),
      patience,
    )
    await vi.waitFor(async () => expect(await dnsLimits(trial)).toEqual(['200Mi']), patience)
  },
  expectOff: async (trial) => {
    await vi.waitFor(async () => expect(await dnsLimits(trial)).toEqual(['170Mi']), patience)
    expect(await resolved(trial)).toEqual(['', ''])
  },
}

const expectTimeout = (seconds: number) => (trial: Trial) =>
  vi.waitFor(
    async () =>
      expect(
        await trial.ssh('w-1', 'cat /proc/sys/net/netfilter/nf_conntrack_tcp_timeout_established'),
      ).toBe(`${seconds}\n`),
    patience,
  )

const kubeProxy: Setting = {
  name: 'settings of kube-proxy',
  addTo: (spec) => {
    spec.kubeProxy = { config: { conntrack: { tcpEstablishedTimeout: '20h' } } }
  },
  expectOn: expectTimeout(72_000),
  expectOff: expectTimeout(86_400),
}

export const settings: Setting[] = [kubelet, labels, dns, kubeProxy]
