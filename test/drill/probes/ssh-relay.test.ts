import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import { expect, it, onTestFinished } from 'vitest'
import { defaultCluster } from '../../../src/config/init.js'
import { startRelay } from '../../../src/drill/probes/ssh-relay.js'

it('reaches each server from its own machine, and the endpoint from one that the fault spares', async () => {
  const echo = createServer((socket) => socket.on('error', () => undefined).pipe(socket))
  await once(echo.listen(0, '127.0.0.1'), 'listening')

  const cluster = defaultCluster()
  const dials: string[] = []
  const relay = startRelay(cluster, async (machine, host) => {
    dials.push(`${machine} to ${host}`)
    return connect((echo.address() as AddressInfo).port, '127.0.0.1')
  })

  onTestFinished(() => {
    relay.close()
    echo.close()
  })

  const endpoint = await relay.to({ host: cluster.endpoint.address, port: 6443 })
  const server = await relay.to({ host: '10.99.0.22', port: 6443 })

  const query = async (address: typeof endpoint) => {
    const socket = connect(address).on('error', () => undefined)
    socket.write('x')
    expect(String(await once(socket, 'data'))).toBe('x')
    return socket
  }

  const [first, direct] = [await query(endpoint), await query(server)]
  const closed = new Promise((resolve) => first.once('close', resolve))
  relay.avoid(['w-1', 'w-2'])
  await closed
  await query(endpoint)

  expect(dials).toEqual(['w-1 to 10.99.0.10', 'cp-2 to 10.99.0.22', 'cp-1 to 10.99.0.10'])
  expect(direct.destroyed).toBe(false)
})
