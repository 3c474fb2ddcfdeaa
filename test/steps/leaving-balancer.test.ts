import { expect, it } from 'vitest'
import { findBalancerRemovalBlocker } from '../../src/steps/leaving-balancer.js'

const buildCluster = (balancer: string, ...lastOctets: number[]) => ({
  balancer,
  machines: lastOctets.map((lastOctet, i) => ({
    name: `lb-${i + 1}`,
    address: `10.0.0.${lastOctet}`,
    roles: ['balancer'],
  })),
})

it.each([
  ['haproxy-pacemaker', [1, 2, 13], undefined],
  ['haproxy-pacemaker', [1, 12, 13], 'Q4610'],
  ['haproxy-keepalived', [1, 12, 13], undefined],
])(
  'with %s, the hosts 1, 2 and 3 that become %j are refused with %s',
  async (balancer, lastOctets, code) => {
    const [before, cluster] = [
      buildCluster(balancer, 1, 2, 3),
      buildCluster(balancer, ...lastOctets),
    ]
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
