// The process behind clients.ts. Each request has a new connection, and is never repeated. Only a
// write to the store tries the other members, as the client of etcd does.
import { request } from 'node:http'
import { setTimeout as sleep } from 'node:timers/promises'

const { nodes, applications, members } = JSON.parse(process.argv[2])

const requestEveryMs = 200
const writeEveryMs = 100
const timeoutMs = 5000
const lifetimeMs = 20 * 60_000

const keyPrefix = `${Date.now()}/`
const avoidedNodes = new Set()
let isStopped = false

const encode = (text) => Buffer.from(text).toString('base64')
const decode = (text) => Buffer.from(text, 'base64').toString()

/** Resolves with the body of a response with the status 200. */
const send = (node, port, path, body) =>
  new Promise((resolve, reject) => {
    const startedAt = new Date().toISOString()
    const fail = (reason) => reject(new Error(`${startedAt} through ${node.name}: ${reason}`))

    const method = body ? 'POST' : 'GET'
    const outgoing = request({ host: node.address, port, path, method, agent: false })
    const timer = setTimeout(() => {
      const missing = outgoing.socket?.connecting ? 'connection' : 'response'
      outgoing.destroy(new Error(`no ${missing} within ${timeoutMs} ms`))
    }, timeoutMs)

    outgoing.on('close', () => clearTimeout(timer))
    outgoing.on('error', (error) => fail(error.message))
    outgoing.on('response', (response) => {
      const chunks = []
      response.on('data', (chunk) => chunks.push(chunk))
      response.on('error', (error) => fail(error.message))
      response.on('end', () => {
        const text = Buffer.concat(chunks).toString()
        if (response.statusCode === 200) resolve(text)
        else fail(`${response.statusCode} ${text.slice(0, 200)}`)
      })
    })

    outgoing.end(body && JSON.stringify(body))
  })

const chooseNode = (sequence) => {
  const usableNodes = nodes.filter(({ name }) => !avoidedNodes.has(name))
  return usableNodes[sequence % usableNodes.length]
}

const createTraffic = () => ({ requests: 0, failures: [], slowestMs: 0 })

const record = async (traffic, work) => {
  const startedMs = performance.now()
  traffic.requests++

  try {
    await work()
    traffic.slowestMs = Math.max(traffic.slowestMs, Math.round(performance.now() - startedMs))
  } catch (error) {
    traffic.failures.push(error.message)
  }
}

/** A request that hangs does not delay the next, so failures measure the length of an outage. */
const visit = async ({ name, nodePort }) => {
  const traffic = createTraffic()
  const visits = []

  for (; !isStopped; await sleep(requestEveryMs)) {
    const node = chooseNode(visits.length)
    visits.push(record(traffic, () => send(node, nodePort, '/hostname')))
  }

  await Promise.all(visits)
  return [name, traffic]
}

const write = async () => {
  const writes = createTraffic()
  const moves = []
  const acknowledgedKeys = []

  const put = async (key) => {
    for (const _ of members) {
      const { name, nodePort } = members[moves.length % members.length]
      const body = { key: encode(key), value: encode(key) }

      try {
        await send(chooseNode(writes.requests), nodePort, '/v3/kv/put', body)
        acknowledgedKeys.push(key)
        return
      } catch (error) {
        moves.push(`${name} ${error.message}`)
      }
    }

    throw new Error(moves.slice(-members.length).join('; '))
  }

  for (; !isStopped; await sleep(writeEveryMs)) {
    await record(writes, () => put(`${keyPrefix}${writes.requests}`))
  }

  return { writes, moves, acknowledgedKeys }
}

const findLostWrites = async ({ name, nodePort }, acknowledgedKeys) => {
  const range = { key: encode(keyPrefix), range_end: encode(`${keyPrefix}~`) }
  const { kvs = [] } = JSON.parse(await send(chooseNode(0), nodePort, '/v3/kv/range', range))
  const values = new Map(kvs.map(({ key, value }) => [decode(key), decode(value)]))

  return acknowledgedKeys.filter((key) => values.get(key) !== key).map((key) => `${name} ${key}`)
}

/** A node gets the rules for a pod a moment after the pod is ready. */
const waitForResponse = async (node, nodePort, path) => {
  for (const endMs = Date.now() + 30_000; ; await sleep(200)) {
    try {
      return await send(node, nodePort, path)
    } catch (error) {
      if (Date.now() > endMs) throw error
    }
  }
}

setTimeout(() => process.exit(1), lifetimeMs)
process.on('disconnect', () => process.exit(1))
process.on('message', ({ avoid, use, stop }) => {
  if (avoid) avoidedNodes.add(avoid)
  if (use) avoidedNodes.delete(use)
  if (stop) isStopped = true
})

for (const node of nodes) {
  for (const { nodePort } of applications) await waitForResponse(node, nodePort, '/hostname')
  for (const { nodePort } of members) await waitForResponse(node, nodePort, '/readyz')
}
process.send('started')

const [{ writes, moves, acknowledgedKeys }, ...visits] = await Promise.all([
  write(),
  ...applications.map(visit),
])
const lostByMember = await Promise.all(
  members.map((member) => findLostWrites(member, acknowledgedKeys)),
)

process.send({
  applications: Object.fromEntries(visits),
  writes,
  moves,
  lostWrites: lostByMember.flat(),
})
