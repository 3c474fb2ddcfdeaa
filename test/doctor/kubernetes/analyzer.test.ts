import { describe, expect, it } from 'vitest'
import { TestCa } from '../../client/support/certificates.js'
import { diagnose, sample, summarizeDiagnosis } from '../support/samples.js'

const sampleBuilder =
  (name: string) =>
  (...edits) =>
    sample(`kubernetes/${name}`, ...edits)

const [api, kubeadm, kubeconfig, kubelet, vip] = [
  'kube-apiserver.yaml',
  'kubeadm.yaml',
  'kubelet.conf',
  'kubelet.service',
  'kube-vip.yaml',
].map(sampleBuilder)

const lastFlag = '--allow-privileged=true'

describe('one file', () => {
  const openQuestions = {
    'kubeadm.yaml': [{ reason: 'no file shows whether several machines serve 10.0.0.100' }],
    'kube-vip.yaml': [{ what: 'control planes' }],
  }

  it.each([api(), kubeadm(), kubeconfig(), kubelet(), vip()])(
    '$path is inspected and has no finding',
    (input) => {
      expect(diagnose([input])).toMatchObject({
        findings: [],
        unexamined: openQuestions[input.path] ?? [],
        examined: [{ file: input.path }],
      })
    },
  )

  it.each([
    ['no endpoint', kubeadm(/controlPlaneEndpoint.*\n/, ''), 'error kubeadm/no-endpoint 7'],
    ['a machine as endpoint', kubeadm('10.0.0.100', '10.0.0.1'), 'error kubeadm/no-endpoint 8'],
    [
      'a certificate key',
      kubeadm('localAPI', `certificateKey: ${'ab'.repeat(32)}\nlocalAPI`),
      'warning kubeadm/join-secret 3',
    ],
    ['foreign DNS', kubeadm('10.96.0.10', '10.254.0.10'), 'warning kubeadm/foreign-dns 17'],
    ['a short lease', kubeadm('15s', '5s'), 'error kubernetes/leader-election 13'],
    [
      'no election',
      kubeadm('-lease-duration, value: 15s', ', value: "false"'),
      'warning kubernetes/leader-election 13',
    ],
    ['an open kubelet', kubeadm('Webhook', 'AlwaysAllow'), 'error kubernetes/open-kubelet 19'],
    ['a kubelet without a file', kubelet('$ARGS', ''), 'error kubernetes/open-kubelet 6'],
    [
      'a removed flag',
      kubelet('$ARGS', '$ARGS --api_servers=http://a:8188'),
      'warning kubernetes/removed-flag 6',
    ],
    [
      'a misspelt binary',
      kubelet('bin/kubelet', 'bin/kube-controller-mansger'),
      'warning systemd/misspelt-program 6',
    ],
    ['a long dash', api(lastFlag, '–allow-privileged=true'), 'error kubernetes/broken 13'],
    ['the insecure port', api(lastFlag, '--address=0.0.0.0'), 'error kubernetes/insecure-port 13'],
    [
      'etcd without TLS',
      api('https://127.0.0.1:2379', 'http://10.0.0.1:2379,http://10.0.0.2:2379'),
      'error kubernetes/etcd-servers 12',
    ],
    ['one remote member', api('127.0.0.1', '10.0.0.2'), 'warning kubernetes/etcd-servers 12'],
    [
      'the old reconciler',
      api(lastFlag, '--endpoint-reconciler-type=master-count'),
      'warning kubernetes/advertise-address 13',
    ],
    ['a client without TLS', kubeconfig('https', 'http'), 'error kubeconfig/unverified 7'],
    ['a long lease of kube-vip', vip('"5"', '"15"'), 'error kube-vip/slow-lease 16'],
    ['a pull of kube-vip', vip('IfNotPresent', 'Always'), 'warning kube-vip/always-pulls 9'],
  ])('has %s', (_, input, finding) => expect(summarizeDiagnosis([input])).toEqual([finding]))

  // The verdicts are those of `kubeadm config validate` 1.34.
  it.each([
    ['a comment without #', '"a" (the name)', 9],
    ['an open quote', '"a', 9],
    ['an open bracket', '[a', 9],
    ['an unknown escape', '"a\\qb"', 9],
    ['a line without a colon', 'a\nEOF', 10],
    ['no space after a colon', 'a\ndns:{}', 10],
    ['a key between two levels', 'a\ndns:\n    imageTag: a\n  imageRepository: b', 12],
  ])('is not YAML with %s', (_, value, line) => {
    const file = kubeadm(
      'networking:',
      `clusterName: ${value}\nnetworking:`,
      /---\napiVersion: kubelet.*/s,
      '',
    )

    expect(summarizeDiagnosis([file])).toEqual([`error kubernetes/broken ${line}`])
  })

  it.each([
    '"a"# remark',
    '"a\nb"',
    'a\napiServer:\n  certSANs: [a,\nb]',
    'a\napiServer:\n  certSANs: [\n\ta]',
    'a\n$MORE',
    '@NAME@',
  ])('has no error with %j, which Go accepts or a script fills in', (value) =>
    expect(
      summarizeDiagnosis([kubeadm('networking:', `clusterName: ${value}\nnetworking:`)]),
    ).toEqual([]),
  )

  it('shows the mistake behind a comment without #', () => {
    expect(summarizeDiagnosis([kubeadm('10.0.0.100:6443', '"10.0.0.1:6443" (proxy)')])).toEqual([
      'error kubernetes/broken 8',
      'error kubeadm/no-endpoint 8',
    ])
  })

  it('with only variables is inspected without its unit', () => {
    const text =
      'KUBE_APISERVER_OPTS="--v=2 \\\n--etcd-servers=http://10.0.0.1:2379,http://10.0.0.2:2379"\n'
    expect(summarizeDiagnosis([{ path: 'apiserver', text }])).toEqual([
      'error kubernetes/etcd-servers 2',
    ])
  })
})

describe('several hosts', () => {
  const pinnedKubeconfig = kubeconfig('10.0.0.100', '10.0.0.1')

  it("show a kubelet that depends on another machine's API server", () => {
    expect(
      summarizeDiagnosis({ 'cp-1': [api(), pinnedKubeconfig], 'w-1': [kubeconfig()] }),
    ).toEqual([])
    expect(summarizeDiagnosis({ 'cp-1': [api()], 'w-1': [pinnedKubeconfig] })).toEqual([
      'error kubeconfig/one-server w-1:7',
    ])
  })

  it('show an endpoint that is one server of the proxy', () => {
    expect(
      summarizeDiagnosis([kubeadm('10.0.0.100', '192.0.2.2'), sample('haproxy/haproxy.cfg')]),
    ).toEqual(['error kubeadm/no-endpoint 8'])
  })

  it('do not mistake a virtual IP for a machine', () => {
    expect(
      summarizeDiagnosis({
        'cp-1': [api('10.0.0.1', '10.0.0.100'), vip(), kubeadm()],
        'w-1': [kubeconfig()],
      }),
    ).toEqual([])
  })

  it('show a port on which etcd does not listen', () => {
    expect(
      summarizeDiagnosis([api('127.0.0.1:2379', '10.0.0.1:4001'), sample('etcd/etcd.service')]),
    ).toEqual(['error kubernetes/etcd-servers 12'])
  })

  it('show API servers that all use one member', () => {
    const server = (n: number) => [api('10.0.0.1', `10.0.1.${n}`, '127.0.0.1', '10.0.0.1')]
    expect(
      summarizeDiagnosis({ a: server(1), b: server(2), e: [sample('etcd/etcd.service')] }),
    ).toEqual(['error kubernetes/etcd-servers a:12', 'error kubernetes/etcd-servers b:12'])
  })

  it('show another CA and a certificate without the endpoint', async () => {
    const [clusterCA, otherCA] = await Promise.all([TestCa.make(), TestCa.make()])

    const host = async (ca: TestCa, ip: string) => [
      kubeconfig(),
      { path: 'pki/ca.crt', text: ca.ca },
      { path: 'pki/apiserver.crt', text: (await ca.leaf('api', { dns: [], ip: [ip] })).cert },
    ]

    const a = await host(clusterCA, '10.0.0.100')
    expect(summarizeDiagnosis({ a, b: await host(clusterCA, '10.0.0.100') })).toEqual([])
    expect(summarizeDiagnosis({ a, b: await host(otherCA, '10.0.0.100') })).toEqual([
      'error certificates/hosts-differ b:1',
    ])
    expect(summarizeDiagnosis({ a, b: await host(clusterCA, '10.0.0.2') })).toEqual([
      'error certificates/missing-name b:1',
    ])
  })
})
