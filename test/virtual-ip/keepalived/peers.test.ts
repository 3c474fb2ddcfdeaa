import { expect, it } from 'vitest'
import type { Cluster, MachineSpec } from '../../../src/model/cluster.js'
import { renderKeepalived, withPeers } from '../../../src/virtual-ip/keepalived/config.js'
import { colocated, fast, named, stacked } from '../../render/support/clusters.js'

const lb3: MachineSpec = { ...named(stacked(), 'lb-2'), name: 'lb-3', address: '10.99.0.13' }

const render = (cluster: Cluster, name: string): string =>
  renderKeepalived(cluster, named(cluster, name), fast, 'eth0')

it.each<[string, Cluster, Cluster]>([
  ['a third balancer', stacked(), stacked({ machines: [...stacked().machines, lb3] })],
  [
    'the second one, for which the messages change from multicast to unicast',
    colocated({ machines: colocated().machines.slice(0, 1) }),
    colocated(),
  ],
  [
    'an additional address',
    stacked({
      endpoint: {
        address: '10.99.0.10',
        port: 6443,
        also: [{ address: '10.99.0.9', port: 6443, virtualRouterId: 78 }],
      },
    }),
    stacked({
      endpoint: {
        address: '10.99.0.10',
        port: 6443,
        also: [{ address: '10.99.0.9', port: 6443, virtualRouterId: 78 }],
      },
      machines: [...stacked().machines, lb3],
    }),
  ],
])('a running balancer gets new peers as in its next configuration: %s', (_, before, after) => {
  const [first] = before.machines.filter((machine) => machine.roles.includes('balancer'))
  const name = first?.name ?? ''
  const config = withPeers(render(before, name), after, named(after, name))
  expect(config).toBe(render(after, name))
  expect(withPeers(config, after, named(after, name))).toBe(config)
})

it('a balancer that will leave stays a peer until then', () => {
  const after = stacked({
    machines: [...stacked().machines.filter((machine) => machine.name !== 'lb-2'), lb3],
  })
  const config = withPeers(render(stacked(), 'lb-1'), after, named(after, 'lb-1'))

  expect(config).toContain(
    `  unicast_peer {\n    10.99.0.13\n    ${named(stacked(), 'lb-2').address}\n  }`,
  )
})
