import { limitHeapGrowth } from './heap-growth.js'
import { runCli } from './run.js'
import { handleInterrupts } from './signals.js'

/** Runs the command line of this process with its streams and signals, and exits. */
export const runProcess = async (): Promise<never> => {
  // Extend PATH: `su` keeps the user's, which on Debian is missing root's tools (ip, sysctl,
  // modprobe), and `sudo` drops Go's directory.
  process.env.PATH = `${process.env.PATH ?? ''}:/usr/sbin:/sbin:/usr/local/go/bin`

  limitHeapGrowth()

  const signals = handleInterrupts(process.stderr, (status) => process.exit(status))

  // Output can fail when the terminal or pipe closes, or the disk is full. A running change must
  // then stop at a safe point, not crash. Once the command is done, a closed pipe is not an error
  // (quorate explain | head).
  let status: number | undefined

  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', (error: NodeJS.ErrnoException) => {
      if (status === undefined) signals.stop()
      else process.exit(status || (error.code === 'EPIPE' ? 0 : 1))
    })
  }

  status = await runCli(process.argv.slice(2), {
    out: process.stdout,
    err: process.stderr,
    env: process.env,
    cwd: process.cwd(),
    signal: signals.signal,
    nowMs: Date.now,
    onCommand: ({ passThrough, readOnly }, { dryRun }) => {
      signals.leaveToChild(passThrough === true)
      if (readOnly || dryRun) signals.endAtOnce(readOnly ?? 'remote')
    },
  })

  // Wait until all output is written, even to a slow reader, then exit in spite of open handles.
  await new Promise<void>((resolve) =>
    process.stdout.write('', () => process.stderr.write('', () => resolve())),
  )

  process.exit(status)
}
