import { expect, it } from 'vitest'
import { parse, stringify } from 'yaml'
import { predictOutages } from '../../../src/config/budget.js'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { loadCluster } from '../../../src/config/load.js'
import { getTiming } from '../../../src/config/timing.js'
import { predict } from '../../../src/drill/predict.js'
import { fastFailoverParts } from '../../../src/features/fast-failover/observe/parts.js'
import { observeFastFailover } from '../../../src/features/fast-failover/observe/service.js'
import { parseWriteResult } from '../../../src/features/fast-failover/observe/write.js'
import { fastFailoverFiles } from '../../../src/features/fast-failover/render/service.js'
import { metricsFiles } from '../../../src/features/metrics/render/services.js'

const initOptions = { name: 'a', controlPlanes: 3, workers: 2, balancers: 2, zones: 3 }

const load = (spec, options = {}) => {
  const file = parse(renderInitialClusterFile({ ...initOptions, ...options }))
  return loadCluster(stringify({ ...file, spec: { ...file.spec, ...spec } }), 'a.yaml').cluster
}

const withFailover = load({ fastFailover: true })
const withoutFailover = load({ fastFailover: undefined })

it('init switches it on for a lab and for hosts, if the timing allows it', () => {
  expect(load({}).fastFailover).toBe(true)
  expect(load({}, { timing: 'wide-area' }).fastFailover).toBeUndefined()

  const hostsFile = renderInitialClusterFile({ ...initOptions, hosts: true })
  expect(parse(hostsFile).spec.fastFailover).toBe(true)
})

it('only control planes get the service, and only with the field', () => {
  const listMachines = (cluster) =>
    cluster.machines
      .filter((machine) => fastFailoverFiles(cluster, machine, getTiming(cluster)).length > 0)
      .map(({ name }) => name)

  expect(listMachines(withFailover)).toEqual(['cp-1', 'cp-2', 'cp-3'])
  expect(listMachines(withoutFailover)).toEqual([])
  expect(listMachines(load({ fastFailover: false }))).toEqual([])
})

it('the control planes act one after another', () => {
  const windows = withFailover.machines
    .flatMap((machine) => fastFailoverFiles(withFailover, machine, getTiming(withFailover)))
    .flatMap(({ content }) => /^Environment=WINDOW_SECONDS=(.*)/m.exec(content)?.[1] ?? [])

  expect(windows).toEqual(['3', '4.5', '6'])
})

it('the metrics have its gauge only where it runs', () => {
  const listMachines = (cluster) =>
    cluster.machines
      .filter((machine) =>
        metricsFiles({ ...cluster, metrics: { enabled: true } }, machine).some(({ content }) =>
          /fast_failover/i.test(content),
        ),
      )
      .map(({ name }) => name)

  expect(listMachines(withFailover)).toEqual(['cp-1', 'cp-2', 'cp-3'])
  expect(listMachines(withoutFailover)).toEqual([])
})

it.each([
  ['fast', withFailover, 7000],
  ['standard', load({ fastFailover: true, timing: 'standard' }), 9000],
  ['no fast failover', withoutFailover, null],
  ['one worker', load({ fastFailover: true }, { workers: 1 }), null],
  ['workers with all roles', load({ fastFailover: true }, { workers: 0, balancers: 0 }), null],
])('predicts the outage of a lost worker with %s', (_, cluster, worstMs) => {
  expect(predict('worker-lost', cluster).worstMs).toBe(worstMs)
})

it('adds its outage to those that up prints', () => {
  const findOutage = (cluster) =>
    predictOutages(cluster).find(({ failure }) => failure.includes('fast failover'))

  expect(findOutage(withFailover)).toMatchObject({ lowMs: 3500, highMs: 7000 })
  expect(findOutage(withoutFailover)).toBeUndefined()
})

it.each([
  ['ready\n', 'ready'],
  ['inactive\nan earlier error\n', 'stopped'],
  ['activating\n', 'starting'],
  ['activating\nerror: connection refused\n', 'does not start: error: connection refused'],
])('reports the state %j', async (stdout, state) => {
  const machine = { name: 'cp-1', sh: async () => ({ stdout }) }
  const facts = await observeFastFailover(machine, withFailover, { deadlineMs: 1000 })
  expect(facts.state).toBe(state)
})

const deletedPod = 'Error from server (NotFound): pods "a" not found\n'

it.each([
  ['a pod that was deleted meanwhile', 1, '2\n', deletedPod, { outcome: 'accepted', podCount: 1 }],
  ['the only pod deleted', 1, '1\n', deletedPod, { outcome: 'unknown' }],
  ['no pod', 0, '0\n', '', { outcome: 'unknown' }],
  ['a timeout', 1, '2\n', 'kubectl has not responded in time\n', { outcome: 'unknown' }],
  ['a killed script', 137, '2\n', '', { outcome: 'unknown' }],
])('evaluates a dry run with %s', (_, exit, stdout, stderr, expected) => {
  expect(parseWriteResult({ exit, stdout, stderr })).toMatchObject(expected)
})

it('sends the dry run from a control plane whose own API server is ready', async () => {
  const senders: string[] = []
  const machine = (name: string) => ({
    name,
    sh: async (script: string) => {
      if (!script.includes('fast-failover-write')) return { stdout: 'ready\n' }

      senders.push(name)
      return { exit: 0, stdout: '2\n', stderr: '' }
    },
  })
  const apiServers = new Map([
    ['cp-1', { readyz: () => Promise.reject(new Error('no TLS handshake')) }],
    ['cp-2', { readyz: async () => ({ ready: false }) }],
    ['cp-3', { readyz: async () => ({ ready: true }) }],
  ])

  const ctx = { cluster: withFailover, fleet: { machine }, connections: { apiServers } }
  const facts = await fastFailoverParts['fast-failover-write'].collect(ctx)

  expect(facts).toEqual({ fastFailoverWrite: { outcome: 'accepted', podCount: 2 } })
  expect(senders).toEqual(['cp-3'])
})
