import { createServer, type Server } from 'node:https'
import type { AddressInfo } from 'node:net'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { ApiError, KubernetesClient } from '../../src/client/kubernetes.js'
import { TestCa } from './support/certificates.js'
import { loopbackDial } from './support/dial.js'

let server: Server
let client: KubernetesClient
const requests: { method?: string; url?: string; type?: string; body: string }[] = []

/** How often the last page of a list has expired. */
let expiries = 0

const status = (code: number, reason: string) =>
  JSON.stringify({ kind: 'Status', status: 'Failure', code, reason, message: `${reason} it is` })

beforeAll(async () => {
  const ca = await TestCa.make()
  const leaf = await ca.leaf('kube-apiserver', { dns: ['kubernetes'] })
  server = createServer({ ...leaf, ca: ca.ca, requestCert: true }, (request, response) => {
    const parts: Buffer[] = []
    request.on('data', (part: Buffer) => parts.push(part))
    request.on('end', () => {
      const { pathname, searchParams } = new URL(request.url ?? '/', 'https://x')
      requests.push({
        ...(request.method ? { method: request.method } : {}),
        ...(request.url ? { url: request.url } : {}),
        ...(request.headers['content-type'] ? { type: request.headers['content-type'] } : {}),
        body: Buffer.concat(parts).toString(),
      })

      const reply = (code: number, body: string) => {
        response.writeHead(code, { 'content-type': 'application/json' })
        response.end(body)
      }

      if (pathname === '/readyz') {
        return reply(
          500,
          '[+]ping ok\n[-]etcd failed: reason withheld\n[-]poststarthook/rbac/bootstrap-roles failed: reason withheld\nreadyz check failed\n',
        )
      }

      if (pathname === '/apis/example.com/v1') {
        return reply(
          200,
          JSON.stringify({
            resources: [
              { name: 'wheels/status', kind: 'Wheel' },
              { name: 'wheels', kind: 'Wheel', namespaced: true },
            ],
          }),
        )
      }

      if (pathname.includes('absent')) return reply(404, status(404, 'NotFound'))
      if (pathname.includes('overloaded')) return reply(503, 'upstream connect error')
      if (pathname.endsWith('/paged')) {
        const page = Number(searchParams.get('continue') ?? 0)
        if (page === 2 && expiries-- > 0) return reply(410, status(410, 'Expired'))

        return reply(
          200,
          JSON.stringify({
            items: [page],
            metadata: page < 2 ? { continue: String(page + 1) } : {},
          }),
        )
      }

      if (searchParams.get('watch')) {
        response.writeHead(200)
        for (const type of ['ADDED', 'MODIFIED', 'BOOKMARK']) {
          response.write(
            `${JSON.stringify({ type, object: { metadata: { name: 'a', resourceVersion: '7' } } })}\n`,
          )
        }

        if (pathname.includes('old')) {
          response.write(
            `${JSON.stringify({ type: 'ERROR', object: JSON.parse(status(410, 'Expired')) })}\n`,
          )
        }

        response.end()
        return
      }

      reply(200, JSON.stringify({ items: [], metadata: {} }))
    })
  })

  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const { port } = server.address() as AddressInfo
  client = new KubernetesClient({
    host: '127.0.0.1',
    port,
    tls: await ca.identity('admin'),
    dial: loopbackDial(),
    deadlineMs: 60_000,
  })
})

afterAll(() => {
  client.close()
  server.closeAllConnections()
  server.close()
})

describe('a list', () => {
  it('has the objects of all pages once, also if its version expires in between', async () => {
    expiries = 2
    expect((await client.list('/api/v1/paged')).items).toEqual([0, 1, 2])
  })

  it('fails if its version expires again and again', async () => {
    expiries = 3
    await expect(client.list('/api/v1/paged')).rejects.toMatchObject({ status: 410 })
  })

  it('has only the first page with a limit', async () => {
    expect((await client.list('/api/v1/paged', { limit: 1 })).items).toEqual([0])
  })
})

describe('paths', () => {
  const meta = { name: 'n' }
  it.each([
    [{ apiVersion: 'v1', kind: 'Node', metadata: meta }, '/api/v1/nodes/n'],
    [
      { apiVersion: 'v1', kind: 'ConfigMap', metadata: { ...meta, namespace: 'kube-system' } },
      '/api/v1/namespaces/kube-system/configmaps/n',
    ],
    [
      { apiVersion: 'apps/v1', kind: 'DaemonSet', metadata: { ...meta, namespace: 'a' } },
      '/apis/apps/v1/namespaces/a/daemonsets/n',
    ],
    [
      {
        apiVersion: 'rbac.authorization.k8s.io/v1',
        kind: 'ClusterRole',
        metadata: { name: 'system:a' },
      },
      '/apis/rbac.authorization.k8s.io/v1/clusterroles/system%3Aa',
    ],
    [{ apiVersion: 'v1', kind: 'Pod', metadata: meta }, '/api/v1/namespaces/default/pods/n'],
  ])('of %o', async (object, path) => {
    expect(await client.getObjectPath(object)).toBe(path)
  })

  it('of a kind that only the server knows are requested once', async () => {
    const wheel = {
      apiVersion: 'example.com/v1',
      kind: 'Wheel',
      metadata: { name: 'n', namespace: 'a' },
    }

    requests.length = 0
    expect(await client.getObjectPath(wheel)).toBe('/apis/example.com/v1/namespaces/a/wheels/n')
    expect(await client.getObjectPath(wheel)).toBe('/apis/example.com/v1/namespaces/a/wheels/n')
    expect(requests).toHaveLength(1)
    await expect(client.getObjectPath({ ...wheel, kind: 'Axle' })).rejects.toMatchObject({
      status: 404,
    })
  })
})

it('applies with its own field manager and force, without fields that the server owns', async () => {
  requests.length = 0
  await client.apply({
    apiVersion: 'v1',
    kind: 'Namespace',
    metadata: { name: 'a', resourceVersion: '3', managedFields: [] },
  })

  expect(requests[0]).toMatchObject({
    method: 'PATCH',
    url: '/api/v1/namespaces/a?fieldManager=quorate&force=true',
    type: 'application/apply-patch+yaml',
    body: JSON.stringify({ apiVersion: 'v1', kind: 'Namespace', metadata: { name: 'a' } }),
  })
})

it('patches with each of the three patch types', async () => {
  requests.length = 0
  await client.patch('/api/v1/nodes/a', { a: 1 })
  await client.patch('/api/v1/nodes/a', { a: 1 }, { type: 'strategic' })
  await client.patch('/api/v1/nodes/a', [], { type: 'json' })

  expect(requests.map((request) => request.type)).toEqual([
    'application/merge-patch+json',
    'application/strategic-merge-patch+json',
    'application/json-patch+json',
  ])
})

it('reports the failed checks of a server that is not ready', async () => {
  expect(await client.readyz()).toMatchObject({
    ready: false,
    failed: ['etcd', 'poststarthook/rbac/bootstrap-roles'],
  })
})

it('distinguishes errors from missing objects', async () => {
  expect(await client.find('/api/v1/absent')).toBeUndefined()
  expect(await client.delete('/api/v1/absent')).toBe(false)
  await expect(client.get('/api/v1/absent')).rejects.toMatchObject({
    status: 404,
    reason: 'NotFound',
    text: 'NotFound it is',
    problem: { code: 'Q7510' },
  })

  const overloaded = await client.find('/api/v1/overloaded').catch((error: unknown) => error)
  expect(overloaded).toBeInstanceOf(ApiError)
  expect(overloaded).toMatchObject({ status: 503, text: 'upstream connect error' })
})

it('watches, and throws errors from the stream', async () => {
  const types: string[] = []
  for await (const event of client.watch('/api/v1/pods')) types.push(event.type)
  expect(types).toEqual(['ADDED', 'MODIFIED', 'BOOKMARK'])

  const watchExpired = async () => {
    for await (const _ of client.watch('/api/v1/old', { resourceVersion: '1' })) {
      // The result does not matter here, only the end.
    }
  }

  await expect(watchExpired()).rejects.toMatchObject({ status: 410, reason: 'Expired' })
})
