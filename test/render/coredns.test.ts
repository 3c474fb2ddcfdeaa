import { expect, it } from 'vitest'
import { corednsObjects } from '../../src/render/coredns.js'
import { demo } from '../support/demo.js'

const nonWorkers = demo.machines.filter(({ roles }) => !roles.includes('worker'))

const worker = (n, overrides = {}) => ({
  name: `w-${n}`,
  address: `10.99.0.3${n}`,
  roles: ['worker'],
  ...overrides,
})

const renderPodSpec = (workers, replicas = 2) =>
  corednsObjects({
    ...demo,
    dns: { ...demo.dns, replicas },
    machines: [...nonWorkers, ...workers],
  }).find(({ kind }) => kind === 'Deployment').spec.template.spec

it.each([
  [2, 1],
  [3, 2],
])('prefers two workers for %i replicas, with at most %i on each', (replicas, maxSkew) => {
  const { affinity, topologySpreadConstraints } = renderPodSpec([worker(1), worker(2)], replicas)
  expect(JSON.stringify(affinity)).toContain(
    '"key":"node-role.kubernetes.io/control-plane","operator":"DoesNotExist"',
  )
  expect(JSON.stringify(affinity)).not.toContain('required')
  expect(topologySpreadConstraints[0]).toMatchObject({
    whenUnsatisfiable: 'DoNotSchedule',
    minDomains: 2,
    maxSkew,
  })
})

it('uses the control planes if fewer than two workers accept a replica', () => {
  for (const workers of [
    [],
    [worker(1)],
    [worker(1), worker(2, { taints: ['dedicated=db:NoSchedule'] })],
  ]) {
    const { affinity, topologySpreadConstraints } = renderPodSpec(workers)
    expect([affinity, topologySpreadConstraints[0].minDomains]).toEqual([undefined, undefined])
  }
})
