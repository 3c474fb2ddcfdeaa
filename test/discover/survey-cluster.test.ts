import { describe, expect, it } from 'vitest'
import { machinesOf } from '../../src/discover/machines.js'
import { observedCluster } from '../../src/discover/observed-cluster.js'
import { withSurvey } from '../../src/discover/survey-cluster.js'
import { kubeconfig } from '../doctor/live/surveys.js'
import { type Host, World } from './world.js'

const ip = (n: number) => `192.0.2.${n}`
const vip = ip(10)

const haproxy = `defaults
  mode tcp
  timeout connect 4s
frontend api
  bind *:6443
  default_backend kube-apiservers
backend kube-apiservers
${[21, 22, 23].map((n) => `  server s${n} ${ip(n)}:6443 check inter 3s fall 4`).join('\n')}
`

const balancer = (n: number, peer: number | undefined, holds: boolean): Host => ({
  name: `lb-${n - 10}`,
  addresses: [ip(n), ...(holds ? [vip] : [])],
  runs: ['haproxy -f /opt/lb/api.cfg', 'keepalived -n'],
  files: {
    '/opt/lb/api.cfg': haproxy,
    '/etc/keepalived/keepalived.conf': 'include api.conf\n',
    '/etc/keepalived/api.conf': `vrrp_instance api {\n interface eth0\n virtual_router_id 7\n advert_int 2\n${peer ? ` unicast_peer {\n ${ip(peer)}\n }\n` : ''} virtual_ipaddress {\n ${vip}\n }\n}\n`,
  },
})

const controlPlane = (n: number): Host => ({
  name: `cp-${n - 20}`,
  addresses: [ip(n)],
  runs: [`kube-apiserver --etcd-servers=http://${ip(41)}:2379 --shutdown-delay-duration 1m5s`],
})

/** Installed from binaries, with an API that does not answer. */
const hosts = ({ unicast = true, neighbours = { [vip]: 'aa', [ip(11)]: 'aa', [ip(99)]: 'bb' } } = {}): Host[] => [
  {
    name: 'w-1',
    addresses: [ip(31)],
    runs: ['kubelet --kubeconfig /opt/k8s/kubelet.kubeconfig'],
    files: { '/opt/k8s/kubelet.kubeconfig': kubeconfig(`${vip}:6443`) },
    neighbours,
  },
  balancer(11, unicast ? 12 : undefined, true),
  balancer(12, unicast ? 11 : undefined, false),
  ...[21, 22, 23].map(controlPlane),
  {
    name: 'etcd-1',
    addresses: [ip(41)],
    runs: ['etcd --config-file /etc/etcd.yml'],
    files: { '/etc/etcd.yml': 'election-timeout: 2500\n' },
  },
  { name: 'printer', addresses: [ip(99)] },
]

const surveyOf = (world: World, named = [`admin@${ip(31)}`], known = []) =>
  withSurvey({ hosts: named, known }, async (survey) => survey, world)
const namesIn = ({ hosts }) => hosts.map(({ name }) => name)
const all = ['cp-1', 'cp-2', 'cp-3', 'etcd-1', 'lb-1', 'lb-2', 'w-1']

describe('the search for machines', () => {
  it('finds all from one worker, with its login, and tries no other address', async () => {
    const world = new World(hosts())
    const survey = await surveyOf(world)
    expect(namesIn(survey)).toEqual(all)
    expect(survey.endpoint).toEqual({ host: vip, port: 6443, address: vip })
    expect([...world.tried].sort()).toEqual([11, 12, 21, 22, 23, 31, 41].map(ip))
    expect(machinesOf(survey)[0]).toEqual({ name: 'lb-1', address: ip(11), roles: ['balancer'], ssh: { user: 'admin' } })
    expect(survey.unexamined.map(({ what }) => what)).toEqual(['the API', 'the members of etcd'])
  })

  it('never keeps the virtual IP as the address of its holder', async () => {
    const world = () => new World(hosts({ neighbours: {} }), [vip, ...[12, 21, 22, 23, 31, 41].map(ip)])
    for (const named of [ip(31), vip]) {
      const [holder] = machinesOf(await surveyOf(world(), [named]))
      expect(holder).toMatchObject({ name: 'lb-1', address: ip(11), hostName: vip })
    }
  })

  it('says that it cannot find a peer of multicast, and takes it from the user', async () => {
    const world = () => new World(hosts({ unicast: false }))
    const alone = await surveyOf(world())
    expect(namesIn(alone)).not.toContain('lb-2')
    expect(alone.unexamined).toContainEqual({ what: 'other load balancers', reason: expect.stringContaining('multicast') })
    const both = await surveyOf(world(), [ip(31), ip(12)])
    expect(namesIn(both)).toEqual(all)
    expect(both.unexamined.map(({ what }) => what)).not.toContain('other load balancers')
  })

  it('names a dead machine and one with an unknown host key, and goes on', async () => {
    const some = hosts().map((host) => ({ ...host, isDown: host.name === 'lb-2' }))
    const survey = await surveyOf(new World(some, [11, 12, 21, 23, 31, 41].map(ip)))
    expect(namesIn(survey)).toEqual(['cp-1', 'cp-3', 'etcd-1', 'lb-1', 'w-1'])
    expect(survey.unreached).toMatchObject([
      { address: ip(12), roles: ['balancer'] },
      { address: ip(22), reason: expect.stringContaining('not in known_hosts') },
    ])
  })

  it('keeps a dead load balancer of an earlier survey', async () => {
    const earlier = machinesOf(await surveyOf(new World(hosts({ unicast: false })), [ip(31), ip(12)]))
    const some = hosts({ unicast: false }).map((host) => ({ ...host, isDown: host.name === 'lb-2' }))
    const { unreached } = await surveyOf(new World(some), [], earlier)
    expect(unreached).toMatchObject([{ name: 'lb-2', roles: ['balancer'] }])
  })

  it('says that the endpoint is not its to read', async () => {
    const survey = await surveyOf(new World(hosts({ neighbours: {} }).filter(({ name }) => !name.startsWith('lb'))))
    expect(survey.unreached).toEqual([])
    expect(survey.unexamined[0].what).toBe(`the load balancers at ${vip}`)
  })

  it('fails with the problem of the named host', async () => {
    await expect(surveyOf(new World(hosts(), []))).rejects.toMatchObject({ problem: { code: 'Q3007' } })
  })

  it.each(['-oProxyCommand=x', 'a b', 'root@', 'host:99999', ''])('refuses the host "%s"', async (host) => {
    const world = new World(hosts())
    await expect(surveyOf(world, [host])).rejects.toMatchObject({ problem: { code: 'Q4903' } })
    expect(world.tried.size).toBe(0)
  })
})

it('an observed cluster has the timings and services that were found, and survives JSON', async () => {
  const cluster = observedCluster(await surveyOf(new World(hosts())), 'shop', [ip(31)])
  expect(cluster).toMatchObject({ balancer: 'haproxy-keepalived', virtualRouterId: 7, endpoint: { address: vip, port: 6443 } })
  expect(cluster.observed.timing).toMatchObject({
    vrrpAdvertMs: 2000,
    backendCheck: { intervalMs: 3000, fall: 4, rise: 2 },
    connectMs: 4000,
    etcd: { electionMs: 2500, heartbeatMs: 100 },
    apiShutdownDelayMs: 65_000,
  })
  expect(cluster.observed.machines['lb-2'].proxy).toMatchObject({
    unit: 'haproxy.service',
    config: '/opt/lb/api.cfg',
    backend: { servers: { s21: 'cp-1', s22: 'cp-2', s23: 'cp-3' } },
  })
  expect(JSON.parse(JSON.stringify(cluster))).toEqual(cluster)
})
