import { once } from 'node:events'
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { KubernetesClient } from '../../src/client/kubernetes.js'
import { dialDirectly as dial } from '../../src/machine/dial.js'
import { openConnections } from '../../src/observe/connections.js'
import { observeEndpointName } from '../../src/observe/endpoint-name.js'
import { withApiRelay } from '../../src/operate/access/api-relay.js'
import { TestCa } from '../client/support/certificates.js'
import { demo } from '../support/demo.js'

const name = 'api.corp.example'
const [clusterCa, otherCa] = await Promise.all([TestCa.make(), TestCa.make()])
const tls = await clusterCa.identity('operator')
const call = { deadlineMs: 60_000 }

const serve = async (ca: TestCa, dns: string[], host = '127.0.0.1', port = 0): Promise<number> => {
  const server = createServer(await ca.leaf('api', { dns }), (_, response) => response.end('ok'))
  onTestFinished(() => void server.close().closeAllConnections())
  await once(server.listen(port, host), 'listening')
  return server.address().port
}

const observe = (port: number, resolve) => {
  const cluster = { ...demo, endpoint: { ...demo.endpoint, name, port } }
  return observeEndpointName(
    cluster,
    openConnections({ cluster, fleet: { dial }, adminTls: tls, etcdTls: tls }),
    call,
    resolve,
  )
}

it('tests each DNS record that is not an address of the cluster', async () => {
  const port = await serve(clusterCa, [name])
  await serve(otherCa, [name], '127.0.0.2', port)
  await serve(clusterCa, ['kubernetes'], '127.0.0.3', port)

  const { addresses } = await observe(port, async () => [
    demo.endpoint.address,
    '127.0.0.1',
    '127.0.0.2',
    '127.0.0.3',
  ])

  expect(addresses.map(({ fault }) => fault)).toEqual([
    '',
    '',
    expect.stringMatching(/certificate/),
    expect.stringContaining(name),
  ])
})

it('reports why a name does not resolve', async () => {
  expect(await observe(6443, () => Promise.reject(new Error('no name server answers')))).toEqual({
    addresses: [],
    error: 'no name server answers',
  })
})

it('gives kubectl a kubeconfig that needs no DNS, and removes it', async () => {
  const port = await serve(clusterCa, ['kubernetes'])
  const directory = mkdtempSync(join(tmpdir(), 'quorate-relay-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  writeFileSync(
    join(directory, 'kubeconfig'),
    `clusters:\n- cluster:\n    server: https://${name}:${port}\n`,
  )

  const target = {
    cluster: { ...demo, endpoint: { address: '127.0.0.1', port, name } },
    fleet: { dial, close: async () => {} },
  }

  const response = await withApiRelay(target, join(directory, 'kubeconfig'), (path) => {
    const [, relayPort] = /server: https:\/\/127.0.0.1:(\d+)/.exec(readFileSync(path, 'utf8'))
    const client = new KubernetesClient({ host: '127.0.0.1', port: Number(relayPort), tls, dial })
    return client.readyz(call).finally(() => client.close())
  })

  expect(response.ready).toBe(true)
  expect(readdirSync(directory)).toEqual(['kubeconfig'])
})
