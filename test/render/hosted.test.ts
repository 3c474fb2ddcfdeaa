import { describe, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { guestRouteFiles, needsGuestRoutes } from '../../src/features/hosted/render/guest-routes.js'
import { type HostedSecrets, hostedNamespace } from '../../src/features/hosted/render/names.js'
import { hostedDigest, hostedObjects } from '../../src/features/hosted/render/objects.js'
import type { Cluster, HostedService } from '../../src/model/cluster.js'
import { apiEndpoints, endpointUrl } from '../../src/render/endpoint.js'
import { renderNodeLocal } from '../../src/render/node-local.js'
import { networkFiles } from '../../src/render/routes.js'
import { renderSysctl } from '../../src/render/sysctl.js'
import { base, colocated, fast, getTestPodCidr, named } from './support/clusters.js'

const host = colocated({ name: 'host' })

const machine = (name: string, lastOctet: number, role: 'etcd' | 'worker') => ({
  name,
  address: `10.99.0.${lastOctet}`,
  roles: [role],
})

const guest = (
  service: HostedService = { type: 'NodePort', port: 30443 },
  replicas = 3,
): Cluster => {
  const plain = base([
    machine('e-1', 41, 'etcd'),
    machine('e-2', 42, 'etcd'),
    machine('e-3', 43, 'etcd'),
    machine('g-1', 51, 'worker'),
  ])

  return {
    ...plain,
    name: 'guest',
    endpoint: { address: '10.99.0.40', port: 6443 },
    balancer: 'node-local',
    network: { ...plain.network, podSubnet: '10.245.0.0/16', serviceSubnet: '10.97.0.0/16' },
    hosted: { host, hostFile: '/host.yaml', replicas, service },
  }
}

const secrets: HostedSecrets = {
  'kube-apiserver': { 'apiserver.key': 'a secret of the server' },
  'kube-controller-manager': { 'ca.key': 'a secret of the authority' },
  'kube-scheduler': { 'scheduler.conf': 'a secret of the scheduler' },
}

const renderObjects = (cluster: Cluster, files = secrets) => {
  if (!cluster.hosted) throw new Error('not hosted')
  return hostedObjects(cluster, cluster.hosted, fast, files)
}

describe('the objects of a hosted control plane', () => {
  it('match the golden file', async () => {
    await expect(
      renderObjects(guest())
        .map((object) => stringify(object, { lineWidth: 0 }))
        .join('---\n'),
    ).toMatchFileSnapshot('golden/hosted-objects.golden')
  })

  it('contain keys only in Secrets', () => {
    const text = JSON.stringify(renderObjects(guest()).filter((object) => object.kind !== 'Secret'))
    for (const file of Object.values(secrets).flatMap((files) => Object.values(files))) {
      expect(text).not.toContain(file)
      expect(text).not.toContain(Buffer.from(file).toString('base64'))
    }
  })

  it('restart only the pods of the component whose keys changed', () => {
    const objects = renderObjects(guest(), {
      ...secrets,
      'kube-scheduler': { 'scheduler.conf': 'another' },
    })

    const before = new Map(
      renderObjects(guest()).map((object) => [
        `${object.kind} ${object.metadata.name}`,
        object.metadata.annotations?.[hostedDigest],
      ]),
    )

    const changedObjects = objects.filter(
      (object) =>
        before.get(`${object.kind} ${object.metadata.name}`) !==
        object.metadata.annotations?.[hostedDigest],
    )

    expect(changedObjects.map((object) => `${object.kind} ${object.metadata.name}`)).toEqual([
      'Secret kube-scheduler',
      'Deployment kube-scheduler',
    ])
  })

  it('have at most as many pods as the host cluster has nodes', () => {
    const replicas = renderObjects(guest(undefined, 7)).flatMap((object) =>
      object.kind === 'Deployment' ? [(object.spec as { replicas: number }).replicas] : [],
    )
    expect(replicas).toEqual([3, 3, 3])
  })

  it('request one address from the pool of the host cluster', () => {
    const service = renderObjects(guest({ type: 'LoadBalancer', address: '10.99.0.200' })).find(
      (object) => object.kind === 'Service',
    )
    expect(service?.metadata.annotations?.['metallb.io/loadBalancerIPs']).toBe('10.99.0.200')
    expect(service?.spec).toMatchObject({
      type: 'LoadBalancer',
      externalTrafficPolicy: 'Local',
      ports: [{ port: 6443 }],
    })
  })

  it('are in a namespace with a short enough name', () => {
    expect(hostedNamespace('guest')).toBe('quorate-guest')
    expect(hostedNamespace(`${'a'.repeat(54)}-b`)).toMatch(/^[a-z0-9-]{1,63}(?<!-)$/)
  })
})

describe('the addresses of a hosted control plane', () => {
  it('are every node of the host cluster, or one address', () => {
    expect(
      apiEndpoints(guest()).map(
        (endpoint) => `${endpoint.name} ${endpoint.address}:${endpoint.port}`,
      ),
    ).toEqual(['m-1 10.99.0.21:30443', 'm-2 10.99.0.22:30443', 'm-3 10.99.0.23:30443'])

    const balanced = guest({ type: 'LoadBalancer', address: '10.99.0.200' })
    expect(apiEndpoints(balanced)).toEqual([{ name: 'host', address: '10.99.0.200', port: 6443 }])
    expect([endpointUrl(guest()), endpointUrl(balanced)]).toEqual([
      'https://10.99.0.21:30443',
      'https://10.99.0.200:6443',
    ])
  })

  it('are used by the proxy of each node, which has the endpoint address for its pods', () => {
    const proxy = renderNodeLocal(guest(), named(guest(), 'g-1'), fast)
    expect(proxy).toContain('bind 10.99.0.40:6443 transparent')
    expect(proxy).toMatch(/server m-2 10\.99\.0\.22:30443 check check-ssl verify required/)

    const settings = (name: string) =>
      String(
        networkFiles(guest(), named(guest(), name), getTestPodCidr).find(
          ({ path }) => path === '/etc/quorate/network',
        )?.content,
      )

    expect(settings('g-1')).toContain('API_ADDRESS=10.99.0.40\n')
    expect(settings('e-1')).not.toContain('10.99.0.40')
    expect(renderSysctl(guest(), named(guest(), 'g-1'))).toContain('arp_ignore = 3')
    expect(renderSysctl(guest(), named(guest(), 'e-1'))).not.toContain('arp_ignore')
  })

  it('reach its pods with routes on the nodes of the host cluster, if both are on one network segment', async () => {
    const cluster = guest()
    if (!cluster.hosted) throw new Error('not hosted')

    expect(needsGuestRoutes(cluster, cluster.hosted)).toBe(true)

    const remoteHost = { ...host, network: { ...host.network, machineSubnet: '10.98.0.0/24' } }
    expect(needsGuestRoutes(cluster, { ...cluster.hosted, host: remoteHost })).toBe(false)
    await expect(
      guestRouteFiles(cluster)
        .map((file) => `# ${file.path}\n${String(file.content)}`)
        .join('\n'),
    ).toMatchFileSnapshot('golden/guest-routes.golden')
  })
})
