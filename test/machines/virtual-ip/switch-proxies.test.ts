import { describe, expect, it } from 'vitest'
import type { Role } from '../../../src/model/cluster.js'
import { clusters, ids, machine, started } from '../../support/lab/clusters.js'

const name = 't-three-machines'
const { file, killedAt, ok, ssh, upTwice, down } = clusters(name)
const allRoles: Role[] = ['control-plane', 'etcd', 'worker', 'balancer']
const buildMachines = (roles: Role[]) => [1, 2, 3].map((n) => machine(`m-${n}`, 20 + n, roles))

describe('three machines for everything', () => {
  const haproxy = file(name, { machines: buildMachines(allRoles) })
  const nodeLocal = file(
    name,
    {
      balancer: 'node-local',
      endpoint: { address: '10.99.0.21' },
      machines: buildMachines(['control-plane', 'etcd', 'worker']),
    },
    'node-local',
  )

  it('start with the proxies beside the API servers', async () => {
    expect(ids(await upTwice(haproxy))).toContain('virtual-ip/one-holder')
  })

  it('do not need the API server on the machine with the virtual IP', async () => {
    const before = JSON.parse((await ok(['status', haproxy, '-o', 'json'])).out) as {
      observed: { virtualIpHolders: string[] }
    }
    const holder = before.observed.virtualIpHolders[0] ?? ''
    const manifest = '/etc/kubernetes/manifests/kube-apiserver.yaml'

    await ssh(
      haproxy,
      holder,
      `mv ${manifest} /root/ && while pidof kube-apiserver >/dev/null; do sleep 0.2; done`,
    )

    await ok(['kubectl', '--file', haproxy, '--', 'get', 'nodes', '-o', 'name'])
    const after = JSON.parse((await ok(['status', haproxy, '-o', 'json'])).out) as {
      observed: { virtualIpHolders: string[] }
    }

    expect(after.observed.virtualIpHolders).toEqual([holder])

    await ssh(haproxy, holder, `mv /root/kube-apiserver.yaml ${manifest}`)
  })

  it('change to nginx, and to a proxy on every node', async () => {
    const nginx = file(
      name,
      { balancer: 'nginx-keepalived', machines: buildMachines(allRoles) },
      'nginx',
    )
    expect(ids(await upTwice(nginx))).not.toContain('balancer/backends')
    expect(await ssh(nginx, 'm-1', 'systemctl is-active nginx keepalived haproxy; true')).toBe(
      'active\nactive\ninactive\n',
    )

    const checks = ids(await upTwice(nodeLocal))
    expect(checks).toContain('endpoint/from-nodes')
    expect(checks).not.toContain('virtual-ip/one-holder')
    expect(await ssh(nodeLocal, 'm-1', 'systemctl is-active nginx keepalived haproxy; true')).toBe(
      'inactive\ninactive\nactive\n',
    )
  })

  it('change to a virtual IP and back while a pod requests the API, with only short failures', async () => {
    const query = 'curl -sk -m 1 -o /dev/null -w "%{http_code}\\n" https://10.96.0.1/readyz'
    await ssh(
      nodeLocal,
      'm-2',
      `setsid sh -c 'while :; do ${query}; sleep 0.05; done > /root/asked' > /dev/null 2>&1 < /dev/null & echo $! > /root/asking`,
    )

    for (const next of [haproxy, nodeLocal]) await ok(['up', next, '-o', 'json'])
    const codes = (await ssh(nodeLocal, 'm-2', 'kill -- -$(cat /root/asking); cat /root/asked'))
      .trim()
      .split('\n')

    expect(codes.length).toBeGreaterThan(50)
    // Each change restarts the proxy on the same node, which causes one to three failures. Without
    // moving pods to another proxy first, they would continue for half a minute.
    expect(codes.filter((code) => code !== '200').length).toBeLessThan(30)
  })

  /** A node reaches a new Service only if its kube-proxy reaches the API. */
  const reachNewService = async (service) => {
    const kubectl =
      'kubectl --kubeconfig /etc/kubernetes/admin.conf --server https://10.99.0.21:6443 -n quorate-system'
    const expose = `${kubectl} expose service probe --name ${service} --port 80 --target-port 8080 -o jsonpath={.spec.clusterIP}`
    const address = (await ssh(nodeLocal, 'm-1', expose)).trim()
    const query = `curl -sS -m 1 --retry 30 --retry-delay 1 --retry-all-errors http://${address}/hostname`

    for (const node of ['m-1', 'm-2', 'm-3']) {
      expect(await ssh(nodeLocal, node, query), node).toMatch(/^probe-/)
    }
  }

  const readInterimProxyStates = (path) =>
    Promise.all(
      ['m-1', 'm-2', 'm-3'].map(async (node) =>
        (await ssh(path, node, 'systemctl is-active quorate-interim-proxy; true')).trim(),
      ),
    )

  it('keep kube-proxy up to date if the change to a virtual IP stops before it has moved', async () => {
    await killedAt(['up', haproxy], started('balancer/start'))
    expect(await readInterimProxyStates(haproxy)).toContain('active')

    await reachNewService('towards-virtual-ip')
    await upTwice(haproxy)
    expect(await readInterimProxyStates(haproxy)).toEqual(['inactive', 'inactive', 'inactive'])
  })

  it('keep kube-proxy up to date if the change back stops before the proxies have moved', async () => {
    await killedAt(['up', nodeLocal], started('cluster/kubeadm'))
    expect(await readInterimProxyStates(nodeLocal)).toContain('active')

    await reachNewService('towards-node-local')
    await upTwice(nodeLocal)
    expect(await readInterimProxyStates(nodeLocal)).toEqual(['inactive', 'inactive', 'inactive'])
  })

  it('are removed', () => down(name))
})

describe('one control plane, and two workers that are the balancers', () => {
  const controlPlane = machine('m-1', 21, ['control-plane', 'etcd'])
  const withWorkers = (roles: Role[]) => [controlPlane, ...buildMachines(roles).slice(1)]
  const haproxy = file(name, { machines: withWorkers(['worker', 'balancer']) }, 'workers-haproxy')

  const nodeLocal = file(
    name,
    {
      balancer: 'node-local',
      endpoint: { address: controlPlane.address },
      machines: withWorkers(['worker']),
    },
    'workers-local',
  )

  it('change to a proxy on every node and back', async () => {
    await ok(['up', haproxy])
    expect(ids(await upTwice(nodeLocal))).toContain('endpoint/from-nodes')
    expect(ids(await upTwice(haproxy))).toContain('virtual-ip/one-holder')
  })

  it('are removed', () => down(name))
})
