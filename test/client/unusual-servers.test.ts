import { once } from 'node:events'
import { createServer } from 'node:https'
import { afterEach, describe, expect, it, vi } from 'vitest'
import { describeError } from '../../src/base/describe-error.js'
import { inputLimits } from '../../src/base/input-limits.js'
import { EtcdClient } from '../../src/client/etcd.js'
import { KubernetesClient } from '../../src/client/kubernetes.js'
import { neverMs } from '../support/never.js'
import { TestCa } from './support/certificates.js'
import { loopbackDial } from './support/dial.js'

const cleanUps: (() => void)[] = []
afterEach(() => {
  vi.restoreAllMocks()
  for (const cleanUp of cleanUps.splice(0)) cleanUp()
})

/** `respond` gets the number of the request, from 0, and returns the body, the status and headers. */
const serve = async (respond) => {
  const ca = await TestCa.make()
  const leaf = await ca.leaf('server', { dns: ['kubernetes'] })
  const times: number[] = []

  const server = createServer(leaf, (_, response) => {
    const [body, status = 200, headers = {}] = respond(times.length)
    times.push(performance.now())
    response.writeHead(status, headers).end(typeof body === 'string' ? body : JSON.stringify(body))
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')

  const target = {
    host: '127.0.0.1',
    port: server.address().port,
    serverName: 'kubernetes',
    tls: await ca.identity('admin'),
    dial: loopbackDial(),
    deadlineMs: neverMs,
  }
  const [client, etcd] = [new KubernetesClient(target), new EtcdClient(target)]
  cleanUps.push(() => [client, etcd, server].map((each) => each.close()))

  return { client, etcd, times }
}

const busy = (seconds: number) => [{ code: 429 }, 429, { 'retry-after': String(seconds) }]
const pods = '/api/v1/pods'

describe('a busy API server', () => {
  it.each(['get', 'list'])('is asked again by %s, after the pause that it names', async (verb) => {
    const { client, times } = await serve((n) => (n === 0 ? busy(1) : [{ items: [{}] }]))

    expect((await client[verb](pods)).items).toHaveLength(1)
    expect(times[1] - times[0]).toBeGreaterThan(990)
  })

  it('is not waited for beyond the deadline', async () => {
    const { client, times } = await serve(() => busy(3600))

    await expect(client.list(pods, { deadlineMs: 600_000 })).rejects.toMatchObject({ status: 429 })
    expect(times).toHaveLength(1)
  })

  it('is not waited for after an abort', async () => {
    const controller = new AbortController()
    const { client } = await serve(() => {
      setTimeout(() => controller.abort(), 50)
      return busy(100)
    })

    const options = { deadlineMs: 600_000, signal: controller.signal }
    await expect(client.list(pods, options)).rejects.toMatchObject({ name: 'AbortError' })
  })

  it('gets a write only once', async () => {
    const { client, times } = await serve(() => busy(0))

    await expect(client.patch(`${pods}/a`, {})).rejects.toMatchObject({ status: 429 })
    expect(times).toHaveLength(1)
  })
})

describe('a list', () => {
  const getFailure = async (respond): Promise<string> =>
    (await serve(respond)).client.list(pods).then(() => 'no failure', describeError)

  it.each([{ message: 'ok' }, { items: {} }, [], null])('is not %j', async (body) => {
    expect(await getFailure(() => [body])).toBe('the response is not a list')
  })

  it.each([{ items: null }, { kind: 'WheelList' }])('is empty as %j', async (body) => {
    expect(await getFailure(() => [body])).toBe('no failure')
  })

  it('ends if the server repeats a page', async () => {
    const page = { metadata: { continue: 'same' }, items: [{}] }
    expect(await getFailure(() => [page])).toContain('the same page')
  })

  it('ends at the limit of objects', async () => {
    const items = Array(inputLimits.listItems / 4).fill(0)
    const failure = await getFailure((n) => [{ metadata: { continue: `page-${n}` }, items }])

    expect(failure).toContain(`the limit of ${inputLimits.listItems} objects`)
  })
})

it('a web page is not taken for a response of etcd', async () => {
  const { etcd } = await serve(() => ['<html>Please sign in</html>'])
  expect(await etcd.status().catch(describeError)).toBe(
    'the response is not that of an etcd server',
  )
})
