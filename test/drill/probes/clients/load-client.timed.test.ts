import { spawn } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, it, onTestFinished } from 'vitest'
import { monotonicMs } from '../../../../src/base/clock.js'
import {
  judgeHistory,
  type Operation,
  type WatchEvent,
} from '../../../../src/drill/history/index.js'
import {
  defaultDeadlines,
  defaultRates,
  type LoadClientConfig,
} from '../../../../src/drill/probes/clients/protocol.js'
import { type LoadClient, startLoadClient } from '../../../../src/drill/probes/clients/start.js'
import { measureSeries } from '../../../../src/drill/probes/measure.js'
import type { Sample, Series } from '../../../../src/drill/probes/samples.js'
import type { ProbeResult } from '../../../../src/drill/report/drill-report.js'
import { hasPidExited } from '../../../../src/elect/processes.js'
import { packageFile } from '../../../../src/package.js'
import '../../../support/compile.js'
import { neverMs } from '../../../support/never.js'
import { TestApi } from '../support/api.js'
import { FaultyProxy } from '../support/faulty-proxy.js'
import { expectOutage } from '../support/outage.js'
import { setRealTimePriority } from '../support/priority.js'

const api = new TestApi()
let proxy: FaultyProxy
let config: LoadClientConfig

beforeAll(async () => {
  await setRealTimePriority(true)
  await api.start()
  proxy = new FaultyProxy(api.port)
  await proxy.open()

  config = {
    v: 1,
    endpoint: { name: 'endpoint', addresses: [{ host: '127.0.0.1', port: proxy.port }] },
    apiServers: [{ name: 'cp-1', addresses: [{ host: '127.0.0.1', port: api.port }] }],
    tls: api.tls,
    serverName: 'kubernetes',
    namespace: 'drill',
    run: 'run',
    // The target runs in this process. On one slow CPU, it cannot handle more handshakes.
    rates: { ...defaultRates, newHz: 10, keptHz: 5, http2Hz: 10, directHz: 4, writeHz: 10 },
    deadlines: { ...defaultDeadlines, connectMs: 400, totalMs: 1000 },
  }
}, 60_000)

afterAll(async () => {
  await setRealTimePriority(false)
  await proxy.close()
  api.stop()
})

const getSeries = (seriesList: readonly Series[], probe: string): Series => {
  const series = seriesList.find((candidate) => candidate.probe === probe)
  if (!series) throw new Error(`no series ${probe}`)
  return series
}

const problems: string[] = []

const startClient = (
  options: Partial<Parameters<typeof startLoadClient>[1]> = {},
): Promise<LoadClient> =>
  startLoadClient(config, { onProblem: (text) => problems.push(text), ...options })

const getSamples = (client: LoadClient, probe: string, fromMs: number): readonly Sample[] =>
  getSeries(client.series(fromMs, Number.POSITIVE_INFINITY), probe).samples

/** Waits for `count` matching requests that were due after `fromMs`. */
const waitForSamples = (
  client: LoadClient,
  probe: string,
  fromMs: number,
  matches: (sample: Sample) => boolean,
  count = 2,
) =>
  expect
    .poll(() => getSamples(client, probe, fromMs).filter(matches).length, { message: probe })
    .toBeGreaterThanOrEqual(count)

/**
 * Waits for the results of all requests that are due in a period, and returns them. Fails unless
 * they keep their interval.
 */
const waitForAllSamples = async (
  client: LoadClient,
  probe: string,
  fromMs: number,
  toMs: number,
): Promise<readonly Sample[]> => {
  const series = (): Series => getSeries(client.series(fromMs, toMs), probe)

  const longestGapMs = (): number => {
    const times = [fromMs, ...series().samples.map(({ atMs }) => atMs), toMs]
    return Math.max(...times.slice(1).map((atMs, i) => atMs - times[i]))
  }

  await expect.poll(longestGapMs, { message: probe }).toBeLessThan(series().intervalMs + 0.1)

  return series().samples
}

/** A client for one test whose requests never time out. With `only`, it sends no other requests. */
const startClientWithoutTimeouts = async (
  only?: Partial<LoadClientConfig['rates']>,
): Promise<LoadClient> => {
  const zeroRates = Object.fromEntries(Object.keys(config.rates).map((rate) => [rate, 0]))
  const rates = only ? { ...zeroRates, ...only } : config.rates
  const deadlines = { ...config.deadlines, connectMs: neverMs, totalMs: neverMs, pingMs: neverMs }
  const client = await startLoadClient(
    { ...config, rates, deadlines },
    { onProblem: (text) => problems.push(text) },
  )

  onTestFinished(async () => {
    api.mode = 'ok'
    await client.stop()
  })

  return client
}

describe('a load client while its target fails', () => {
  let client: LoadClient
  const operations: Operation[] = []
  const events: WatchEvent[] = []

  beforeAll(async () => {
    client = await startClient({
      onOperation: (operation) => operations.push(operation),
      onWatchEvent: (event) => events.push(event),
    })
    await client.beginSet('a')
  })

  afterAll(() => client.stop())

  /**
   * Injects a failure, and reverts it once the class and the writes have failed. Returns what was
   * measured for the class.
   */
  const measureOutage = async (probe: string, injectFailure: () => unknown, error?: string) => {
    const fromMs = monotonicMs()
    await waitForSamples(client, probe, fromMs, (sample) => sample.ok)

    const brokenMs = monotonicMs()
    await injectFailure()

    const refusedMs = monotonicMs()
    let revertedMs: number
    try {
      await waitForSamples(
        client,
        probe,
        refusedMs,
        (sample) => !sample.ok && sample.why === (error ?? sample.why),
      )

      await waitForSamples(client, 'writes', refusedMs, (sample) => !sample.ok)
    } finally {
      revertedMs = monotonicMs()
      api.mode = 'ok'
      await proxy.set('open')
    }

    const healedMs = monotonicMs()
    await waitForSamples(client, probe, healedMs, (sample) => sample.ok, 5)
    await waitForSamples(client, 'writes', healedMs, (sample) => sample.ok)

    const toMs =
      (getSamples(client, probe, healedMs).findLast((sample) => sample.ok)?.atMs ?? 0) + 1
    const series = getSeries(client.series(fromMs, toMs), probe)

    // On a busy computer, the load client marks many samples as void. That has its own test.
    const samples = series.samples.map(({ void: _, ...sample }) => sample)
    const [result]: ProbeResult[] = measureSeries(
      { ...series, samples },
      { fromMs, brokenMs, toMs },
    )
    return { result, samples, times: { brokenMs, refusedMs, revertedMs, healedMs } }
  }

  const setApiMode = (mode: TestApi['mode']) => () => {
    api.mode = mode
  }

  it.each([
    ['refuses', () => proxy.set('refuse'), 'connect refused'],
    ['accepts and sends nothing', () => proxy.set('silent'), 'TLS timeout'],
    ['resets', () => proxy.set('reset'), 'TLS reset'],
    ['responds with 500', setApiMode('500'), 'HTTP 500'],
    ['hangs after the headers', setApiMode('after-headers'), 'body timeout'],
    ['does not respond', setApiMode('mute'), 'answer timeout'],
  ])('a failure that %s is measured from its start to its end', async (_, injectFailure, error) => {
    const { result, samples, times } = await measureOutage('new connection', injectFailure, error)

    expect(result.errors[error]).toBeGreaterThan(1)
    expectOutage(samples, times)
    expect(result.returnedMs).toBeGreaterThan(times.revertedMs)
  })

  it('detects an interrupted watch, and continues it without a gap', async () => {
    const before = events.length
    const { result } = await measureOutage('watch', () => proxy.set('refuse'))

    expect(result.failed).toBeGreaterThan(1)
    expect(result.returnedMs).toBeDefined()
    await expect.poll(() => events.slice(before).map((event) => event.type)).toContain('resumed')
  })

  it('records a valid history with unknown outcomes', async () => {
    api.swallow = 12
    await expect.poll(() => api.swallow).toBe(0)

    const count = (outcome: string): number =>
      operations.filter((operation) => operation.outcome === outcome).length

    await proxy.set('refuse')
    await expect.poll(() => count('failed')).toBeGreaterThan(5)

    await proxy.set('open')

    const kinds = () =>
      new Set(
        operations.flatMap((operation) => (operation.outcome === 'ok' ? [operation.kind] : [])),
      )

    await expect
      .poll(kinds, { timeout: 90_000 })
      .toEqual(new Set(['create', 'read', 'update', 'delete', 'list']))
    expect(await client.endSet(neverMs)).toEqual([])

    const verdict = judgeHistory(
      { operations, watches: events, finals: [api.final('run-a')], hashes: [] },
      { budgetMs: neverMs },
    )
    const violations = verdict.properties
      .filter((property) => property.verdict === 'violated')
      .map((property) => `${property.property}: ${property.witness?.says}`)

    expect(violations).toEqual([])
    expect(verdict.counts.unknown).toBeGreaterThan(5)
    expect(verdict.counts.failed).toBeGreaterThan(5)

    for (const property of verdict.properties) {
      if (property.property !== 'hashes-equal') {
        expect([property.property, property.verdict]).toEqual([property.property, 'valid'])
      }
    }
    expect(events.filter((event) => event.type === 'ended')).toHaveLength(2)
  })

  it('reports its own resource usage', async () => {
    await expect.poll(() => client.figures().cores).toBeGreaterThan(0)
    expect(problems).toEqual([])
  })
})

it('reports no failures if nothing failed', async () => {
  const client = await startClientWithoutTimeouts()
  await client.beginSet('quiet')

  const fromMs = monotonicMs()
  const probes = [
    'new connection',
    'kept connection',
    'HTTP/2 with ping',
    'watch',
    'writes',
    'API server directly',
  ]

  for (const probe of probes) await waitForSamples(client, probe, fromMs, (sample) => sample.ok, 5)
  for (const probe of probes) {
    expect([
      probe,
      getSamples(client, probe, fromMs).filter((sample) => !sample.ok && !sample.void),
    ]).toEqual([probe, []])
  }
  expect(client.figures().dropped).toBe(0)
})

it('does not count a response as a write if nothing can be written', async () => {
  api.mode = 'no-namespace'
  const client = await startClientWithoutTimeouts()
  await client.beginSet('nowhere')
  await waitForSamples(client, 'writes', 0, (sample) => !sample.void, 10)
  await waitForSamples(client, 'scheduler at work', 0, () => true)

  const listOutcomes = (probe: string) =>
    new Set(
      getSamples(client, probe, 0).flatMap((sample) => (sample.void ? [] : [sample.why ?? 'ok'])),
    )

  expect(listOutcomes('writes')).toEqual(new Set(['HTTP 404']))
  expect(
    [...listOutcomes('new connection'), ...listOutcomes('scheduler at work')].filter(
      (outcome) => outcome !== 'ok',
    ),
  ).toEqual([])
})

it('repeats a request that an HTTP/2 server rejected without processing it', async () => {
  const client = await startClientWithoutTimeouts({ http2Hz: 10 })
  await waitForSamples(client, 'HTTP/2 with ping', 0, (sample) => sample.ok)

  const [{ atMs: fromMs }] = getSamples(client, 'HTTP/2 with ping', 0)
  for (let i = 0; i < 3; i++) {
    api.refuse = 1
    await expect.poll(() => api.refuse).toBe(0)
    const samples = await waitForAllSamples(client, 'HTTP/2 with ping', fromMs, monotonicMs() + 200)
    expect(samples.filter((sample) => !sample.ok)).toEqual([])
  }
})

it('retries a failed request, and records the outcome of both attempts', async () => {
  const client = await startClientWithoutTimeouts({ newHz: 10 })
  api.fail = 1
  await waitForSamples(client, 'new connection', 0, (sample) => !sample.ok, 1)
  expect(getSamples(client, 'new connection', 0).filter((sample) => !sample.ok)).toMatchObject([
    { why: 'HTTP 500', retryOk: true },
  ])

  api.mode = '500'
  await waitForSamples(
    client,
    'new connection',
    monotonicMs(),
    (sample) => sample.retryOk === false,
  )
})

it('keeps its rate while a server is slow', async () => {
  const client = await startClientWithoutTimeouts({ newHz: 10 })
  api.mode = 'late'

  const fromMs = monotonicMs()
  const samples = await waitForAllSamples(client, 'new connection', fromMs, fromMs + 1000)

  expect(samples.length).toBeLessThanOrEqual(11)
  expect(samples.filter((sample) => !sample.ok || sample.tookMs < 290)).toEqual([])
})

it('changes its rates on request, and describes each period with its own interval', async () => {
  const client = await startClientWithoutTimeouts({ newHz: 10 })
  const beforeMs = monotonicMs()
  await client.setRates({ ...config.rates, newHz: 5 })

  const fromMs = monotonicMs()
  const intervalAt = (atMs: number): number =>
    getSeries(client.series(atMs, atMs), 'new connection').intervalMs

  expect([beforeMs, fromMs].map(intervalAt)).toEqual([100, 200])

  const samples = await waitForAllSamples(client, 'new connection', fromMs, fromMs + 1000)
  expect(
    new Set(samples.slice(1).map((sample, i) => Math.round(sample.atMs - samples[i].atMs))),
  ).toEqual(new Set([200]))
})

it('has no real-time priority, which would starve a cluster on the same computer', async () => {
  await setRealTimePriority(false)
  const client = await startClient()
  await setRealTimePriority(true)

  const policy = readFileSync(`/proc/${client.pid}/stat`, 'utf8').split(' ')[40]
  await client.stop()
  expect(policy).toBe('0')
})

it('ignores samples from periods in which it did not run itself', async () => {
  const client = await startClientWithoutTimeouts({ newHz: 10 })
  process.kill(client.pid, 'SIGSTOP')
  await expect
    .poll(() => readFileSync(`/proc/${client.pid}/status`, 'utf8'))
    .toMatch(/^State:\s+T/m)

  const stoppedMs = monotonicMs()
  await sleep(700)

  // Taken before the signal, because the load client may continue before the call returns.
  const resumedMs = monotonicMs()
  process.kill(client.pid, 'SIGCONT')

  const stalledSamples = await waitForAllSamples(
    client,
    'new connection',
    stoppedMs + 5,
    resumedMs - 125,
  )
  expect(stalledSamples.length).toBeGreaterThan(3)
  expect(stalledSamples.filter((sample) => sample.void !== true)).toEqual([])

  const series = getSeries(client.series(stoppedMs + 5, resumedMs - 125), 'new connection')
  const [result] = measureSeries(series, {
    fromMs: stoppedMs,
    brokenMs: stoppedMs,
    toMs: resumedMs,
  })
  expect(result).toMatchObject({ total: 0, voided: stalledSamples.length })

  // Samples outside that period count.
  await waitForSamples(client, 'new connection', resumedMs, (sample) => !sample.void)
  await expect.poll(() => client.figures().delayMaxMs).toBeGreaterThan(300)
})

it('exits if its parent process is killed, and keeps keys out of its command line', async () => {
  const parent = `import { startLoadClient } from ${JSON.stringify(packageFile('dist/drill/probes/clients/start.js'))}
const client = await startLoadClient(JSON.parse(process.env.CONFIG))
console.log(client.pid)
setInterval(() => {}, 1000)
`

  const child = spawn(process.execPath, ['--input-type=module', '--eval', parent], {
    env: { ...process.env, CONFIG: JSON.stringify(config) },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  const pid = await new Promise<number>((resolve) =>
    child.stdout.once('data', (text: Buffer) => resolve(Number(text.toString('utf8')))),
  )

  expect(hasPidExited(pid)).toBe(false)
  expect(readFileSync(`/proc/${pid}/cmdline`, 'utf8')).not.toContain('PRIVATE')

  child.kill('SIGKILL')
  await expect.poll(() => hasPidExited(pid)).toBe(true)
})

it('reports that it was killed, and rejects commands afterwards', async () => {
  const client = await startClient()
  process.kill(client.pid, 'SIGKILL')
  expect(await client.ended).toContain('SIGKILL')
  await expect(client.beginSet('b')).rejects.toMatchObject({ problem: { code: 'Q6502' } })

  await client.stop()
})

it('loses only the endpoint while its path is cut', async () => {
  const client = await startClient()
  onTestFinished(() => client.stop())
  await waitForSamples(client, 'HTTP/2 with ping', 0, ({ ok }) => ok)
  await client.cutPath(true)

  const cutMs = monotonicMs()
  for (const probe of ['new connection', 'kept connection', 'HTTP/2 with ping']) {
    await waitForSamples(client, probe, cutMs, ({ ok }) => !ok)
    expect(getSamples(client, probe, cutMs).filter(({ ok }) => ok)).toEqual([])
  }

  await waitForSamples(client, 'API server directly', cutMs, ({ ok }) => ok)
  await client.cutPath(false)

  const revertedMs = monotonicMs()
  for (const probe of ['new connection', 'kept connection', 'HTTP/2 with ping']) {
    await waitForSamples(client, probe, revertedMs, ({ ok }) => ok)
  }
})
