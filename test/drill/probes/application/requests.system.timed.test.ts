import { createServer } from 'node:http'
import { createServer as createTlsServer, type Server } from 'node:https'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { probeFromComputer } from '../../../../src/drill/probes/application/from-computer.js'
import { buildProbeQuery } from '../../../../src/drill/probes/application/from-pods.js'
import { parseProbes } from '../../../../src/drill/probes/application/probe.js'
import { MachineClock } from '../../../../src/drill/probes/samplers/clock.js'
import { renderOnNodeScript } from '../../../../src/drill/probes/samplers/in-cluster-script.js'
import { AgentResults } from '../../../../src/drill/probes/samplers/request-agents.js'
import { dialDirectly } from '../../../../src/machine/dial.js'
import { runProcess } from '../../../../src/machine/process.js'

const hosts = new Set()

const server = createServer((request, response) => {
  hosts.add(request.headers.host)
  if (request.url === '/endless') response.writeHead(200).write('more')
  else if (request.url !== '/mute') response.writeHead(Number(request.url.slice(1, 4))).end()
})

const closedServer = createServer()
const ports = {}
let tlsServer: Server

const listen = (listener) =>
  new Promise((resolve) => listener.listen(0, '127.0.0.1', () => resolve(listener.address().port)))

beforeAll(async () => {
  const opensslArgs = [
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

  const { stdout: pem } = await runProcess(['openssl', ...opensslArgs])
  tlsServer = createTlsServer({ key: pem, cert: pem }, (_, response) => response.end())
  Object.assign(ports, {
    open: await listen(server),
    closed: await listen(closedServer),
    tls: await listen(tlsServer),
  })

  closedServer.close()
})

afterAll(() => {
  server.closeAllConnections()
  server.close()
  tlsServer.close()
})

const getExpectedResults = () => ({
  [`http://127.0.0.1:${ports.open}/200?$(x)`]: 'ok',
  [`http://127.0.0.1:${ports.open}/302`]: 'ok',
  [`http://127.0.0.1:${ports.open}/endless`]: 'ok',
  [`http://127.0.0.1:${ports.open}/503`]: 'HTTP 503',
  [`http://127.0.0.1:${ports.open}/mute`]: 'answer timeout',
  [`http://127.0.0.1:${ports.closed}/`]: 'connect refused',
  [`tcp://127.0.0.1:${ports.open}`]: 'ok',
  [`tcp://127.0.0.1:${ports.closed}`]: 'connect refused',
})

const getLatestOutcome = (samples = []) => samples.at(-1) && (samples.at(-1).why ?? 'ok')

it('sends requests from this computer, and verifies certificates', async () => {
  const expectedResults = {
    ...getExpectedResults(),
    [`https://127.0.0.1:${ports.tls}/`]: 'answer DEPTH_ZERO_SELF_SIGNED_CERT',
  }

  const sender = probeFromComputer(
    async (...dialArgs) => (await dialDirectly(...dialArgs)).pause(),
    parseProbes(Object.keys(expectedResults)),
    200,
  )

  const results = () =>
    Object.fromEntries(
      sender.series(0, Infinity).map(({ probe, samples }) => [probe, getLatestOutcome(samples)]),
    )

  onTestFinished(sender.stop)
  await expect.poll(results, { timeout: 30_000 }).toEqual(expectedResults)
  expect([...hosts]).toEqual([`127.0.0.1:${ports.open}`])
})

it('gets the same results from the agent on a machine', async () => {
  const probes = parseProbes(Object.keys(getExpectedResults()))
  const [agentResults, clock, stop] = [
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
    onLine: (line) => agentResults.line(line, clock),
  }).catch(() => undefined)

  const results = () =>
    Object.fromEntries(
      probes.map(({ url }, i) => [url, getLatestOutcome(agentResults.samples.get(`k${i}`))]),
    )

  try {
    await expect.poll(results, { timeout: 30_000 }).toEqual(getExpectedResults())
  } finally {
    stop.abort()
    await agent
  }

  expect(agentResults.notes).toEqual([])
})
