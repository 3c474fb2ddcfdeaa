import { constants, setPriority } from 'node:os'
import { createInterface } from 'node:readline'
import { createSecureContext } from 'node:tls'
import { monotonicMs } from '../../../base/clock.js'
import { Probing } from './probing.js'
import type { Line, LoadClientConfig, Order } from './protocol.js'

/**
 * The program of the load client. It is a separate process, so that other work of the drill does
 * not affect the measurement. It reads its configuration and commands from standard input and
 * writes results to standard output, one JSON value per line. It ends when its standard input is
 * closed, so it never outlives the drill.
 */
const say = (line: Line): void => {
  process.stdout.write(`${JSON.stringify(line)}\n`)
}

// The reader has ended, so there is nothing left to measure.
process.stdout.on('error', () => process.exit(0))
process.stdin.on('error', () => process.exit(0))
// Ctrl-C reaches the whole process group, but the drill decides when the load client ends.
process.on('SIGINT', () => undefined)
process.on('SIGHUP', () => undefined)
process.on('uncaughtException', (error) => say({ problem: error.stack ?? error.message }))

process.on('unhandledRejection', (error) =>
  say({ problem: error instanceof Error ? (error.stack ?? error.message) : String(error) }),
)

try {
  // Waiting for a CPU would distort the measurement. Real-time priority would starve a cluster on
  // the same computer.
  setPriority(0, constants.priority.PRIORITY_HIGH)
} catch {
  // This needs a privilege. Without it, the recorded stalls show the effect.
}

let probing: Probing | undefined
let last: Promise<void> = Promise.resolve()

const start = (config: LoadClientConfig): Probing => {
  const { ca, cert, key } = config.tls
  const context = createSecureContext({ ca, cert, key, minVersion: 'TLSv1.2' })
  return new Probing(config, context, say)
}

const obey = async (order: Order): Promise<void> => {
  if (!probing) return

  if (order.do === 'set') {
    say({ set: order.set, ...(await probing.beginSet(order.set)) })
  } else if (order.do === 'rates') {
    probing.setRates(order.rates)
  } else if (order.do === 'end-set') {
    say(await probing.endSet(order.openWithinMs))
  } else if (order.do === 'path') {
    await (order.cut ? probing.path.cut() : probing.path.mend())
    say({ cut: order.cut })
  }
}

const lines = createInterface({ input: process.stdin })

lines.on('line', (line) => {
  const value = JSON.parse(line) as LoadClientConfig | Order
  if (!('do' in value)) {
    probing = start(value)
    return
  }

  if (value.do === 'stop') {
    probing?.stop()
    process.stdout.write('', () => process.exit(0))
    return
  }

  last = last
    .then(() => obey(value))
    .catch((error: Error) => say({ problem: error.stack ?? error.message }))
})

lines.on('close', () => process.exit(0))
// Another process may keep standard input open. If the parent process ends, the drill has ended,
// too.
const parent = process.ppid

setInterval(() => {
  if (process.ppid !== parent) process.exit(0)
}, 500).unref()

say({
  own: {
    atMs: monotonicMs(),
    cpuMs: 0,
    rssBytes: 0,
    delayP99Ms: 0,
    delayMaxMs: 0,
    stalls: [],
    dropped: 0,
  },
})
