import { describe, expect, it } from 'vitest'
import type { BalancedApiAddress, Cluster } from '../../src/model/cluster.js'
import { renderHaproxy } from '../../src/render/haproxy.js'
import { renderKubeadmConfig, withoutEndpoint } from '../../src/render/kubeadm.js'
import { renderKeepalived } from '../../src/virtual-ip/keepalived/config.js'
import { fast, named, stacked } from './support/clusters.js'

const previous: BalancedApiAddress = { address: '10.99.0.10', port: 6443, virtualRouterId: 77 }
const next: BalancedApiAddress = { address: '10.99.0.9', port: 6443, virtualRouterId: 78 }

const withEndpoint = (
  { virtualRouterId, ...endpoint }: BalancedApiAddress,
  ...also: BalancedApiAddress[]
): Cluster =>
  stacked({ endpoint: { ...endpoint, ...(also.length > 0 ? { also } : {}) }, virtualRouterId })

const [before, ...steps] = [
  withEndpoint(previous),
  withEndpoint(previous, next),
  withEndpoint(next, previous),
  withEndpoint(next),
] as [Cluster, ...Cluster[]]

const listVrrpInstances = (cluster: Cluster): string[] =>
  renderKeepalived(cluster, named(cluster, 'lb-1'), fast, 'eth0')
    .split('vrrp_instance ')
    .slice(1)
    .map(
      (text) =>
        `${text.split(' ')[0]} ${/virtual_router_id \d+/.exec(text)} ${/[\d.]+\/32/g.exec(text)}`,
    )
    .sort()

describe('the move to another endpoint', () => {
  it('never changes the VRRP instance of an address, so that exactly one balancer has it', () => {
    const [oldInstance, newInstance] = [
      'api-10.99.0.10 virtual_router_id 77 10.99.0.10/32',
      'api-10.99.0.9 virtual_router_id 78 10.99.0.9/32',
    ]

    expect([before, ...steps].map(listVrrpInstances)).toEqual([
      [oldInstance],
      [oldInstance, newInstance],
      [oldInstance, newInstance],
      [newInstance],
    ])
  })

  it('lets load balancers listen on both addresses', () => {
    const binds = steps.map(
      (step) =>
        renderHaproxy(step, named(step, 'lb-1'), fast).match(
          /^ {2}(bind|presetenv) .*10\.99\.0\.\d+:6443.*$/gm,
        )?.length,
    )

    expect(binds).toEqual([2, 2, 1])
  })

  it('restarts no control plane', () => {
    const configs = [before, ...steps].map((cluster) =>
      renderKubeadmConfig(cluster, named(cluster, 'cp-1'), fast, { lab: true }),
    )
    expect(new Set(configs).size).toBe(4)
    expect(new Set(configs.map(withoutEndpoint)).size).toBe(1)
  })
})
