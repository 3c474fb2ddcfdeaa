import { expect, it } from 'vitest'
import { checks } from '../../src/check/registry.js'
import { clusterWithBackups as demo, healthyObserved } from './support/healthy.js'

const evaluate = (firstMemberOverrides = {}) => {
  const observed = healthyObserved(demo)
  const etcd = observed.etcd.map(({ hash: _, ...member }, i) => ({
    ...member,
    dbSizeBytes: 2e9,
    ...(i === 0 ? firstMemberOverrides : {}),
  }))

  return checks.find(({ id }) => id === 'etcd/equal-hash').evaluate(demo, { ...observed, etcd })
}

it('relies on the comparison by etcd itself for large databases, and says so', () => {
  expect(evaluate()).toMatchObject({
    verdict: 'True',
    evidence: expect.stringContaining('quorate does not compare databases above 128 MiB'),
  })
  expect(evaluate({ alarms: [{ memberId: 'a', alarm: 'CORRUPT' }] }).verdict).toBe('Unknown')
  expect(evaluate({ reachable: false }).verdict).toBe('Unknown')
})
