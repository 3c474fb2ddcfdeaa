import { connect, type IncomingHttpHeaders } from 'node:http2'
import type { Socket } from 'node:net'
import { describeError } from '../base/reason.js'
import { fallBackTo } from '../base/trace.js'
import { type CallState, type Endpoint, EndpointAgent } from './connection.js'
import { EtcdError } from './etcd-error.js'
import { traceRequest } from './trace-request.js'
import { TransportError } from './transport.js'

/**
 * Data that the server may send ahead. The default of 64 KiB would limit a transfer to that much
 * for each round trip.
 */
const windowBytes = 8 * 1024 ** 2
/** Before each message: a byte for compression, and the length. */
const prefixBytes = 5

export interface StreamOptions {
  /** The call fails after this time without data. Also the deadline for the connection. */
  idleMs: number
  signal?: AbortSignal | undefined
}

/**
 * Calls a gRPC method with an empty request, on a connection of its own, and yields the messages of
 * the response as they arrive. etcd's JSON gateway is several times slower for large responses.
 * Throws EtcdError, TransportError, or the reason of the signal.
 */
export async function* grpcStream(
  target: Endpoint,
  method: string,
  options: StreamOptions,
): AsyncGenerator<Buffer[]> {
  const span = traceRequest(`${target.host}:${target.port}`, 'gRPC', method)

  try {
    yield* readMessages(target, method, options)
    span?.end('ok')
  } catch (error) {
    span?.fail(error)
    throw error
  } finally {
    span?.end('closed by the reader')
  }
}

async function* readMessages(
  target: Endpoint,
  method: string,
  { idleMs, signal }: StreamOptions,
): AsyncGenerator<Buffer[]> {
  signal?.throwIfAborted()
  const endpoint = `${target.host}:${target.port}`
  const startedMs = performance.now()

  const call: CallState = {
    phase: 'dial',
    connectMs: idleMs,
    signal: signal ?? new AbortController().signal,
  }

  let timedOut = false

  const explain = (cause: unknown): unknown =>
    signal?.aborted
      ? signal.reason
      : new TransportError(
          call.phase,
          endpoint,
          describeError(cause),
          performance.now() - startedMs,
          { cause, timedOut },
        )

  const socket = await new EndpointAgent(target).open(call, 'h2').catch((error: unknown) => {
    throw explain(error)
  })
  const session = connect(`${target.tls ? 'https' : 'http'}://${endpoint}`, {
    createConnection: () => socket as Socket,
    settings: { initialWindowSize: windowBytes, maxFrameSize: 1 << 20 },
  })

  // The stream reports the same error.
  session.on('error', fallBackTo(undefined))
  session.once('connect', () => session.destroyed || session.setLocalWindowSize(windowBytes))

  const stream = session.request(
    { ':method': 'POST', ':path': method, 'content-type': 'application/grpc', te: 'trailers' },
    { signal: call.signal },
  )
  let outcome: IncomingHttpHeaders = {}

  const note = (headers: IncomingHttpHeaders): void => {
    outcome = headers
    call.phase = 'body'
  }

  stream.on('response', note).on('trailers', note).end(Buffer.alloc(prefixBytes))
  call.phase = 'first-byte'

  let isWaiting = true
  const timer = setTimeout(() => {
    // A slow reader is not a silent server.
    if (!isWaiting) return
    timedOut = true
    stream.destroy(new Error(`silent for ${idleMs} ms`))
  }, idleMs)

  try {
    let held: Buffer = Buffer.alloc(0)
    for await (const chunk of stream as AsyncIterable<Buffer>) {
      held = held.length === 0 ? chunk : Buffer.concat([held, chunk])
      const messages: Buffer[] = []
      while (held.length >= prefixBytes && held.length >= prefixBytes + held.readUInt32BE(1)) {
        const end = prefixBytes + held.readUInt32BE(1)
        messages.push(held.subarray(prefixBytes, end))
        held = held.subarray(end)
      }

      isWaiting = false
      yield messages
      isWaiting = true
      timer.refresh()
    }
  } catch (error) {
    throw explain(error)
  } finally {
    clearTimeout(timer)
    session.destroy()
    socket.destroy()
  }

  const status = outcome['grpc-status']
  if (status === undefined) throw explain(new Error('the response ended without a status'))
  if (status !== '0') {
    throw new EtcdError(Number(status), String(outcome['grpc-message'] ?? ''), endpoint, method)
  }
}
