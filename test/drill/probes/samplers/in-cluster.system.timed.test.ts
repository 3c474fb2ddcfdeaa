import { type ChildProcess, spawn } from 'node:child_process'
import { createSocket, type Socket as UdpSocket } from 'node:dgram'
import { mkdtemp, rm, symlink } from 'node:fs/promises'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { monotonicMs } from '../../../../src/base/clock.js'
import { MachineClock } from '../../../../src/drill/probes/samplers/clock.js'
import {
  buildDnsQuery,
  dnsSuccessPattern,
} from '../../../../src/drill/probes/samplers/dns-query.js'
import {
  type AgentQuery,
  renderInPodScript,
  renderOnNodeScript,
} from '../../../../src/drill/probes/samplers/in-cluster-script.js'
import { AgentResults } from '../../../../src/drill/probes/samplers/request-agents.js'
import type { Sample } from '../../../../src/drill/probes/samples.js'
import { runProcess } from '../../../../src/machine/process.js'
import { neverMs } from '../../../support/never.js'
import { FaultyProxy } from '../support/faulty-proxy.js'
import { expectOutage, isLate } from '../support/outage.js'

const isRoot = process.getuid?.() === 0

const api = createServer((_, response) =>
  response.writeHead(400).end('Client sent an HTTP request to an HTTPS server.'),
)

let proxy: FaultyProxy
let dns: UdpSocket
let directory: string
let pod: ChildProcess
let dnsMode: 'ok' | 'mute' | 'servfail' = 'ok'

const startPod = (daemonSet: string): ChildProcess =>
  spawn(join(directory, 'drillpod'), ['-e', 'sleep 600'], {
    env: { HOSTNAME: `${daemonSet}-x7k2p` },
  })

beforeAll(async () => {
  await new Promise<void>((resolve) => api.listen(0, '127.0.0.1', () => resolve()))
  proxy = new FaultyProxy((api.address() as AddressInfo).port)
  await proxy.open()

  dns = createSocket('udp4', (query, from) => {
    if (dnsMode === 'mute') return

    const response = Buffer.concat([query, Buffer.from('c00c000100010000001e00040a600001', 'hex')])
    response.writeUInt16BE(dnsMode === 'ok' ? 0x8580 : 0x8182, 2)
    response.writeUInt16BE(dnsMode === 'ok' ? 1 : 0, 6)
    dns.send(response, from.port, from.address)
  })

  await new Promise<void>((resolve) => dns.bind(0, '127.0.0.1', () => resolve()))
  directory = await mkdtemp(join(tmpdir(), 'quorate-pod-'))
  await symlink('/usr/bin/perl', join(directory, 'drillpod'))
  pod = startPod('lasting')
})

afterAll(async () => {
  pod.kill()
  dns.close()
  await proxy.close()
  api.close()
  await rm(directory, { recursive: true, force: true })
})

const buildQueries = (): AgentQuery[] => [
  {
    key: 'service',
    intervalMs: 50,
    protocol: 'tcp',
    address: '127.0.0.1',
    port: proxy.port,
    send: Buffer.from('GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n'),
    expect: 'HTTPS server',
  },
  {
    key: 'dns',
    intervalMs: 100,
    protocol: 'udp',
    address: '127.0.0.1',
    port: dns.address().port,
    send: buildDnsQuery('kubernetes.default.svc.cluster.local'),
    expect: dnsSuccessPattern,
  },
]

/**
 * Runs an agent until the end of the test. `waitForOutcome` waits for a request that is due after
 * the call and fails for the given reason, or succeeds if none is given.
 */
const startAgent = (stdin: string) => {
  const results = new AgentResults((key) => (key === 'dns' ? 100 : 50))
  const clock = new MachineClock(true, 0)
  const stop = new AbortController()
  const onLine = (line: string): void => results.line(line, clock)

  const run = runProcess(['sh', '-s'], {
    stdin,
    signal: stop.signal,
    allowFailure: true,
    timeoutMs: neverMs,
    onLine,
  })

  const ended = run.catch((error: unknown) => error)
  onTestFinished(async () => {
    stop.abort()
    await ended
    await proxy.set('open')
  })

  const samples = (key: string): Sample[] => results.samples.get(key) ?? []

  const waitForOutcome = (key: string, outcome = 'ok') => {
    const fromMs = monotonicMs()
    return expect
      .poll(() =>
        samples(key).flatMap((sample) =>
          sample.atMs > fromMs && !sample.void ? [sample.why ?? 'ok'] : [],
        ),
      )
      .toContain(outcome)
  }

  return { results, ended, samples, waitForOutcome }
}

it.skipIf(!isRoot)(
  'sends requests from the network of a pod, open loop, and reports phase and cause',
  async () => {
    const { results, samples, waitForOutcome } = startAgent(
      renderInPodScript(buildQueries(), 'drillpod', 'lasting'),
    )
    await waitForOutcome('service')
    await waitForOutcome('dns')

    const brokenMs = monotonicMs()
    dnsMode = 'mute'
    await proxy.set('refuse')

    const refusedMs = monotonicMs()
    await Promise.all([
      waitForOutcome('service', 'connect refused'),
      waitForOutcome('dns', 'answer timeout'),
    ])

    const revertedMs = monotonicMs()
    await proxy.set('open')

    const healedMs = monotonicMs()
    dnsMode = 'servfail'
    await waitForOutcome('dns', 'answer wrong')
    dnsMode = 'ok'

    const goodMs = monotonicMs()
    await waitForOutcome('dns')
    await waitForOutcome('service')
    expect(results.notes).toEqual([])
    expectOutage(samples('service'), { brokenMs, refusedMs, revertedMs, healedMs })
    expect(
      samples('dns').filter((sample) => sample.atMs > goodMs && !sample.ok && !isLate(sample)),
    ).toEqual([])

    // Open loop: the due times keep their interval during the outage.
    const longestGapMs = (key: string): number => {
      const dueTimes = samples(key).flatMap(({ atMs }) => (atMs < goodMs ? [atMs] : []))
      return Math.max(
        ...dueTimes.sort((a, b) => a - b).map((atMs, i) => atMs - (dueTimes[i - 1] ?? atMs)),
      )
    }

    await expect.poll(() => longestGapMs('service')).toBeLessThan(51)
    await expect.poll(() => longestGapMs('dns')).toBeLessThan(101)
  },
)

it.skipIf(!isRoot)('exits with its pod, and reports that there is none', async () => {
  const shortLivedPod = startPod('brief')
  onTestFinished(() => void shortLivedPod.kill('SIGKILL'))

  const { ended, samples, waitForOutcome } = startAgent(
    renderInPodScript(buildQueries(), 'drillpod', 'brief'),
  )
  await waitForOutcome('service')
  shortLivedPod.kill('SIGKILL')
  await new Promise((resolve) => shortLivedPod.once('close', resolve))

  // The network of a pod ends with it. That is no failure of the Service.
  await proxy.set('refuse')
  expect(await ended).toMatchObject({ exit: 0 })
  expect(samples('service').filter((sample) => !sample.ok && !isLate(sample))).toEqual([])

  const resultWithoutPod = await runProcess(['sh', '-s'], {
    stdin: renderInPodScript(buildQueries(), 'drillpod', 'absent'),
    allowFailure: true,
  })

  expect(resultWithoutPod.exit).toBe(44)
  expect(resultWithoutPod.stderr).toContain('no probe pod')
})

it('sends requests from the network of the machine itself, without a pod', async () => {
  const { results, waitForOutcome } = startAgent(renderOnNodeScript(buildQueries()))
  await waitForOutcome('service')
  await waitForOutcome('dns')
  expect(results.notes).toEqual([])
})
