import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { monotonicMs } from '../../../../src/base/clock.js'
import { type PlainResponse, sendHttp1Request } from '../../../../src/drill/probes/clients/http1.js'
import { neverMs } from '../../../support/never.js'

const statusLine = 'HTTP/1.1 200 OK\r\n'
const fullResponse = `${statusLine}Content-Length: 2\r\n\r\nok`
const partialResponse = `${statusLine}Content-Length: 20\r\n\r\nok`
let client: Socket

/** Waits until the client has read the first part of a response. */
const waitForFirstBytes = async (): Promise<void> => {
  while (client.bytesRead === 0) await setImmediate()
}

let onRequest: (socket: Socket) => void

const server = createServer((socket) => {
  socket.on('error', () => undefined)
  socket.on('data', () => onRequest(socket))
})

beforeAll(async () => {
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
})

afterAll(() => server.close())

const dial = async (): Promise<Socket> => {
  const socket = connect((server.address() as AddressInfo).port, '127.0.0.1')
  await once(socket, 'connect')
  client = socket
  return socket
}

const query = (socket: Socket, withinMs = neverMs): Promise<PlainResponse> =>
  sendHttp1Request(socket, { method: 'GET', path: '/', host: 'x' }, monotonicMs() + withinMs)

describe('one request on an open connection', () => {
  const responses: [title: string, respond: (socket: Socket) => void, expected: PlainResponse][] = [
    ['by length', (peer) => peer.write(fullResponse), { status: 200, body: 'ok', keep: true }],
    [
      'in chunks',
      (peer) => peer.write(`${statusLine}Transfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n`),
      { status: 200, body: 'ok', keep: true },
    ],
    [
      'up to the end of the connection',
      (peer) => peer.end(`${statusLine}\r\nok`),
      { status: 200, body: 'ok', keep: false },
    ],
    [
      'after a 100',
      (peer) => peer.write(`HTTP/1.1 100 Continue\r\n\r\n${fullResponse}`),
      { status: 200, body: 'ok', keep: true },
    ],
    [
      'without a body',
      (peer) => peer.write('HTTP/1.1 204 No Content\r\n\r\n'),
      { status: 204, body: '', keep: true },
    ],
  ]

  it.each(responses)('reads a response %s', async (_, respond, response) => {
    onRequest = respond
    const socket = await dial()

    expect(await query(socket)).toEqual(response)
    socket.destroy()
  })

  const failures: [title: string, respond: (socket: Socket) => void, failure: string][] = [
    ['closed without a response', (peer) => peer.end(), 'answer closed'],
    ['reset without a response', (peer) => peer.resetAndDestroy(), 'answer reset'],
    [
      'closed in the middle of the headers',
      (peer) => peer.end(`${statusLine}Content-Le`),
      'answer closed',
    ],
    ['closed in the middle of the body', (peer) => peer.end(partialResponse), 'body closed'],
    [
      'reset in the middle of the body',
      (peer) =>
        peer.write(partialResponse, () => waitForFirstBytes().then(() => peer.resetAndDestroy())),
      'body reset',
    ],
    ['that of another protocol', (peer) => peer.write('SSH-2.0-x\r\n\r\n'), 'answer no HTTP/1.1'],
  ]

  it.each(failures)('reports the stage when the connection is %s', async (_, respond, failure) => {
    onRequest = respond
    const socket = await dial()

    await expect(query(socket)).rejects.toThrow(failure)
    expect(socket.destroyed).toBe(true)
    await expect(query(socket)).rejects.toThrow('send reset')
  })

  it.each([
    ['answer', () => undefined],
    ['body', (peer: Socket) => peer.write(partialResponse)],
  ])('ends at its deadline in stage %s', async (stage, respond) => {
    const requestReceived = new Promise((resolve) => {
      onRequest = (peer) => resolve(respond(peer))
    })
    const socket = await dial()
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
    onTestFinished(() => void vi.useRealTimers())

    const failure = query(socket, 300).catch((error: Error) => error.message)
    await requestReceived
    if (stage === 'body') await waitForFirstBytes()
    vi.advanceTimersByTime(300)

    expect(await failure).toBe(`${stage} timeout`)
  })

  it('leaves no unread data on a reused connection', async () => {
    onRequest = (peer) => peer.write(fullResponse)
    const socket = await dial()
    await query(socket)
    const countListeners = (): number =>
      socket.eventNames().reduce((sum, name) => sum + socket.listenerCount(name), 0)

    const before = countListeners()
    for (let i = 0; i < 20; i++) await query(socket)
    expect(countListeners()).toBe(before)

    socket.destroy()
  })
})
