import { request } from 'node:http'
import { isIP } from 'node:net'
import type { Duplex } from 'node:stream'
import { connect } from 'node:tls'
import { monotonicMs } from '../../../base/clock.js'
import { describeError } from '../../../base/reason.js'
import { fallBackTo } from '../../../base/trace.js'
import type { Fleet } from '../../../machine/fleet.js'
import { causeOf } from '../clients/connect.js'
import { defaultDeadlines } from '../clients/protocol.js'
import { reader } from '../clients/reader.js'
import { Samples } from '../clients/received-samples.js'
import { SampleBuffer } from '../clients/sample-buffer.js'
import { Schedule } from '../clients/schedule.js'
import { Stalls } from '../clients/stalls.js'
import type { InClusterSampler } from '../samplers/request-agents.js'
import type { Probe } from './probe.js'

const { totalMs } = defaultDeadlines
const leastStallMs = 20

const causes: readonly (readonly [RegExp, string])[] = [
  [/ENOTFOUND|EAI_AGAIN/, 'name unknown'],
  [/no answer/, 'connect timeout'],
  [/refused/, 'connect refused'],
  [/no route/, 'connect no route'],
]

/** `dial` reports the cause as text, because it may come from a relay or from SSH. */
const whyNotConnected = (error: unknown): string => {
  const text = describeError(error)
  return causes.find(([pattern]) => pattern.test(text))?.[1] ?? `connect ${text}`
}

/** Reads only the status. As for the probes of a kubelet, 200 to 399 is a success. */
const get = (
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
    const asked = request({ path, headers, createConnection: () => socket })

    const end = (why: string): void => {
      clearTimeout(timer)
      asked.destroy()
      resolve(why)
    }

    const timer = setTimeout(() => end('answer timeout'), Math.max(1, untilMs - monotonicMs()))
    asked.on('error', (error) => end(`answer ${causeOf(error)}`))
    asked.on('response', ({ statusCode = 0 }) =>
      end(statusCode >= 200 && statusCode < 400 ? '' : `HTTP ${statusCode}`),
    )

    // A connection through the relay of a lab arrives paused.
    asked.on('socket', () => socket.resume())
    asked.end()
  })

const attempt = async (dial: Fleet['dial'], probe: Probe, untilMs: number): Promise<string> => {
  let connection: Duplex
  try {
    // The address may be far away, so connecting can take the whole time of the request.
    connection = await dial(probe.host, probe.port, {
      timeoutMs: Math.max(1, Math.round(untilMs - monotonicMs())),
    })
  } catch (error) {
    return whyNotConnected(error)
  }

  // The request reports the errors of its connection.
  connection.on('error', fallBackTo(undefined))
  const why = probe.protocol === 'tcp' ? '' : await get(connection, probe, untilMs)
  connection.destroy()
  return why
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
  const stalls = new Stalls(leastStallMs)
  const [schedule, buffer, samples] = [
    new Schedule(stalls),
    new SampleBuffer(stalls),
    new Samples(),
  ]

  const heads = probes.map((probe) => {
    const head = { key: probe.url, probe: probe.url, intervalMs }
    schedule.add(
      head,
      reader(head, (untilMs) => attempt(dial, probe, untilMs), buffer, { totalMs }),
    )

    return head
  })

  samples.setClasses(heads)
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
