import { describe, expect, it } from 'vitest'
import type { Cluster } from '../../../../src/model/cluster.js'
import type { Baseline } from '../../../../src/operate/change/baseline.js'
import { validateNetworkChange } from '../../../../src/operate/reconcile/versions/network-change.js'
import { demo } from '../../../support/demo.js'
import { buildBaseline, failingCheck } from '../../support/baseline.js'
import { buildChangeRecord } from '../../support/state-root.js'

const running: Cluster = { ...demo, kubernetesVersion: 'v1.36.3' }
const upgraded: Cluster = { ...demo, kubernetesVersion: 'v1.37.3' }

const networkEdits = {
  'spec.balancer': { balancer: 'node-local' },
  'spec.endpoint.address': { endpoint: { ...demo.endpoint, address: '10.99.0.9' } },
  'spec.endpoint.port': { endpoint: { ...demo.endpoint, port: 8443 } },
  'spec.network.plugin': { network: { ...demo.network, plugin: { kind: 'none' } } },
  'spec.network.encapsulation': { network: { ...demo.network, encapsulation: 'vxlan' } },
  'spec.dns.enabled': { dns: { ...demo.dns, enabled: false } },
  'spec.kubeProxy.enabled': { kubeProxy: { enabled: false } },
}

const edit = networkEdits['spec.balancer']

/** The fields for which the change from `running` to `cluster` is refused. */
const listRefusedFields = (cluster, overrides: Partial<Baseline> = {}, from = running) =>
  validateNetworkChange(buildBaseline({ kind: 'apply' }, { cluster, ...overrides }, from)).map(
    ({ data }) => data.fields,
  )

const unfinished = (cluster): Partial<Baseline> => ({
  intended: buildChangeRecord(cluster, { generation: 2 }),
  files: [running, cluster],
})

it.each(Object.entries(networkEdits))('%s changes alone, not with the version', (field, spec) => {
  expect(listRefusedFields({ ...running, ...spec })).toEqual([])
  expect(listRefusedFields({ ...upgraded, ...spec })).toEqual([field])
  expect(listRefusedFields({ ...running, ...spec }, {}, upgraded)).toEqual([field])
})

it('an upgrade may change other settings and machines', () => {
  const kubelet = { config: { maxPods: 77 } }
  const machines = demo.machines.slice(0, -1)

  expect(listRefusedFields({ ...upgraded, kubelet, machines })).toEqual([])
})

it('replacing the binaries that a takeover has kept counts as an upgrade', () => {
  const keep = { kubelet: '/usr/bin/kubelet' }
  const adopted = { ...running, machines: running.machines.map((host) => ({ ...host, keep })) }

  expect(listRefusedFields({ ...running, ...edit }, {}, adopted)).toEqual(['spec.balancer'])
  expect(listRefusedFields({ ...adopted, ...edit }, {}, adopted)).toEqual([])
})

it('an upgrade does not start during an unfinished change of the network', () => {
  const records = unfinished({ ...running, ...edit })

  expect(listRefusedFields({ ...upgraded, ...edit }, records)).toEqual(['spec.balancer'])
  expect(listRefusedFields(upgraded, records)).toEqual(['spec.balancer'])
  expect(listRefusedFields({ ...running, ...edit }, records)).toEqual([])
})

describe('during an unfinished upgrade', () => {
  const cluster = { ...upgraded, ...edit }

  it('no change of the network starts', () => {
    expect(listRefusedFields(cluster, unfinished(upgraded))).toEqual(['spec.balancer'])
    expect(listRefusedFields(upgraded, unfinished(upgraded))).toEqual([])
  })

  it('one that has begun continues, or goes back', () => {
    for (const file of [cluster, upgraded, running]) {
      expect(listRefusedFields(file, unfinished(cluster))).toEqual([])
    }
  })

  it.each([
    ['the endpoint is down', { checks: [failingCheck('endpoint/answers')] }],
    ['a machine is replaced', { intent: { kind: 'apply', machines: ['w-1'] } }],
    ['a machine is removed', { cluster: { ...cluster, machines: demo.machines.slice(0, -1) } }],
  ])('one starts if %s, because it may be the repair', (_, overrides) => {
    expect(listRefusedFields(cluster, { ...unfinished(upgraded), ...overrides })).toEqual([])
  })
})
