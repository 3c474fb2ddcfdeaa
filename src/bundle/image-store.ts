import { spawn } from 'node:child_process'
import { closeSync, existsSync, openSync } from 'node:fs'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { until } from '../base/until.js'
import { runProcess } from '../machine/process.js'
import { withParentDeathSignal } from './parent-death-signal.js'
import { waitForExit } from './wait-for-exit.js'

/**
 * Creates a /var/lib/containerd with a temporary containerd, which unpacks each archive that `fill`
 * adds. Lab machines link it instead of unpacking 900 MB each: this takes milliseconds instead of
 * seconds, and all machines share the same pages in memory.
 */
export const withImageStore = async (
  dir: string,
  getBinaryPath: (binary: string) => string,
  signal: AbortSignal,
  fill: (add: (archive: string, signal: AbortSignal) => Promise<void>) => Promise<void>,
): Promise<void> => {
  const root = join(dir, 'root')
  const runDir = await mkdtemp(join(tmpdir(), 'quorate-containerd-'))
  const socket = join(runDir, 'c.sock')
  await mkdir(root, { recursive: true })

  const config = join(runDir, 'config.toml')
  // Only the plugins that an import needs. The CRI plugin would require a network, others would
  // require file systems that do not exist here.
  await writeFile(
    config,
    `version = 3\nroot = "${root}"\nstate = "${runDir}/state"\ndisabled_plugins = ["io.containerd.cri.v1.images", "io.containerd.cri.v1.runtime", "io.containerd.grpc.v1.cri"]\n[grpc]\naddress = "${socket}"\n`,
  )

  const log = openSync(join(runDir, 'log'), 'a')
  // In a mount namespace of its own: unpacking mounts each layer for a moment, and a killed build
  // must not leave a mount.
  const [command, ...args] = withParentDeathSignal([
    'unshare',
    '--mount',
    '--',
    getBinaryPath('containerd'),
    '--config',
    config,
  ])

  const child = spawn(command, args, {
    stdio: ['ignore', log, log],
    env: {
      ...process.env,
      PATH: `${dirname(getBinaryPath('containerd'))}:${process.env.PATH ?? ''}`,
    },
  })
  closeSync(log)

  const exited = waitForExit(child)

  try {
    await until(
      { waitsFor: 'a temporary containerd to start', everyMs: 50, withinMs: 60_000, signal },
      async () => existsSync(socket) || undefined,
      () => false,
    )

    const ctr: [string, ...string[]] = [
      getBinaryPath('ctr'),
      '--address',
      socket,
      '--namespace',
      'k8s.io',
    ]
    await fill(async (archive, importSignal) => {
      await runProcess([...ctr, 'images', 'import', '--local', archive], {
        timeoutMs: 600_000,
        signal: importSignal,
      })
    })
  } finally {
    child.kill('SIGTERM')
    const timer = setTimeout(() => child.kill('SIGKILL'), 10_000)
    await exited
    clearTimeout(timer)
    await rm(runDir, { recursive: true, force: true })
  }
}
