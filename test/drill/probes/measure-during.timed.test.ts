import { spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { connect } from 'node:net'
import { hostname } from 'node:os'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { defaultCluster } from '../../../src/config/init.js'
import { defaultDeadlines } from '../../../src/drill/probes/clients/protocol.js'
import { measureDuring } from '../../../src/drill/probes/measure-during.js'
import type { MeasuredCluster } from '../../../src/drill/probes/measured-cluster.js'
import { createDrillNamespace } from '../../../src/drill/probes/namespace.js'
import type { Cluster } from '../../../src/model/cluster.js'
import { ApiServerPool } from '../../../src/observe/api-server-pool.js'
import { openConnections } from '../../../src/observe/connections.js'
import { fakeFleet } from '../../support/fake-machine.js'
import '../../support/compile.js'
import { TestApi } from './support/api.js'
import { FaultyProxy } from './support/faulty-proxy.js'
import { setRealTimePriority } from './support/priority.js'

const api = new TestApi()
let endpoint: FaultyProxy
let access: MeasuredCluster

beforeAll(async () => {
  await setRealTimePriority(true)
  await api.start()
  endpoint = new FaultyProxy(api.port)
  await endpoint.open()

  const defaults = defaultCluster()
  const cluster: Cluster = {
    ...defaults,
    machines: defaults.machines.filter((machine) => !machine.roles.includes('worker')),
    endpoint: { ...defaults.endpoint, address: '127.0.0.1', port: endpoint.port },
  }

  // All API server addresses lead to the one of this test.
  const fleet = { ...fakeFleet(cluster.machines), dial: async () => connect(api.port, '127.0.0.1') }
  const connections = openConnections({ cluster, fleet, adminTls: api.tls, etcdTls: api.tls })
  access = { cluster, fleet, connections, adminTls: api.tls }
}, 60_000)

afterAll(async () => {
  await setRealTimePriority(false)
  access.connections.close()
  await endpoint.close()
  api.stop()
})

/**
 * Waits until the clients have connected at this many different times. A short stall cannot make
 * all of these samples void.
 */
const waitForConnections = async (times: number): Promise<void> => {
  for (let i = 0; i < times; i++) {
    const before = endpoint.accepted
    await expect.poll(() => endpoint.accepted).toBeGreaterThan(before)
  }
}

it('reports the effect on clients during the work, and cleans up', async () => {
  const { result, clientOutages, load, incomplete } = await measureDuring(access, async () => {
    await endpoint.set('reset')
    await waitForConnections(30)
    await endpoint.set('open')
    await waitForConnections(10)

    return 'done'
  })

  expect([result, incomplete]).toEqual(['done', undefined])
  expect(clientOutages.map((row) => row.probe)).toEqual([
    'new connection',
    'new connection, one retry',
    'writes',
  ])

  const [connection, retried, writes] = clientOutages
  expect(connection?.longestMs).toBeGreaterThan(0)
  expect(connection?.returnedMs).toBeDefined()
  expect(Object.keys(connection?.errors ?? {}).join()).toContain('reset')
  expect(retried?.failed).toBeLessThanOrEqual(connection?.failed ?? 0)
  expect(writes?.failed).toBeGreaterThan(0)
  // The cluster serves users meanwhile.
  expect(load.requestsPerSecond).toBeLessThanOrEqual(15)
  expect(api.namespaces()).toEqual([])
})

it('counts requests that still hang when the work ends', async () => {
  const { clientOutages } = await measureDuring(access, async () => {
    api.mode = 'mute'

    // The API responds again after the retries have begun, so that the namespace can be removed.
    setTimeout(() => {
      api.mode = 'ok'
    }, 1.5 * defaultDeadlines.totalMs)
  })

  // Such a request ends only after its own timeout and that of its retry.
  const retried = clientOutages.find(({ probe }) => probe === 'new connection, one retry')
  expect(retried?.failed).toBeGreaterThan(0)
})

it('stays at its lowest pace if the cluster responds slowly', async () => {
  api.mode = 'late'
  const { load } = await measureDuring(access, async () => undefined, {
    baselineMs: 0,
    afterMs: 0,
  }).finally(() => {
    api.mode = 'ok'
  })

  expect(load).toEqual({ requestsPerSecond: 8, resolutionMs: 200, limitedBy: 'cluster' })
})

it('throws the error of the work, and still cleans up', async () => {
  const work = async (): Promise<never> => {
    expect(api.namespaces()).toHaveLength(1)
    throw new Error('no quorum')
  }

  await expect(measureDuring(access, work, { baselineMs: 100 })).rejects.toThrow('no quorum')
  expect(api.namespaces()).toEqual([])
})

it('does not start the work after an earlier abort', async () => {
  let hasStarted = false

  const work = async (): Promise<void> => {
    hasStarted = true
  }

  await expect(
    measureDuring(access, work, { signal: AbortSignal.abort(new Error('interrupted')) }),
  ).rejects.toThrow('interrupted')
  expect([hasStarted, api.namespaces()]).toEqual([false, []])
})

it('removes the namespace of a killed measurement, and no other', async () => {
  const exitedProcess = spawn('true')
  await new Promise((resolve) => exitedProcess.once('close', resolve))

  const client = [...access.connections.apiServers.values()][0]

  const createNamespace = (name: string, usedBy: string) =>
    client?.apply({
      apiVersion: 'v1',
      kind: 'Namespace',
      metadata: { name, labels: { 'quorate.dev/drill': 'true', 'quorate.dev/used-by': usedBy } },
    })

  expect(existsSync(`/proc/${exitedProcess.pid}`)).toBe(false)

  await createNamespace('killed', `${hostname()}.${exitedProcess.pid}`)
  await createNamespace('at-work', `${hostname()}.${process.pid}`)
  await createNamespace('elsewhere', `another-computer.${exitedProcess.pid}`)

  const remove = await createDrillNamespace(access, 'own')
  expect(api.namespaces().sort()).toEqual(['at-work', 'elsewhere', 'own'])

  await remove()
  expect(api.namespaces().sort()).toEqual(['at-work', 'elsewhere'])
})

it('reports that the API does not respond, with the next command', async () => {
  const unreachableCluster = {
    ...access,
    connections: { ...access.connections, anyServer: new ApiServerPool([]) },
  }

  await expect(createDrillNamespace(unreachableCluster, 'x', 400)).rejects.toMatchObject({
    problem: { code: 'Q6503', data: { cluster: access.cluster.name } },
  })
})
