// Entry point of the load client. It is a separate process, so that the drill's other work does not
// affect the measurement. It reads its configuration and commands from standard input and writes
// results to standard output, one JSON value per line. It exits when its standard input is closed,
// so it never outlives the drill.

import { constants, setPriority } from 'node:os'
import { createInterface } from 'node:readline'
import { createSecureContext, type SecureContext } from 'node:tls'
import { monotonicMs } from '../../../base/clock.js'
import type { ApiCredentials } from '../../../client/transport.js'
import { LoadGenerator } from './load-generator.js'
import type { LoadClientCommand, LoadClientConfig, LoadClientMessage } from './protocol.js'

const writeLine = (line: LoadClientMessage): void => {
  process.stdout.write(`${JSON.stringify(line)}\n`)
}

// The drill has closed the pipe, so there is nothing left to measure.
process.stdout.on('error', () => process.exit(0))
process.stdin.on('error', () => process.exit(0))
// Ctrl-C reaches the whole process group, but the drill decides when the load client stops.
process.on('SIGINT', () => undefined)
process.on('SIGHUP', () => undefined)
process.on('uncaughtException', (error) => writeLine({ problem: error.stack ?? error.message }))

process.on('unhandledRejection', (error) =>
  writeLine({ problem: error instanceof Error ? (error.stack ?? error.message) : String(error) }),
)

try {
  // Waiting for a CPU would distort the measurement. Real-time priority would starve a cluster on
  // the same computer.
  setPriority(0, constants.priority.PRIORITY_HIGH)
} catch {
  // This needs a privilege. Without it, the recorded stalls show the effect.
}

let generator: LoadGenerator | undefined
let commandQueue: Promise<void> = Promise.resolve()

const createContext = ({ tls }: ApiCredentials): SecureContext =>
  createSecureContext({ ...tls, minVersion: 'TLSv1.2' })

const runCommand = async (command: LoadClientCommand): Promise<void> => {
  if (!generator) return

  if (command.do === 'set') {
    writeLine({ set: command.set, ...(await generator.beginSet(command.set)) })
  } else if (command.do === 'rates') {
    generator.setRates(command.rates)
  } else if (command.do === 'end-set') {
    writeLine(await generator.endSet(command.openWithinMs))
  } else if (command.do === 'path') {
    await (command.cut ? generator.path.cut() : generator.path.restore())
    writeLine({ cut: command.cut })
  }
}

const lines = createInterface({ input: process.stdin })

lines.on('line', (line) => {
  const message = JSON.parse(line) as LoadClientConfig | LoadClientCommand
  if (!('do' in message)) {
    generator = new LoadGenerator(message, createContext(message), writeLine)
    return
  }

  // This bypasses the queue, in which a command can take minutes.
  if (message.do === 'log-in') {
    const { credentials } = message
    generator?.setCredentials({ context: createContext(credentials), token: credentials.token })
    return
  }

  if (message.do === 'stop') {
    generator?.stop()
    process.stdout.write('', () => process.exit(0))
    return
  }

  commandQueue = commandQueue
    .then(() => runCommand(message))
    .catch((error: Error) => writeLine({ problem: error.stack ?? error.message }))
})

lines.on('close', () => process.exit(0))

// Another process may keep standard input open, so also exit when the parent process is gone.
const parentPid = process.ppid

setInterval(() => {
  if (process.ppid !== parentPid) process.exit(0)
}, 500).unref()

// An initial, empty usage report marks the start of the period over which CPU usage is averaged.
writeLine({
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
