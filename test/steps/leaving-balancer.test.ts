import { expect, it } from 'vitest'
import { findBalancerRemovalBlocker } from '../../src/steps/leaving-balancer.js'

const clusterOf = (balancer: string, ...lasts: number[]) => ({
  balancer,
  machines: lasts.map((last, i) => ({
    name: `lb-${i + 1}`,
    address: `10.0.0.${last}`,
    roles: ['balancer'],
  })),
})

it.each([
  ['haproxy-pacemaker', [1, 2, 13], undefined],
  ['haproxy-pacemaker', [1, 12, 13], 'Q4610'],
  ['haproxy-keepalived', [1, 12, 13], undefined],
])(
  'with %s, the hosts 1, 2 and 3 that become %j are refused with %s',
  async (balancer, lasts, code) => {
    const [before, cluster] = [clusterOf(balancer, 1, 2, 3), clusterOf(balancer, ...lasts)]
    const machines = before.machines.filter(
      (machine, i) => machine.address !== cluster.machines[i].address,
    )

    const refusal = await findBalancerRemovalBlocker(
      { cluster, inService: async () => true },
      { machines, running: [before] },
      'lb-3',
    )

    expect(refusal?.code).toBe(code)
  },
)
