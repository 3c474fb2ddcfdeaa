// The real agnhost runs with the arguments of the probe pod, and gets the requests of another pod.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:http'
import { expect, it, onTestFinished, vi } from 'vitest'
import { findBinaries } from '../../src/bundle/ready.js'
import { defaults } from '../../src/config/defaults.js'
import { probePodSpec, probePort } from '../../src/render/probe.js'
import { demo } from '../support/demo.js'
import { killChildProcess } from '../support/kill-child.js'

const listen = async (handler = (_request, _response) => {}) => {
  const server = createServer(handler).listen(0, '127.0.0.1')
  await once(server, 'listening')
  return { server, port: server.address().port }
}

it('the probe pod returns its name to every request, and neither relays nor stops', async () => {
  const onRelayed = vi.fn((_, response) => response.end('private'))
  const target = await listen(onRelayed)
  onTestFinished(() => void target.server.close())

  const { server, port } = await listen()
  await once(server.close(), 'close')

  const [{ args, env = [] }] = probePodSpec(demo).containers
  const withPort = (text) => text.replace(probePort, port)
  const { agnhost } = await findBinaries({ kubernetesVersion: defaults.kubernetesVersion })
  const pod = spawn(agnhost, args.map(withPort), {
    env: Object.fromEntries(env.map(({ name }) => [withPort(name), 'probe-x7k2p'])),
    stdio: 'ignore',
  })
  onTestFinished(() => killChildProcess(pod))

  const get = async (path) => (await fetch(`http://127.0.0.1:${port}${path}`)).text()
  await vi.waitFor(() => get('/healthz'), { timeout: 60_000 })

  const relay = `/dial?host=127.0.0.1&port=${target.port}&request=secret`
  for (const path of [relay, '/shell?cmd=id', '/debug/pprof/', '/exit', '/shutdown', '/hostname']) {
    expect(await get(path), path).toBe('probe-x7k2p')
  }
  expect(onRelayed).not.toHaveBeenCalled()
}, 120_000)
