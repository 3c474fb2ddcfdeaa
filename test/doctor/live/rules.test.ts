import { expect, it } from 'vitest'
import { parseDiscoveredCertificates } from '../../../src/discover/certificates.js'
import { discoverEndpoint } from '../../../src/discover/endpoint.js'
import { diagnoseDiscovery } from '../../../src/doctor/diagnose.js'
import { liveRules } from '../../../src/doctor/live/rules.js'
import { TestCa } from '../../client/support/certificates.js'
import { encryption, ip, kubeconfig, kubeletConf, served, sound } from './surveys.js'

const on = (discovery, name) => discovery.hosts.find((host) => host.name === name)

const write = (discovery, name, path, text) =>
  Object.assign(
    on(discovery, name).files.find((file) => file.path === path),
    { text },
  )

const serve = async (discovery, name, ...how) =>
  on(discovery, name).live.certificates.splice(0, 1, ...(await served(...how)))

const stop = (discovery, name) =>
  on(discovery, name).live.stopped.push(on(discovery, name).live.processes.pop())

const release = (discovery) => on(discovery, 'lb-1').live.addresses.eth0.pop()

const without = (discovery, ...names) => {
  discovery.hosts = discovery.hosts.filter(({ name }) => !names.includes(name))
  discovery.api.nodes = discovery.api.nodes.filter(({ metadata }) => !names.includes(metadata.name))
  discovery.api.pods = discovery.api.pods.filter(({ spec }) => !names.includes(spec.nodeName))
}

const record = (discovery, endpoint) => {
  discovery.api.configMaps['kubeadm-config'] = {
    ClusterConfiguration: `controlPlaneEndpoint: ${endpoint}`,
  }
  discovery.endpoint = discoverEndpoint(discovery)
}

const first = kubeconfig(`${ip(21)}:6443`)
const otherKeys = { '/pki/sa.key': 'other', '/pki/sa.pub': 'other' }

/** What is changed in a sound cluster, and the findings as `severity rule host`. */
const cases: Record<string, [(discovery) => unknown, ...string[]]> = {
  nothing: [() => {}],
  'only the API is known': [(s) => s.hosts.splice(0)],
  'the login may read nothing': [
    (s) => Object.assign(s, { hosts: [], api: { server: s.api.server, configMaps: {} } }),
  ],
  'a worker names a control plane': [
    (s) => write(s, 'w-1', kubeletConf, first),
    'error pinned-component w-1',
  ],
  'a worker names a control plane by its name': [
    (s) => write(s, 'w-1', kubeletConf, kubeconfig('cp-2:6443')),
    'error pinned-component w-1',
  ],
  'a worker uses a name with all API servers': [
    (s) => {
      write(s, 'w-1', kubeletConf, kubeconfig('api:6443'))
      on(s, 'w-1').live.resolved.api = [21, 22, 23].map(ip)
    },
  ],
  'a control plane names another': [
    (s) => write(s, 'cp-2', kubeletConf, first),
    'error pinned-component cp-2',
  ],
  'kube-proxy names a control plane': [
    (s) => Object.assign(s.api.configMaps['kube-proxy'], { 'kubeconfig.conf': first }),
    'error pinned-component',
  ],
  'a network plugin names a control plane': [
    (s) => {
      const env = [
        { name: 'KUBERNETES_SERVICE_HOST', value: ip(21) },
        { name: 'KUBERNETES_SERVICE_PORT', value: '6443' },
      ]
      s.api.daemonSets.push({
        metadata: { name: 'net' },
        spec: { template: { spec: { containers: [{ env }] } } },
      })
    },
    'error pinned-component',
  ],
  'admin.conf names another control plane': [
    (s) => write(s, 'cp-2', '/etc/kubernetes/admin.conf', first),
    'warning pinned-user cp-2',
  ],
  'the given kubeconfig names a control plane': [
    (s) => Object.assign(s, { hosts: [], api: { ...s.api, server: `https://${ip(22)}:6443` } }),
    'warning pinned-user',
  ],
  'DNS is on one node': [
    (s) => Object.assign(s.api.pods[1].spec, { nodeName: 'cp-1' }),
    'warning dns-on-one-node cp-1',
  ],
  'two members share a zone': [
    (s) => Object.assign(s.api.nodes[1].metadata.labels, { 'topology.kubernetes.io/zone': 'z21' }),
    'warning quorum-in-one-zone',
  ],
  'one control plane': [(s) => without(s, 'cp-2', 'cp-3'), 'error too-few-control-planes cp-1'],
  'two control planes, seen through the API': [
    (s) => without(s, 'cp-3') ?? s.hosts.splice(0),
    'error too-few-control-planes',
  ],
  'a certificate ends in a week': [
    (s) => serve(s, 'cp-2', undefined, 7),
    'warning certificate-ends cp-2',
  ],
  'a certificate has ended': [
    (s) => serve(s, 'cp-2', undefined, -1),
    'error certificate-ends cp-2',
  ],
  'an old copy has ended': [
    async (s) =>
      on(s, 'cp-2').live.certificates.push({
        ...(await served(undefined, -1))[0],
        path: '/pki/old.crt',
      }),
  ],
  'a certificate lacks the virtual IP': [
    (s) => serve(s, 'cp-3', ['10.96.0.1']),
    'error certificate-lacks-name cp-3',
  ],
  'another CA': [
    async (s) =>
      on(s, 'cp-1').live.certificates.splice(
        1,
        1,
        ...parseDiscoveredCertificates('/pki/ca.crt', (await TestCa.make(3000)).ca),
      ),
    'error keys-differ cp-1',
  ],
  'another key for tokens': [
    (s) => Object.assign(on(s, 'cp-2').live.digests, otherKeys),
    'error keys-differ cp-2',
  ],
  'the key for tokens is being replaced': [
    (s) => {
      Object.assign(on(s, 'cp-2').live.digests, otherKeys)
      for (const { live } of s.hosts) live.publicKeys['/pki/sa.pub'] = 2
    },
  ],
  'another key for Secrets': [
    (s) => write(s, 'cp-3', '/pki/keys', encryption('b', 'a')),
    'error keys-differ cp-3',
  ],
  'a key for Secrets is being added': [(s) => write(s, 'cp-3', '/pki/keys', encryption('a', 'b'))],
  'two holders': [
    (s) => on(s, 'lb-2').live.addresses.eth0.push(`${ip(10)}/32`),
    'error virtual-ip-holders',
  ],
  'no holder': [release, 'error virtual-ip-holders'],
  'a holder that was not found': [
    (s) => release(s) && Object.assign(on(s, 'w-1').live.neighbours, { [ip(10)]: 'aa' }),
  ],
  'a holder without keepalived': [
    (s) => stop(s, 'lb-1'),
    'error virtual-ip-holders lb-1',
    'warning not-running lb-1',
  ],
  'a standby without keepalived': [
    (s) => on(s, 'lb-2').live.processes.pop(),
    'warning not-running lb-2',
  ],
  'a proxy that is not enabled': [
    (s) => Object.assign(on(s, 'lb-2').live.units['haproxy.service'], { enabled: false }),
    'warning not-running lb-2',
  ],
  'the endpoint is one host': [
    (s) => {
      without(s, 'lb-2')
      on(s, 'lb-1').files.pop()
      on(s, 'lb-1').live.addresses.eth0 = [`${ip(10)}/24`]
    },
    'error one-load-balancer lb-1',
  ],
  'kubeadm has recorded the endpoint in use': [(s) => record(s, ip(10))],
  'kubeadm has recorded a previous endpoint': [
    (s) => record(s, `${ip(11)}:6443`),
    'warning outdated-endpoint-record',
  ],
  'a node has the virtual IP': [
    (s) => Object.assign(s.api.nodes[3].status.addresses[0], { address: ip(10) }),
    'warning node-has-virtual-ip w-1',
  ],
}

it.each(Object.entries(cases))('%s', async (_, [change, ...expected]) => {
  const discovery = sound()
  await change(discovery)

  const { findings, unexamined } = diagnoseDiscovery(discovery)
  const live = findings.filter(({ rule }) => rule.startsWith('cluster/'))
  expect(
    live.map(({ severity, rule, host = '' }) => `${severity} ${rule.slice(8)} ${host}`.trim()),
  ).toEqual(expected)
  expect(unexamined.filter(({ what }) => what.startsWith('rule '))).toEqual([])
})

it('every live rule has a case', () => {
  const covered = Object.values(cases).flatMap(([, ...expected]) =>
    expected.map((one) => `cluster/${one.split(' ')[1]}`),
  )
  expect([...new Set(covered)].sort()).toEqual(liveRules.map(({ id }) => id).sort())
})

it('a pinned kubelet gets its line and the endpoint', () => {
  const discovery = sound()
  write(discovery, 'w-1', kubeletConf, first)

  const finding = diagnoseDiscovery(discovery).findings.find(
    ({ rule }) => rule === 'cluster/pinned-component',
  )
  expect(finding).toMatchObject({
    at: { file: kubeletConf, line: 6 },
    correction: [
      expect.stringContaining('First confirm'),
      `server: https://${ip(10)}:6443`,
      expect.any(String),
    ],
  })
})
