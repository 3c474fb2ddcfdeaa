import { expect, it } from 'vitest'
import { builtInObjects } from '../../../src/features/addons/render/built-in.js'
import { scrapeTargets } from '../../../src/features/metrics/model.js'
import { metricsFiles, metricsPaths } from '../../../src/features/metrics/render/services.js'
import type { Cluster } from '../../../src/model/cluster.js'
import { listRequiredPorts } from '../../../src/preflight/ports.js'
import { renderEtcdConfig } from '../../../src/render/etcd.js'
import { renderExtraPortsVariable } from '../../../src/render/firewall-ports.js'
import { machineFiles } from '../../../src/render/machine-files.js'
import { colocated, externalEtcd, fast, named, stacked } from '../../render/support/clusters.js'

const metricsEnabled = { metrics: { enabled: true } }

const renderFiles = (cluster: Cluster) =>
  cluster.machines.flatMap((machine) =>
    machineFiles(cluster, machine, fast, { lab: false, iface: 'eth0' }),
  )

const listScrapedMachines = (cluster: Cluster, job: string): string[] =>
  scrapeTargets(cluster).flatMap((target) => (target.job === job ? [target.machine] : []))

it('changes nothing while it is disabled', () => {
  const cluster = stacked({
    metrics: { enabled: false, statsPage: { password: { env: 'UNSET' } } },
  })
  expect(renderFiles(cluster)).toEqual(renderFiles(stacked()))
  expect(builtInObjects(cluster)).toEqual([])
})

it('scrapes haproxy where it runs', () => {
  expect(listScrapedMachines(externalEtcd(metricsEnabled), 'haproxy')).toEqual(['lb-1', 'lb-2'])
  expect(
    listScrapedMachines(externalEtcd({ ...metricsEnabled, balancer: 'node-local' }), 'haproxy'),
  ).toEqual(['cp-1', 'cp-2', 'w-1'])
  expect(
    listScrapedMachines(
      externalEtcd({ ...metricsEnabled, balancer: 'nginx-keepalived' }),
      'haproxy',
    ),
  ).toEqual([])
  expect(
    listScrapedMachines(
      externalEtcd({ ...metricsEnabled, balancer: 'nginx-keepalived' }),
      'machine',
    ),
  ).toContain('lb-1')
})

it('opens the metrics of a separate etcd member, but not while it joins', () => {
  const cluster = externalEtcd(metricsEnabled)
  const config = (joining: boolean): string =>
    renderEtcdConfig(cluster, named(cluster, 'etcd-1'), fast, { joining })

  expect(config(false)).toContain(
    'listen-metrics-urls: http://127.0.0.1:2381,http://10.99.0.41:2381\n',
  )
  expect(config(true)).not.toContain('2381')
})

it.each([stacked, externalEtcd])(
  "leaves etcd as it is if the user's flag opens all addresses",
  (shape) => {
    const etcd = { extraArgs: { 'listen-metrics-urls': 'http://0.0.0.0:2381' } }
    const renderEtcdFiles = (cluster: Cluster) =>
      renderFiles(cluster).filter(({ path }) => /etcd|kubeadm/.test(path))
    expect(renderEtcdFiles(shape({ ...metricsEnabled, etcd }))).toEqual(
      renderEtcdFiles(shape({ etcd })),
    )
  },
)

it('needs its ports free, and opens them only to the cluster', () => {
  const cluster = colocated(metricsEnabled)
  const machine = named(cluster, 'm-1')
  expect(renderExtraPortsVariable(cluster, machine)).toEqual({
    MORE_PORTS:
      '"tcp:2381:cluster tcp:8405:cluster tcp:8406:cluster tcp:8403:10.99.0.21,10.99.0.22,10.99.0.23"',
  })

  const ports = listRequiredPorts(cluster, machine).map(({ port, address }) => `${address}:${port}`)
  expect(new Set(ports).size).toBe(ports.length)
  expect(
    listRequiredPorts(cluster, machine).flatMap(({ port, address }) =>
      address === machine.address ? [port] : [],
    ),
  ).toEqual(expect.arrayContaining([2381, 8405, 8406]))
})

it('can remove every file that it writes', () => {
  const cluster = colocated({
    metrics: { enabled: true, statsPage: { password: { env: 'UNSET' } } },
  })
  const paths = metricsFiles(cluster, named(cluster, 'm-1')).flatMap(({ path, filled }) =>
    filled ? [path, filled.path] : [path],
  )

  expect(paths.sort()).toEqual(metricsPaths.toSorted())
})

it('has an endpoint for each API server, and a role that only reads metrics', () => {
  const objects = builtInObjects(colocated(metricsEnabled))
  expect(
    objects.find(
      ({ kind, metadata }) => kind === 'EndpointSlice' && metadata.name === 'quorate-apiserver',
    )?.endpoints,
  ).toMatchObject([1, 2, 3].map((n) => ({ addresses: [`10.99.0.2${n}`], hostname: `m-${n}` })))
  expect(objects.flatMap(({ rules = [] }) => rules)).toEqual([
    { nonResourceURLs: ['/metrics'], verbs: ['get'] },
  ])
})
