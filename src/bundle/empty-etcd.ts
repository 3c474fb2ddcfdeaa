import { spawn } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { until } from '../base/until.js'
import { runProcess } from '../machine/process.js'
import { problemError } from '../model/problem.js'
import { withParentDeathSignal } from './parent-death-signal.js'
import { waitForExit } from './wait-for-exit.js'

const findFreePort = (): Promise<number> =>
  new Promise((resolve, reject) => {
    const server = createServer()
    server.once('error', reject)
    server.listen(0, '127.0.0.1', () => {
      const port = (server.address() as { port: number }).port
      server.close(() => resolve(port))
    })
  })

/**
 * Saves a snapshot of an empty etcd store. New members are restored from it with their member list
 * before their first start.
 */
export const createEmptySnapshot = async (
  outPath: string,
  binDir: string,
  signal?: AbortSignal,
): Promise<void> => {
  const dataDir = await mkdtemp(join(tmpdir(), 'quorate-etcd-'))
  const clientUrl = `http://127.0.0.1:${await findFreePort()}`
  const peerUrl = `http://127.0.0.1:${await findFreePort()}`

  const flags = [
    ['data-dir', dataDir],
    ['listen-client-urls', clientUrl],
    ['advertise-client-urls', clientUrl],
    ['listen-peer-urls', peerUrl],
    ['initial-advertise-peer-urls', peerUrl],
    ['initial-cluster', `default=${peerUrl}`],
    ['log-level', 'error'],
  ]

  const [command, ...args] = withParentDeathSignal([
    join(binDir, 'etcd'),
    ...flags.map(([name, value]) => `--${name}=${value}`),
  ])
  const child = spawn(command, args, { stdio: 'ignore' })
  const exited = waitForExit(child)

  try {
    let lastResult = { exit: 0, stderr: '' }

    const save = async (): Promise<true | undefined> => {
      const { exit, stderr } = await runProcess(
        [join(binDir, 'etcdctl'), '--endpoints', clientUrl, 'snapshot', 'save', outPath],
        {
          timeoutMs: 10_000,
          allowFailure: true,
          ...(signal ? { signal } : {}),
        },
      )

      lastResult = { exit, stderr: stderr.trim().slice(-400) }
      return exit === 0 || undefined
    }

    // A temporary server on its own address. If it does not start within this time, it never will.
    await until(
      { waitsFor: 'a temporary etcd to start', everyMs: 100, withinMs: 60_000, signal },
      save,
      () => {
        throw problemError('command-failed', { command: 'etcdctl snapshot save', ...lastResult })
      },
    )
  } finally {
    child.kill('SIGTERM')
    await exited
    await rm(dataDir, { recursive: true, force: true })
  }
}
