import type { TLSSocket } from 'node:tls'
import { monotonicMs } from '../../../base/clock.js'
import { discardError, fallBackTo } from '../../../base/trace.js'
import { Failure, openTls, type Server } from './connect.js'
import { exchange, type Request, type Response } from './http1.js'

/** Milliseconds. `untilMs` of a call is on the monotonic clock. */
export interface RetryOptions {
  connectMs: number
  pingIdleMs: number
  pingMs: number
}

/** One method of sending requests. Throws Failure. */
export interface Client {
  call(request: Request, untilMs: number): Promise<Response>
  close(): void
}

/** Opens a new connection for each request, like a command line tool. */
export const newConnection = (server: Server, patience: RetryOptions): Client => ({
  call: async (request, untilMs) => {
    const socket = await openTls(server, 'http/1.1', { connectMs: patience.connectMs, untilMs })
    try {
      return await exchange(socket, { ...request, close: true }, untilMs)
    } finally {
      socket.on('error', fallBackTo(undefined))
      socket.destroy()
    }
  },
  close: () => undefined,
})

/**
 * One HTTP/1.1 connection that stays open. Requests on it run in sequence, as in a client with a
 * single connection, so the full effect of an unresponsive server is visible.
 */
export const keptConnection = (server: Server, patience: RetryOptions): Client => {
  let socket: TLSSocket | undefined
  let last: Promise<unknown> = Promise.resolve()
  let closed = false

  const drop = (): void => {
    socket?.on('error', fallBackTo(undefined))
    socket?.destroy()
    socket = undefined
  }

  const one = async (request: Request, untilMs: number): Promise<Response> => {
    if (closed) throw new Failure('connect', 'closed')
    if (monotonicMs() >= untilMs) throw new Failure('connect', 'waited for the connection')

    if (!socket || socket.destroyed) {
      socket = await openTls(server, 'http/1.1', { connectMs: patience.connectMs, untilMs })
    }
    try {
      const response = await exchange(socket, request, untilMs)
      if (!response.keep) drop()
      return response
    } catch (error) {
      drop()
      throw error
    }
  }

  return {
    call: (request, untilMs) => {
      const next = last.then(
        () => one(request, untilMs),
        (error: unknown) => {
          discardError(error)
          return one(request, untilMs)
        },
      )

      last = next.catch(fallBackTo(undefined))
      return next
    },
    close: () => {
      closed = true
      drop()
    },
  }
}

/**
 * Several connections that stay open; each request uses a free one. So a slow response delays only
 * its own connection.
 */
export const keptConnections = (count: number, server: Server, patience: RetryOptions): Client => {
  const pool = Array.from({ length: count }, () => ({
    client: keptConnection(server, patience),
    waiting: 0,
  }))

  return {
    call: async (request, untilMs) => {
      const free = pool.reduce((best, one) => (one.waiting < best.waiting ? one : best))
      free.waiting++
      try {
        return await free.client.call(request, untilMs)
      } finally {
        free.waiting--
      }
    },
    close: () => {
      for (const { client } of pool) client.close()
    },
  }
}
