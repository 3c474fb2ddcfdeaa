import { request as httpRequest, type IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import { monotonicMs } from '../../../base/clock.js'
import { discardError } from '../../../base/trace.js'
import { causeOf, Failure, type Stage } from './connect.js'

export interface Request {
  method: string
  path: string
  host: string
  body?: string
  /** Content type of the body; default application/json. */
  contentType?: string
  /** Close the connection after this request. */
  close?: boolean
}

export interface Response {
  status: number
  body: string
  /** The server keeps the connection open. */
  keep: boolean
}

const headersOf = ({
  host,
  body,
  contentType = 'application/json',
  close,
}: Request): Record<string, string | number> => ({
  host,
  accept: 'application/json',
  connection: close ? 'close' : 'keep-alive',
  ...(body === undefined
    ? {}
    : { 'content-type': contentType, 'content-length': Buffer.byteLength(body) }),
})

/**
 * Sends one request on an open connection and reads the response until `untilMs`. Throws Failure in
 * stage send, answer or body and destroys the connection.
 */
export const exchange = (socket: Duplex, request: Request, untilMs: number): Promise<Response> =>
  new Promise((resolve, reject) => {
    let stage: Stage = 'send'
    if (socket.destroyed || !socket.writable) return reject(new Failure(stage, 'reset'))

    // Node reports a connection that the server closed cleanly as reset.
    let closed = false

    const onEnd = (): void => {
      closed = true
    }

    const finish = (): void => {
      clearTimeout(timer)
      socket.off('end', onEnd)
      // An error of an idle connection appears as a failure of its next request.
      socket.on('error', discardError)
    }

    const fail = (cause: string): void => {
      finish()
      asked.destroy()
      socket.destroy()
      reject(new Failure(stage, cause))
    }

    const onError = (error: unknown): void => fail(closed ? 'closed' : causeOf(error))

    const onAnswer = (response: IncomingMessage): void => {
      stage = 'body'
      const parts: Buffer[] = []
      response.on('data', (part: Buffer) => parts.push(part))
      response.on('error', onError)

      response.on('end', () => {
        finish()
        resolve({
          status: response.statusCode ?? 0,
          body: Buffer.concat(parts).toString('utf8'),
          keep: asked.shouldKeepAlive,
        })
      })
    }

    socket.off('error', discardError)
    socket.once('end', onEnd)

    const { method, path, body } = request
    const asked = httpRequest({
      method,
      path,
      headers: headersOf(request),
      createConnection: () => socket,
    })

    const timer = setTimeout(() => fail('timeout'), Math.max(1, untilMs - monotonicMs()))
    asked.on('finish', () => {
      if (stage === 'send') stage = 'answer'
    })
    asked.on('error', onError)
    asked.on('response', onAnswer)
    asked.end(body)
  })
