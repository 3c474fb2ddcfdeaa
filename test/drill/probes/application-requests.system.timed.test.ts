import { createServer } from 'node:http'
import { createServer as createTlsServer, type Server } from 'node:https'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { probeFromComputer } from '../../../src/drill/probes/application/from-computer.js'
import { buildProbeQuery } from '../../../src/drill/probes/application/from-pods.js'
import { parseProbes } from '../../../src/drill/probes/application/probe.js'
import { MachineClock } from '../../../src/drill/probes/samplers/clock.js'
import { renderOnNodeScript } from '../../../src/drill/probes/samplers/in-cluster-script.js'
import { AgentResults } from '../../../src/drill/probes/samplers/request-agents.js'
import { dialDirectly } from '../../../src/machine/dial.js'
import { runProcess } from '../../../src/machine/process.js'

const hosts = new Set()

const server = createServer((request, response) => {
  hosts.add(request.headers.host)
  if (request.url === '/endless') response.writeHead(200).write('more')
  else if (request.url !== '/mute') response.writeHead(Number(request.url.slice(1, 4))).end()
})

const closed = createServer()
const ports = {}
let tls: Server

const listen = (one) =>
  new Promise((resolve) => one.listen(0, '127.0.0.1', () => resolve(one.address().port)))

beforeAll(async () => {
  const made = [
    'req',
    '-x509',
    '-newkey',
    'ec',
    '-pkeyopt',
    'ec_paramgen_curve:P-256',
    '-nodes',
    '-subj',
    '/CN=x',
    '-keyout',
    '-',
  ]

  const { stdout: pem } = await runProcess(['openssl', ...made])
  tls = createTlsServer({ key: pem, cert: pem }, (_, response) => response.end())
  Object.assign(ports, {
    open: await listen(server),
    closed: await listen(closed),
    tls: await listen(tls),
  })

  closed.close()
})

afterAll(() => {
  server.closeAllConnections()
  server.close()
  tls.close()
})

const expected = () => ({
  [`http://127.0.0.1:${ports.open}/200?$(x)`]: 'ok',
  [`http://127.0.0.1:${ports.open}/302`]: 'ok',
  [`http://127.0.0.1:${ports.open}/endless`]: 'ok',
  [`http://127.0.0.1:${ports.open}/503`]: 'HTTP 503',
  [`http://127.0.0.1:${ports.open}/mute`]: 'answer timeout',
  [`http://127.0.0.1:${ports.closed}/`]: 'connect refused',
  [`tcp://127.0.0.1:${ports.open}`]: 'ok',
  [`tcp://127.0.0.1:${ports.closed}`]: 'connect refused',
})

const latest = (samples = []) => samples.at(-1) && (samples.at(-1).why ?? 'ok')

it('sends requests from this computer, and verifies certificates', async () => {
  const all = {
    ...expected(),
    [`https://127.0.0.1:${ports.tls}/`]: 'answer DEPTH_ZERO_SELF_SIGNED_CERT',
  }

  const sender = probeFromComputer(
    async (...to) => (await dialDirectly(...to)).pause(),
    parseProbes(Object.keys(all)),
    200,
  )

  const results = () =>
    Object.fromEntries(
      sender.series(0, Infinity).map(({ probe, samples }) => [probe, latest(samples)]),
    )

  onTestFinished(sender.stop)
  await expect.poll(results, { timeout: 30_000 }).toEqual(all)
  expect([...hosts]).toEqual([`127.0.0.1:${ports.open}`])
})

it('gets the same results from the agent on a machine', async () => {
  const probes = parseProbes(Object.keys(expected()))
  const [told, clock, stop] = [
    new AgentResults(() => 200),
    new MachineClock(true, 0),
    new AbortController(),
  ]

  const stdin = renderOnNodeScript(
    probes.map((probe, i) => buildProbeQuery(probe, probe.host, `k${i}`, 200)),
  )
  const agent = runProcess(['sh', '-s'], {
    stdin,
    signal: stop.signal,
    onLine: (line) => told.line(line, clock),
  }).catch(() => undefined)

  const results = () =>
    Object.fromEntries(probes.map(({ url }, i) => [url, latest(told.samples.get(`k${i}`))]))

  try {
    await expect.poll(results, { timeout: 30_000 }).toEqual(expected())
  } finally {
    stop.abort()
    await agent
  }

  expect(told.notes).toEqual([])
})
