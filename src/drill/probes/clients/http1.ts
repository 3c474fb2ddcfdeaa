import { request as httpRequest, type IncomingMessage } from 'node:http'
import type { Duplex } from 'node:stream'
import { monotonicMs } from '../../../base/clock.js'
import { discardError } from '../../../base/trace.js'
import { describeNetworkError, RequestFailure, type RequestStage } from './connect.js'

export interface ProbeRequest {
  method: string
  path: string
  host: string
  token?: string | undefined
  body?: string
  /** Content type of the body; default application/json. */
  contentType?: string
  /** Close the connection after this request. */
  close?: boolean
}

export interface PlainResponse {
  status: number
  body: string
  /** The server keeps the connection open. */
  keep: boolean
}

const buildHeaders = ({
  host,
  token,
  body,
  contentType = 'application/json',
  close,
}: ProbeRequest): Record<string, string | number> => ({
  host,
  accept: 'application/json',
  ...(token ? { authorization: `Bearer ${token}` } : {}),
  connection: close ? 'close' : 'keep-alive',
  ...(body === undefined
    ? {}
    : { 'content-type': contentType, 'content-length': Buffer.byteLength(body) }),
})

/**
 * Sends one request on an open connection and reads the response until `untilMs`. On failure, it
 * destroys the connection and throws RequestFailure with the stage `send`, `answer` or `body`.
 */
export const sendHttp1Request = (
  socket: Duplex,
  request: ProbeRequest,
  untilMs: number,
): Promise<PlainResponse> =>
  new Promise((resolve, reject) => {
    let stage: RequestStage = 'send'
    if (socket.destroyed || !socket.writable) return reject(new RequestFailure(stage, 'reset'))

    // Node reports a connection that the server closed cleanly as reset. This tells the two apart.
    let isClosedByServer = false

    const onEnd = (): void => {
      isClosedByServer = true
    }

    const finish = (): void => {
      clearTimeout(timer)
      socket.off('end', onEnd)
      // Ignore errors while the connection is idle: they appear as a failure of its next request.
      socket.on('error', discardError)
    }

    const fail = (cause: string): void => {
      finish()
      clientRequest.destroy()
      socket.destroy()
      reject(new RequestFailure(stage, cause))
    }

    const onError = (error: unknown): void =>
      fail(isClosedByServer ? 'closed' : describeNetworkError(error))

    const onResponse = (response: IncomingMessage): void => {
      stage = 'body'
      const chunks: Buffer[] = []
      response.on('data', (chunk: Buffer) => chunks.push(chunk))
      response.on('error', onError)

      response.on('end', () => {
        finish()
        resolve({
          status: response.statusCode ?? 0,
          body: Buffer.concat(chunks).toString('utf8'),
          keep: clientRequest.shouldKeepAlive,
        })
      })
    }

    socket.off('error', discardError)
    socket.once('end', onEnd)

    const { method, path, body } = request
    const clientRequest = httpRequest({
      method,
      path,
      headers: buildHeaders(request),
      createConnection: () => socket,
    })

    const timer = setTimeout(() => fail('timeout'), Math.max(1, untilMs - monotonicMs()))
    clientRequest.on('finish', () => {
      if (stage === 'send') stage = 'answer'
    })
    clientRequest.on('error', onError)
    clientRequest.on('response', onResponse)
    clientRequest.end(body)
  })
