import { expect, it } from 'vitest'
import { findFailoverCauses, findWeaknesses } from '../../../src/drill/report/application-causes.js'

const url = 'http://web.shop/'
const covered = { pod: 'b', machine: 'w-2', ready: true, hasReadinessProbe: true }
const exempt = { ...covered, pod: 'a', machine: 'w-1', failoverExemption: 'of this' }

it.each([
  [['w-1'], ['pod a is exempt from fast failover, because of this']],
  [['w-2'], []],
  [['lb-1'], []],
  [['w-1', 'w-2'], []],
])('after the loss of %j, names the exemptions %j', (victims, expected) => {
  const causes = findFailoverCauses({ url, replicas: [exempt, covered] }, victims)
  expect(causes.map(({ says }) => says)).toEqual(expected)
})

it('names an exemption as a risk only if a replica on another machine could take over', () => {
  const listKinds = (replicas) => findWeaknesses({ url, replicas }).map(({ kind }) => kind)

  expect(listKinds([exempt, covered])).toEqual(['exempt-from-fast-failover'])
  expect(listKinds([exempt])).toEqual(['one-replica'])
})
