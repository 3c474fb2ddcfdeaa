import { expect, it } from 'vitest'
import { matchesLabelSelector } from '../../../src/client/kubernetes-selector.js'
import { builtInObjects } from '../../../src/features/addons/render/built-in.js'
import { renderDnsExemptions } from '../../../src/features/addons/render/policy-exemptions.js'
import { findNetworkPolicy } from '../../../src/observe/restrictions.js'
import { clusterObjects } from '../../../src/render/addons.js'
import { demo } from '../../support/demo.js'

const addons = { networkPolicies: true, metricsServer: true, localStorage: true }
const cluster = { ...demo, addons, loadBalancer: { addressPool: ['10.99.0.200/29'] } }

it('every workload of quorate in the pod network is exempt from the start, except CoreDNS', () => {
  const objects = [...clusterObjects(cluster), ...builtInObjects(cluster)]
  const policies = objects.filter(({ kind }) => kind === 'NetworkPolicy')
  const workloads = objects.filter(({ spec }) => spec?.template && !spec.template.spec.hostNetwork)

  const isExempt = (workload) =>
    policies.some(
      ({ metadata, spec }) =>
        metadata.namespace === workload.metadata.namespace &&
        matchesLabelSelector(spec.podSelector, workload.spec.template.metadata.labels),
    )

  expect(workloads.filter((each) => !isExempt(each)).map(({ metadata }) => metadata.name)).toEqual([
    'coredns',
  ])
})

const policy = (spec, name = 'own') => ({ metadata: { name }, spec: { podSelector: {}, ...spec } })
const denyAll = policy({ policyTypes: ['Ingress', 'Egress'] })
const dnsPort = [{ ports: [{ port: 53, protocol: 'UDP' }] }]

it.each([
  ['no policy', [], undefined],
  ['a policy for other pods', [policy({ podSelector: { matchLabels: { a: 'b' } } })], undefined],
  ['default deny', [denyAll], ['Ingress', 'Egress']],
  ['a manifest without policyTypes', [policy({})], ['Ingress']],
  ['default deny, and a rule for its queries', [denyAll, policy({ ingress: dnsPort })], ['Egress']],
  ['rules for both', [denyAll, policy({ ingress: dnsPort, egress: dnsPort })], undefined],
  ['its own exemption', [denyAll, ...renderDnsExemptions([denyAll])], ['Ingress', 'Egress']],
  ['only its own exemption', renderDnsExemptions([denyAll]), undefined],
])('the exemption of CoreDNS with %s', (_, policies, directions) => {
  expect(renderDnsExemptions(policies)[0]?.spec.policyTypes).toEqual(directions)
})

it.each([
  ['quorate-system', ['quorate-exempts-test-pods'], undefined],
  ['quorate-system', ['deny', 'quorate-exempts-test-pods'], undefined],
  ['quorate-system', ['deny'], 'quorate-system/deny'],
  ['kube-system', ['quorate-exempts-metrics-server'], undefined],
  ['kube-system', ['quorate-exempts-metrics-server', 'zone'], 'kube-system/zone'],
])('in %s with %j, a timeout is blamed on %s', async (namespace, names, blamed) => {
  const client = { list: async () => ({ items: names.map((name) => policy({}, name)) }) }
  expect(await findNetworkPolicy(client, namespace, {})).toBe(blamed)
})
