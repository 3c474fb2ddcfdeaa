import { beforeAll, expect, it, vi } from 'vitest'
import { defaults } from '../../../src/config/defaults.js'
import { agnhostImage } from '../../../src/render/probe.js'
import { clusters, machine, started } from '../../support/lab/clusters.js'
import {
  deployment,
  fromPod,
  toYamlDocuments,
  waitOptions,
} from '../../support/lab/known-problems.js'

const name = 't-known-network'
const lab = clusters(name)
const lastOctets = [21, 22, 23]

const nodesWith = (...roles) =>
  lastOctets.map((octet) =>
    machine(`cp-${octet - 20}`, octet, ['control-plane', 'etcd', 'worker', ...roles]),
  )

const base = {
  network: { plugin: 'none' },
  loadBalancer: { addressPool: ['10.99.0.200-10.99.0.220'] },
  machines: nodesWith('balancer'),
}

const file = lab.file(name, base)
const kubectl = async (...args: string[]): Promise<string> => (await lab.kubectl(file, ...args)).out

/** A network plugin that routes, and does not masquerade. */
const setUpNetwork = (node: string, nodeOctet: number): Promise<string> => {
  const ipam = {
    type: 'host-local',
    ranges: [[{ subnet: `10.244.${nodeOctet}.0/24` }]],
    routes: [{ dst: '0.0.0.0/0' }],
  }

  const config = JSON.stringify({
    cniVersion: '1.0.0',
    name: 'own',
    plugins: [{ type: 'ptp', ipam }],
  })

  const routes = lastOctets
    .filter((octet) => octet !== nodeOctet)
    .map((octet) => `ip route add 10.244.${octet}.0/24 via 10.99.0.${octet}`)

  return lab.ssh(
    file,
    node,
    `set -e; ${routes.join('; ')}; mkdir -p /etc/cni/net.d; echo '${config}' > /etc/cni/net.d/10-own.conflist`,
  )
}

beforeAll(async () => {
  await lab.killedAt(['up', file], started('cluster/objects'))
  await Promise.all(lastOctets.map((octet) => setUpNetwork(`cp-${octet - 20}`, octet)))
  await lab.ok(['up', file])
})

it('the one endpoint of the Service kubernetes responds with the metrics of different API servers', async () => {
  expect(
    await kubectl('get', 'endpointslice', 'kubernetes', '-o', 'jsonpath={..addresses[*]}'),
  ).toBe('10.99.0.10')

  const startTimes = new Set()
  for (let n = 0; n < 9; n++) {
    startTimes.add(
      /^process_start_time_seconds .*/m.exec(await kubectl('get', '--raw', '/metrics'))[0],
    )
  }
  expect(startTimes.size).toBeGreaterThan(1)
})

it('a network fault of a drill interrupts the Services that a control plane announces, and a fault of its API server does not', async () => {
  const containers = [
    { name: 'web', image: agnhostImage(defaults), args: ['netexec', '--http-port=8080'] },
  ]
  const web = { ...deployment('web', { containers, hostNetwork: true }), kind: 'DaemonSet' }

  const spec = {
    type: 'LoadBalancer',
    externalTrafficPolicy: 'Local',
    selector: { app: 'web' },
    ports: [{ port: 8080 }],
  }

  // So many that each node announces some.
  const services = Array.from({ length: 12 }, (_, n) => ({
    apiVersion: 'v1',
    kind: 'Service',
    metadata: { name: `web-${n}` },
    spec,
  }))

  await kubectl('create', '-f', lab.write('web', toYamlDocuments(web, ...services)))
  const urls = await vi.waitFor(async () => {
    const addresses = (await kubectl('get', 'services', '-o', 'jsonpath={..ingress[0].ip}')).split(
      ' ',
    )
    expect(addresses).toHaveLength(services.length)

    return addresses.map((address) => `http://${address}:8080/healthz`)
  }, waitOptions)

  const areServicesUp = async () =>
    (await lab.inNetwork(['curl', '-sS', '--noproxy', '*', '-m', '3', '--fail-early', ...urls]))
      .exit === 0

  const countFailuresDuring = async (fault: string): Promise<number> => {
    await expect.poll(areServicesUp, waitOptions).toBe(true)

    let [drillResult, failures] = [undefined, 0]
    lab.run(['drill', file, '--only', fault]).then((result) => {
      drillResult = result
    })
    while (!drillResult) if (!(await areServicesUp())) failures++

    // The length of an outage depends on the load of this computer.
    expect([0, 4], drillResult.err).toContain(drillResult.exit)

    return failures
  }

  expect(await countFailuresDuring('apiserver-kill')).toBe(0)
  expect(await countFailuresDuring('control-plane-isolated')).toBeGreaterThan(0)
})

it('pods lose the API behind new load balancers that have no route to them, until they bypass these', async () => {
  const queryApiFromPod = () =>
    lab.ssh(file, 'cp-1', `${fromPod('curl -sk -m 3 https://10.96.0.1/livez')} || true`)

  expect(await queryApiFromPod()).toBe('ok')

  const machines = [
    ...nodesWith(),
    machine('lb-1', 11, ['balancer']),
    machine('lb-2', 12, ['balancer']),
  ]

  let hasMoved = false

  const failsAfterMove = (event): boolean => {
    hasMoved ||= event.type === 'step.done' && event.step === 'balancer/release' && event.changed
    return (
      hasMoved &&
      event.type === 'check.changed' &&
      event.result.id === 'workload/names' &&
      event.result.verdict === 'False'
    )
  }

  await lab.killedAt(['up', lab.file(name, { ...base, machines })], failsAfterMove, 'SIGINT')
  await expect.poll(queryApiFromPod, waitOptions).toBe('')

  await lab.ok(['up', lab.file(name, { ...base, machines, keep: { podsBypassBalancer: true } })])
  expect(await queryApiFromPod()).toBe('ok')
})
