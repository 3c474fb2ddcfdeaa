import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { afterAll, beforeAll, describe, expect, it, onTestFinished, vi } from 'vitest'
import { monotonicMs } from '../../../src/base/clock.js'
import { type PlainResponse, sendHttp1Request } from '../../../src/drill/probes/clients/http1.js'
import { neverMs } from '../../never.js'

const head = 'HTTP/1.1 200 OK\r\n'
const whole = `${head}Content-Length: 2\r\n\r\nok`
const half = `${head}Content-Length: 20\r\n\r\nok`
let client: Socket

/** Waits until the client has read the first part of a response. */
const received = async (): Promise<void> => {
  while (client.bytesRead === 0) await setImmediate()
}

let behave: (socket: Socket) => void

const server = createServer((socket) => {
  socket.on('error', () => undefined)
  socket.on('data', () => behave(socket))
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
  const responses: [what: string, act: (socket: Socket) => void, answer: PlainResponse][] = [
    ['by length', (s) => s.write(whole), { status: 200, body: 'ok', keep: true }],
    [
      'in chunks',
      (s) => s.write(`${head}Transfer-Encoding: chunked\r\n\r\n2\r\nok\r\n0\r\n\r\n`),
      { status: 200, body: 'ok', keep: true },
    ],
    [
      'up to the end of the connection',
      (s) => s.end(`${head}\r\nok`),
      { status: 200, body: 'ok', keep: false },
    ],
    [
      'after a 100',
      (s) => s.write(`HTTP/1.1 100 Continue\r\n\r\n${whole}`),
      { status: 200, body: 'ok', keep: true },
    ],
    [
      'without a body',
      (s) => s.write('HTTP/1.1 204 No Content\r\n\r\n'),
      { status: 204, body: '', keep: true },
    ],
  ]

  it.each(responses)('reads a response %s', async (_, act, response) => {
    behave = act
    const socket = await dial()
    expect(await query(socket)).toEqual(response)
    socket.destroy()
  })

  const failures: [what: string, act: (socket: Socket) => void, failure: string][] = [
    ['closed without an answer', (s) => s.end(), 'answer closed'],
    ['reset without an answer', (s) => s.resetAndDestroy(), 'answer reset'],
    ['closed in the middle of the headers', (s) => s.end(`${head}Content-Le`), 'answer closed'],
    ['closed in the middle of the body', (s) => s.end(half), 'body closed'],
    [
      'reset in the middle of the body',
      (s) => s.write(half, () => received().then(() => s.resetAndDestroy())),
      'body reset',
    ],
    ['that of another protocol', (s) => s.write('SSH-2.0-x\r\n\r\n'), 'answer no HTTP/1.1'],
  ]

  it.each(failures)('reports the stage when the connection is %s', async (_, act, failure) => {
    behave = act
    const socket = await dial()
    await expect(query(socket)).rejects.toThrow(failure)
    expect(socket.destroyed).toBe(true)
    await expect(query(socket)).rejects.toThrow('send reset')
  })

  it.each([
    ['answer', () => undefined],
    ['body', (s: Socket) => s.write(half)],
  ])('ends at its deadline in stage %s', async (stage, act) => {
    const asked = new Promise((resolve) => {
      behave = (s) => resolve(act(s))
    })
    const socket = await dial()
    vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
    onTestFinished(() => void vi.useRealTimers())

    const failure = query(socket, 300).catch((error: Error) => error.message)
    await asked
    if (stage === 'body') await received()
    vi.advanceTimersByTime(300)

    expect(await failure).toBe(`${stage} timeout`)
  })

  it('leaves no unread data on a reused connection', async () => {
    behave = (s) => s.write(whole)
    const socket = await dial()
    await query(socket)
    const count = (): number =>
      socket.eventNames().reduce((sum, name) => sum + socket.listenerCount(name), 0)

    const before = count()
    for (let i = 0; i < 20; i++) await query(socket)
    expect(count()).toBe(before)

    socket.destroy()
  })
})
