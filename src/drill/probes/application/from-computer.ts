import { request } from 'node:http'
import { isIP } from 'node:net'
import type { Duplex } from 'node:stream'
import { connect } from 'node:tls'
import { monotonicMs } from '../../../base/clock.js'
import { describeError } from '../../../base/describe-error.js'
import { fallBackTo } from '../../../base/trace.js'
import type { Fleet } from '../../../machine/fleet.js'
import { describeNetworkError } from '../clients/connect.js'
import { defaultDeadlines } from '../clients/protocol.js'
import { ReceivedSamples } from '../clients/received-samples.js'
import { createRequestSender } from '../clients/request-sender.js'
import { SampleBuffer } from '../clients/sample-buffer.js'
import { Schedule } from '../clients/schedule.js'
import { StallMonitor } from '../clients/stalls.js'
import type { InClusterSampler } from '../samplers/request-agents.js'
import type { Probe } from './probe.js'

const { totalMs } = defaultDeadlines
const minStallMs = 20

const connectErrorPatterns: readonly (readonly [RegExp, string])[] = [
  [/ENOTFOUND|EAI_AGAIN/, 'name unknown'],
  [/no answer/, 'connect timeout'],
  [/refused/, 'connect refused'],
  [/no route/, 'connect no route'],
]

/** `dial` reports the cause as text, because it may come from a relay or from SSH. */
const describeConnectError = (error: unknown): string => {
  const text = describeError(error)
  return connectErrorPatterns.find(([pattern]) => pattern.test(text))?.[1] ?? `connect ${text}`
}

/**
 * Resolves with '' for a status from 200 to 399, as in kubelet probes, otherwise with the reason
 * for the failure.
 */
const sendGetRequest = (
  connection: Duplex,
  { protocol, host, authority, path }: Probe,
  untilMs: number,
): Promise<string> =>
  new Promise((resolve) => {
    const socket =
      protocol === 'https'
        ? connect({ socket: connection, host, ...(isIP(host) ? {} : { servername: host }) })
        : connection
    const headers = { host: authority, 'user-agent': 'quorate', connection: 'close' }
    const httpRequest = request({ path, headers, createConnection: () => socket })

    const finish = (failure: string): void => {
      clearTimeout(timer)
      httpRequest.destroy()
      resolve(failure)
    }

    const timer = setTimeout(() => finish('answer timeout'), Math.max(1, untilMs - monotonicMs()))
    httpRequest.on('error', (error) => finish(`answer ${describeNetworkError(error)}`))
    httpRequest.on('response', ({ statusCode = 0 }) =>
      finish(statusCode >= 200 && statusCode < 400 ? '' : `HTTP ${statusCode}`),
    )

    // A connection through a lab's relay arrives paused, and must be resumed to get the response.
    httpRequest.on('socket', () => socket.resume())
    httpRequest.end()
  })

/** Resolves with '' on success, otherwise with the reason for the failure. */
const sendProbe = async (dial: Fleet['dial'], probe: Probe, untilMs: number): Promise<string> => {
  let connection: Duplex
  try {
    // The address may be far away, so connecting can take the whole time of the request.
    connection = await dial(probe.host, probe.port, {
      timeoutMs: Math.max(1, Math.round(untilMs - monotonicMs())),
    })
  } catch (error) {
    return describeConnectError(error)
  }

  // Ignored here, because the HTTP request reports the errors of its connection.
  connection.on('error', fallBackTo(undefined))
  const failure = probe.protocol === 'tcp' ? '' : await sendGetRequest(connection, probe, untilMs)
  connection.destroy()
  return failure
}

/**
 * Sends requests from this computer, each on a new connection, until `stop`. For a lab, they start
 * and stay in its network.
 */
export const probeFromComputer = (
  dial: Fleet['dial'],
  probes: readonly Probe[],
  intervalMs: number,
): Pick<InClusterSampler, 'series' | 'forget' | 'stop'> => {
  const stalls = new StallMonitor(minStallMs)
  const schedule = new Schedule(stalls)
  const buffer = new SampleBuffer(stalls)
  const samples = new ReceivedSamples()

  const requestClasses = probes.map((probe) => {
    const requestClass = { key: probe.url, probe: probe.url, intervalMs }
    schedule.add(
      requestClass,
      createRequestSender(requestClass, (untilMs) => sendProbe(dial, probe, untilMs), buffer, {
        totalMs,
      }),
    )

    return requestClass
  })

  samples.setClasses(requestClasses)
  schedule.start()

  return {
    series: (fromMs, toMs) => {
      samples.add(buffer.take())
      return samples.series(fromMs, toMs)
    },
    forget: (beforeMs) => samples.forget(beforeMs),
    stop: () => {
      schedule.stop()
      stalls.close()
    },
  }
}
