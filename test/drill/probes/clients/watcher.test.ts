import { createSecureContext } from 'node:tls'
import { afterEach, beforeEach, expect, it, onTestFinished, vi } from 'vitest'
import { monotonicMs } from '../../../../src/base/clock.js'
import type { WatchEvent } from '../../../../src/drill/history/index.js'
import { defaultDeadlines } from '../../../../src/drill/probes/clients/protocol.js'
import { Watcher } from '../../../../src/drill/probes/clients/watcher.js'
import { neverMs } from '../../../support/never.js'
import { TestApi } from '../support/api.js'
import { FaultyProxy } from '../support/faulty-proxy.js'

/** A watch whose server is down at the end of a fault, for example because its machine restarts. */

let api: TestApi
let proxy: FaultyProxy
let watcher: Watcher
let events: WatchEvent[]

beforeEach(async () => {
  api = new TestApi()
  await api.start()
  proxy = new FaultyProxy(api.port)
  await proxy.open()
  events = []

  const server = {
    addresses: [{ host: '127.0.0.1', port: proxy.port }],
    context: createSecureContext(api.tls),
    serverName: 'kubernetes',
  }

  const onEvent = (event: WatchEvent): void => void events.push(event)
  watcher = new Watcher({
    name: 'cp-1',
    server,
    timeouts: { ...defaultDeadlines, connectMs: neverMs, pingMs: neverMs },
    totalMs: neverMs,
    namespace: 'drill',
    onEvent,
  })

  expect(await watcher.begin('a', neverMs)).toBe(true)

  await proxy.set('refuse')
  await expect.poll(() => watcher.getDisconnectReason(monotonicMs())).toBeDefined()
})

afterEach(async () => {
  watcher.close()
  await proxy.close()
  api.stop()
})

it('is awaited until it is open again, and then delivers the missing events', async () => {
  const revision = api.create('a', 'late')
  // The clock moves only once, so no deadline depends on the speed of this computer.
  const startNs = process.hrtime.bigint()
  const clock = vi.spyOn(process.hrtime, 'bigint').mockReturnValue(startNs)
  onTestFinished(() => clock.mockRestore())

  const ended = watcher.end(revision, { openWithinMs: 20_000, deliverWithinMs: 200 })
  clock.mockReturnValue(startNs + 800_000_000n)
  expect(
    await Promise.race([ended, new Promise((resolve) => setTimeout(resolve, 100, 'waits'))]),
  ).toBe('waits')

  await proxy.set('open')
  expect(await ended).toBe(true)
  expect(events.map((event) => event.type)).toEqual(
    expect.arrayContaining(['started', 'resumed', 'added', 'ended']),
  )
})

it('has no recorded end if it does not open in time, because the missing events are unknown', async () => {
  const revision = api.create('a', 'late')

  expect(await watcher.end(revision, { openWithinMs: 300, deliverWithinMs: 100 })).toBe(false)
  expect(events.some((event) => event.type === 'ended')).toBe(false)
})

it('does not treat an error response as an event', async () => {
  api.fail = 2
  await proxy.set('open')
  await expect.poll(() => api.fail).toBe(0)

  const revision = api.create('a', 'late')
  expect(await watcher.end(revision, { openWithinMs: neverMs, deliverWithinMs: neverMs })).toBe(
    true,
  )
})

it('has a recorded end if it is open and does not deliver', async () => {
  await proxy.set('open')
  const revision = api.revision + 1

  expect(await watcher.end(revision, { openWithinMs: neverMs, deliverWithinMs: 500 })).toBe(false)
  expect(events.at(-1)).toMatchObject({ type: 'ended', revision })
})
