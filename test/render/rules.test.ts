import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { parseAllDocuments } from 'yaml'
import { getAddressAt } from '../../src/base/ipv4.js'
import type { Cluster, MachineSpec } from '../../src/model/cluster.js'
import { clusterObjects } from '../../src/render/addons.js'
import { dnsReplicas } from '../../src/render/coredns-scheduling.js'
import {
  getNodeProxyEndpoint,
  getPodApiEndpoint,
  getProxyBinding,
  kubeletServerUrl,
} from '../../src/render/endpoint.js'
import { etcdClusterToken, initialCluster } from '../../src/render/etcd.js'
import { renderHaproxy } from '../../src/render/haproxy.js'
import {
  getRoleTaints,
  renderApiServerAddress,
  renderEtcdPatch,
  renderKubeadmConfig,
  withoutEndpoint,
  withoutImageTags,
} from '../../src/render/kubeadm.js'
import { machineFiles } from '../../src/render/machine-files.js'
import type { RenderOptions } from '../../src/render/options.js'
import { networkFiles } from '../../src/render/routes.js'
import { dnsServiceIp, kubernetesServiceIp } from '../../src/render/subnet.js'
import { renderSysctl } from '../../src/render/sysctl.js'
import {
  getVrrpPriority,
  masterDownMs,
  renderKeepalived,
} from '../../src/virtual-ip/keepalived/config.js'
import {
  base,
  colocated,
  externalEtcd,
  fast,
  getTestPodCidr,
  named,
  stacked,
} from './support/clusters.js'

const balancersOnly = (count: number): Cluster =>
  base(
    Array.from(
      { length: count },
      (_, i): MachineSpec => ({
        name: `lb-${i}`,
        address: `10.99.0.${i + 11}`,
        roles: ['balancer'],
      }),
    ),
  )

describe('balancers', () => {
  it('have the same haproxy.cfg, so that a takeover changes nothing', () => {
    const cluster = stacked()
    expect(renderHaproxy(cluster, named(cluster, 'lb-1'), fast)).toBe(
      renderHaproxy(cluster, named(cluster, 'lb-2'), fast),
    )
  })

  it('have different priorities in decreasing order, below that of an address owner', () => {
    fc.assert(
      fc.property(fc.integer({ min: 1, max: 12 }), (count) => {
        const cluster = balancersOnly(count)
        const priorities = cluster.machines.map((machine) => getVrrpPriority(cluster, machine))
        expect(new Set(priorities).size).toBe(count)
        expect(priorities).toEqual([...priorities].sort((a, b) => b - a))
        for (const priority of priorities) expect(priority).toBeGreaterThan(0)
        for (const priority of priorities) expect(priority).toBeLessThan(255)
      }),
    )
  })

  it('list every peer except themselves', () => {
    const cluster = balancersOnly(3)
    const text = renderKeepalived(cluster, named(cluster, 'lb-1'), fast, 'eth0')
    expect(text).toContain('unicast_src_ip 10.99.0.12')
    expect(/unicast_peer \{([^}]*)\}/.exec(text)?.[1]?.trim().split(/\s+/)).toEqual([
      '10.99.0.11',
      '10.99.0.13',
    ])
  })

  it('calculate the time before a takeover according to the standard', () => {
    expect(masterDownMs(fast, 250)).toBeCloseTo(302.3, 1)
    expect(masterDownMs({ ...fast, vrrpAdvertMs: 1000 }, 100)).toBeCloseTo(3609, 0)
  })

  it('run haproxy on the right address', () => {
    const local = stacked({ balancer: 'node-local' })
    const listBindings = (cluster: Cluster): string[] =>
      cluster.machines.map(
        (machine) => `${machine.name} ${getProxyBinding(cluster, machine) ?? '-'}`,
      )

    expect(listBindings(stacked()).filter((binding) => !binding.endsWith('-'))).toEqual([
      'lb-1 virtual-ip',
      'lb-2 virtual-ip',
    ])
    expect(listBindings(local).filter((binding) => binding.endsWith('loopback')).length).toBe(5)
    expect(
      listBindings(stacked({ balancer: 'external' })).every((binding) => binding.endsWith('-')),
    ).toBe(true)
  })
})

describe('the path from pods to the API', () => {
  it('is the endpoint or the proxy on their node; a single API server publishes its own address', () => {
    const describeRoute = (cluster: Cluster): string => {
      const endpoint = getPodApiEndpoint(cluster)
      return `${endpoint ? `${endpoint.address}:${endpoint.port}` : '-'} ${getNodeProxyEndpoint(cluster)?.address ?? '-'}`
    }

    const local = stacked({ balancer: 'node-local' })
    expect(describeRoute(stacked())).toBe('10.99.0.10:6443 -')
    expect(describeRoute(stacked({ balancer: 'external' }))).toBe('10.99.0.10:6443 -')
    expect(describeRoute(local)).toBe('192.0.2.1:7443 192.0.2.1')
    expect(
      describeRoute({
        ...local,
        machines: local.machines.filter(({ name }) => !/cp-[23]/.test(name)),
      }),
    ).toBe('- -')
  })
})

describe('kubeadm files', () => {
  const documents = (cluster: Cluster, name: string): Record<string, unknown>[] =>
    parseAllDocuments(renderKubeadmConfig(cluster, named(cluster, name), fast, { lab: true })).map(
      (document) => document.toJS() as Record<string, unknown>,
    )

  it('differ between control planes only in settings of the machine', () => {
    const cluster = stacked()
    const [, ...first] = documents(cluster, 'cp-1')
    const [, ...second] = documents(cluster, 'cp-2')
    expect(first).toEqual(second)
  })

  it('use different addresses for API server and proxy on one machine', () => {
    // Even without a proxy, because a later change of the balancer must not wait for a port.
    for (const [cluster, name, address] of [
      [colocated(), 'm-2', '10.99.0.22'],
      [stacked(), 'cp-1', '10.99.0.21'],
    ] as const) {
      const text = renderApiServerAddress(named(cluster, name))
      expect(text).toContain(`value: --bind-address=${address}\n`)
      expect(renderKubeadmConfig(cluster, named(cluster, name), fast, { lab: true })).not.toContain(
        'bind-address',
      )
    }
  })

  it('never create a new etcd cluster twice, and do not contain other members, whose changes would restart this one', () => {
    const text = renderKubeadmConfig(stacked(), named(stacked(), 'cp-3'), fast, { lab: true })
    expect(text).toContain('- name: initial-cluster-state\n        value: existing')
    expect(text).not.toMatch(/name: initial-cluster\n/)
    expect(initialCluster(stacked()).split(',')).toHaveLength(3)
  })

  it('do not depend on the order of the machines in the file, which would restart the API servers', () => {
    const cluster = externalEtcd()
    const reordered = { ...cluster, machines: cluster.machines.toReversed() }
    const renderConfig = (spec: typeof cluster) =>
      withoutEndpoint(renderKubeadmConfig(spec, named(spec, 'cp-1'), fast, { lab: true }))

    expect(renderConfig(reordered)).toBe(renderConfig(cluster))
  })

  it('restart the etcd member in order with another minor version of the kubelet, but not with a patch release', () => {
    const [first, patched, next] = ['v1.36.3', 'v1.36.4', 'v1.37.3'].map((kubernetesVersion) =>
      renderEtcdPatch({ ...stacked(), kubernetesVersion }, {}),
    )
    expect(patched).toBe(first)
    expect(next).not.toBe(first)
  })

  it('restart nothing for the tags of images, so that etcd and CoreDNS can be updated alone', () => {
    const config = renderKubeadmConfig(stacked(), named(stacked(), 'cp-1'), fast, { lab: true })
    const earlier = config.replaceAll(/imageTag: .*/g, 'imageTag: v1.0.0')
    expect(earlier).not.toBe(config)
    expect(withoutImageTags(earlier)).toBe(withoutImageTags(config))
  })

  it('taint control planes only when there are workers', () => {
    expect(getRoleTaints(stacked(), named(stacked(), 'cp-1'))).toHaveLength(1)
    expect(getRoleTaints(stacked(), named(stacked(), 'w-1'))).toEqual([])
    expect(getRoleTaints(colocated(), named(colocated(), 'm-1'))).toEqual([])
  })

  it('leave the assignment of pod subnets to a controller unless quorate sets the routes', () => {
    const foreign = stacked()
    foreign.network.plugin = { kind: 'none' }
    expect(renderKubeadmConfig(foreign, named(foreign, 'cp-1'), fast, { lab: true })).not.toContain(
      'allocate-node-cidrs',
    )
  })

  it('send packets on bridges through the firewall only for another network plugin', () => {
    const bridges = 'net.bridge.bridge-nf-call-iptables = 1'
    const other = stacked()
    other.network.plugin = { kind: 'none' }
    expect(renderSysctl(other, named(other, 'w-1'))).toContain(bridges)
    expect(renderSysctl(stacked(), named(stacked(), 'w-1'))).not.toContain(bridges)
  })

  it('limit the threads of every Go process on shared CPUs, but not on hosts', () => {
    const files = (cluster: Cluster, name: string, options: RenderOptions): string =>
      machineFiles(cluster, named(cluster, name), fast, { ...options, iface: 'host0' })
        .map((file) => String(file.content))
        .join('')

    const countLimits = (text: string): number => text.split('GOMAXPROCS').length - 1
    // kubelet, containerd; in kubeadm's file: API server, controller-manager, scheduler, etcd.
    expect(countLimits(files(stacked(), 'cp-1', { lab: true, goThreads: 1 }))).toBe(6)
    expect(countLimits(files(stacked(), 'w-1', { lab: true, goThreads: 1 }))).toBe(2)
    expect(countLimits(files(externalEtcd(), 'etcd-1', { lab: true, goThreads: 1 }))).toBe(1)
    expect(countLimits(files(stacked(), 'cp-1', { lab: false }))).toBe(0)
  })

  it('let an API server use separate etcd members while the one beside it has joined, and remove the flag when it uses that one', () => {
    const member = { name: 'e-1', address: '10.9.9.8', roles: ['etcd' as const] }
    const cluster = stacked()

    const renderDuringMove = (usedFrom: 'stacked' | 'external-etcd'): string => {
      const mixedCluster: Cluster = {
        ...cluster,
        machines: [...cluster.machines, member],
        etcd: { usedFrom },
      }

      return renderKubeadmConfig(mixedCluster, named(mixedCluster, 'cp-1'), fast, { lab: false })
    }

    expect(renderDuringMove('external-etcd')).toContain('dataDir: /var/lib/etcd')
    expect(renderDuringMove('external-etcd')).toContain(
      '- name: etcd-servers\n      value: https://10.9.9.8:2379\n',
    )
    expect(renderDuringMove('stacked')).not.toContain('etcd-servers')
  })

  it("contain the user's etcd with its prefix", () => {
    const paths = { caFile: 'a', certFile: 'b', keyFile: 'c' }
    const cluster = stacked({
      etcd: { external: { endpoints: ['https://10.9.9.9:2379'], prefix: '/blue', ...paths } },
    })
    const text = renderKubeadmConfig(cluster, named(cluster, 'cp-1'), fast, { lab: false })

    expect(text).toContain('- https://10.9.9.9:2379')
    expect(text).toContain('- name: etcd-prefix\n      value: /blue')
    expect(text).not.toContain('initial-cluster')
  })
})

describe('names and addresses', () => {
  it('count addresses from both ends of a subnet', () => {
    expect([kubernetesServiceIp('10.96.0.0/12'), dnsServiceIp('10.96.0.0/16')]).toEqual([
      '10.96.0.1',
      '10.96.0.10',
    ])
    expect([getAddressAt('10.99.0.0/24', -2), getAddressAt('192.168.255.0/23', 511)]).toEqual([
      '10.99.0.254',
      '192.168.255.255',
    ])

    fc.assert(
      fc.property(fc.integer({ min: 8, max: 30 }), fc.nat(), (length, seed) => {
        const n = seed % 2 ** (32 - length)
        const [a = 0, b = 0, c = 0, d = 0] = getAddressAt(`10.0.0.0/${length}`, n)
          .split('.')
          .map(Number)

        expect(((a - 10) * 256 + b) * 65_536 + c * 256 + d).toBe(n)
      }),
    )
  })

  it('create a unique token for each cluster, the same on every call', () => {
    expect(etcdClusterToken(stacked())).toBe(etcdClusterToken(stacked()))
    expect(etcdClusterToken(stacked())).not.toBe(etcdClusterToken(stacked({ name: 'other' })))
    expect(etcdClusterToken(stacked())).toMatch(/^[\w-]+$/)
  })

  it('use the right API server for each kubelet', () => {
    expect(kubeletServerUrl(externalEtcd(), named(externalEtcd(), 'cp-2'))).toBe(
      'https://10.99.0.22:6443',
    )
    expect(kubeletServerUrl(externalEtcd(), named(externalEtcd(), 'w-1'))).toBe(
      'https://10.99.0.10:6443',
    )
  })

  it('have routes to every other node and to no other machine', () => {
    const routes = (name: string) =>
      networkFiles(stacked(), named(stacked(), name), getTestPodCidr).find(
        ({ path }) => path === '/etc/quorate/pod-routes',
      )?.content

    const others = ['21', '22', '23', '32'].map((n) => `10.244.${n}.0/24 via 10.99.0.${n}\n`)
    expect(routes('w-1')).toBe(`${others.join('')}unreachable 10.244.31.0/24 metric 1000\n`)
    expect(routes('lb-1')).toBeUndefined()
  })
})

describe('cluster objects', () => {
  const find = (cluster: Cluster, kind: string, name: string): Record<string, unknown> => {
    const match = clusterObjects(cluster).find(
      (object) => object.kind === kind && object.metadata.name === name,
    )
    if (!match) throw new Error(`no ${kind} ${name}`)
    return match
  }

  it('have names that are unique by kind and namespace', () => {
    const keys = clusterObjects(stacked()).map(
      (object) => `${object.kind} ${object.metadata.namespace ?? ''} ${object.metadata.name}`,
    )
    expect(new Set(keys).size).toBe(keys.length)
  })

  it('have enough DNS replicas, on different machines if possible', () => {
    expect([1, 7, 32, 33, 100].map(dnsReplicas)).toEqual([1, 2, 2, 3, 7])

    const getDnsScheduling = (cluster: Cluster): [number, string] => {
      const spec = find(cluster, 'Deployment', 'coredns').spec as {
        replicas: number
        template: { spec: { topologySpreadConstraints: { whenUnsatisfiable: string }[] } }
      }

      return [
        spec.replicas,
        spec.template.spec.topologySpreadConstraints[0]?.whenUnsatisfiable ?? '',
      ]
    }

    expect(getDnsScheduling(stacked({ dns: { replicas: 3 } }))).toEqual([3, 'DoNotSchedule'])
    expect(
      getDnsScheduling(
        base([{ name: 'one', address: '10.99.0.2', roles: ['control-plane', 'etcd'] }]),
      ),
    ).toEqual([2, 'ScheduleAnyway'])
  })

  it('contain no secret, and no token for the probe', () => {
    expect(clusterObjects(stacked()).some((object) => object.kind === 'Secret')).toBe(false)
    expect(JSON.stringify(find(stacked(), 'DaemonSet', 'probe'))).toContain(
      '"automountServiceAccountToken":false',
    )
  })
})

it('a host of the RHEL family gets the paths, users and unit types of its packages', () => {
  const renderAllFiles = (balancer, family) => {
    const cluster = { ...stacked(), balancer }
    const files = cluster.machines.flatMap((machine) =>
      machineFiles(cluster, machine, fast, { lab: false, isHost: true, iface: 'eth0', family }),
    )

    return files.map(({ path, content }) => `${path}\n${content}`).join('\n')
  }

  const debianPattern = /www-data|modules-enabled|\/etc\/default|needrestart/g
  expect(new Set(renderAllFiles('nginx-keepalived', undefined).match(debianPattern)).size).toBe(4)
  expect(renderAllFiles('nginx-keepalived', 'rhel').match(debianPattern)).toBeNull()
  expect(renderAllFiles('haproxy-keepalived', 'rhel')).toMatch(
    /haproxy.service.d.*^ExecStartPre=$.*keepalived.service.d.*^Type=exec$/ms,
  )
})
