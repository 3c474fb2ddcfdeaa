#!/usr/bin/env node
import { runCli } from './run.js'
import { interrupts } from './signals.js'

const needed = [20, 19]
const [major = 0, minor = 0] = process.versions.node.split('.').map(Number)

if (major < (needed[0] ?? 0) || (major === needed[0] && minor < (needed[1] ?? 0))) {
  process.stderr.write(
    `quorate needs Node ${needed.join('.')} or newer; this is ${process.version} (${process.execPath})\n`,
  )
  process.exit(1)
}

// `su` keeps the PATH of the user, which lacks Debian's programs for root (ip, sysctl, modprobe).
// `sudo` removes the directory of Go.
process.env.PATH = `${process.env.PATH ?? ''}:/usr/sbin:/sbin:/usr/local/go/bin`

const stop = interrupts(process.stderr, (status) => process.exit(status))

// The terminal, the reader or the disk of the output may be lost. A change must not end at any
// point because of that. After a command, a reader that ended early is not an error (quorate
// explain | head).
let status: number | undefined

for (const stream of [process.stdout, process.stderr]) {
  stream.on('error', (error: NodeJS.ErrnoException) => {
    if (status === undefined) stop.stop()
    else process.exit(status || (error.code === 'EPIPE' ? 0 : 1))
  })
}

status = await runCli(process.argv.slice(2), {
  out: process.stdout,
  err: process.stderr,
  env: process.env,
  cwd: process.cwd(),
  signal: stop.signal,
  nowMs: Date.now,
  onCommand: (spec) => stop.leaveToChild(spec.passThrough === true),
})

// Wait until all output is written, even to a slow reader, then exit in spite of open handles.
await new Promise<void>((done) =>
  process.stdout.write('', () => process.stderr.write('', () => done())),
)

process.exit(status)
