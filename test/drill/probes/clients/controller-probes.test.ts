import { once } from 'node:events'
import { createSecureServer } from 'node:http2'
import type { AddressInfo, Socket } from 'node:net'
import { createSecureContext } from 'node:tls'
import { expect, it, onTestFinished } from 'vitest'
import { monotonicMs } from '../../../../src/base/clock.js'
import { ControllerProbes } from '../../../../src/drill/probes/clients/controller-probes.js'
import { Http2Client } from '../../../../src/drill/probes/clients/http2.js'
import { apiServerTls } from '../../../render/support/other-control-planes.js'
import { neverMs } from '../../../support/never.js'

/** Takes one sample from a server that resets the connections of its first requests. */
const sampleAfterResets = async (resetCount: number) => {
  const tls = await apiServerTls()
  const sockets: Socket[] = []

  let requestCount = 0
  const listener = createSecureServer(tls, (_request, response) => {
    if (++requestCount <= resetCount) return void sockets.at(-1).resetAndDestroy()
    response.end(JSON.stringify({ metadata: { generation: 2 }, status: { observedGeneration: 2 } }))
  })
  listener.on('connection', (socket) => sockets.push(socket))
  await once(listener.listen(0, '127.0.0.1'), 'listening')

  const server = {
    addresses: [{ host: '127.0.0.1', port: (listener.address() as AddressInfo).port }],
    context: createSecureContext({ ca: tls.ca }),
    serverName: 'kubernetes',
  }
  const client = new Http2Client(server, {
    connectMs: neverMs,
    pingIdleMs: neverMs,
    pingMs: neverMs,
  })
  onTestFinished(() => {
    client.close()
    listener.close()
  })

  return new Promise((add) => {
    const options = { client, server, namespace: 'drill', run: 'a', totalMs: neverMs }
    const probes = new ControllerProbes({ ...options, buffer: { add } })
    probes.controllerManager({ key: 'work', intervalMs: 1000 }, monotonicMs())
  })
}

it('tests the controllers although its connection was reset', async () => {
  expect(await sampleAfterResets(1)).toMatchObject({ why: '' })
})

it('has no verdict if the next connection is reset too', async () => {
  expect(await sampleAfterResets(2)).toMatchObject({
    why: 'not sent: answer reset',
    noVerdict: true,
  })
})
