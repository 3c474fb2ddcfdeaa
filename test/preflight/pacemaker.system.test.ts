import { execFile, spawn } from 'node:child_process'
import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { promisify } from 'node:util'
import { expect, it } from 'vitest'
import { packageFile } from '../../src/package.js'

it('reports a UDP port until the other host responds there', async () => {
  const socket = createSocket('udp4').bind(0, '127.0.0.1')
  await once(socket, 'listening')

  const port = `${socket.address().port}/udp`
  const script = packageFile('guest/preflight/connections.pl')
  const dial = async (): Promise<string> =>
    (await promisify(execFile)('perl', [script, 'dial', `127.0.0.2:${port}`])).stdout

  socket.close()
  expect(await dial()).toBe(`127.0.0.2:${port} blocked\n`)

  const listener = spawn('perl', [script, 'listen', port])
  try {
    await once(listener.stderr, 'data')
    expect(await dial()).toBe('')
  } finally {
    listener.kill()
  }
})
