import { spawn } from 'node:child_process'
import { mkdtemp, rm } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { discardError } from '../base/trace.js'
import { until } from '../base/until.js'
import { runProcess } from '../machine/process.js'
import { problemError } from '../model/problem.js'
import { contained } from './contained.js'

const freePort = (): Promise<number> =>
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
export const makeEmptySnapshot = async (
  out: string,
  bin: string,
  signal?: AbortSignal,
): Promise<void> => {
  const data = await mkdtemp(join(tmpdir(), 'quorate-etcd-'))
  const [client, peer] = [
    `http://127.0.0.1:${await freePort()}`,
    `http://127.0.0.1:${await freePort()}`,
  ]

  const flags = [
    ['data-dir', data],
    ['listen-client-urls', client],
    ['advertise-client-urls', client],
    ['listen-peer-urls', peer],
    ['initial-advertise-peer-urls', peer],
    ['initial-cluster', `default=${peer}`],
    ['log-level', 'error'],
  ]

  const [command, ...args] = contained([join(bin, 'etcd'), ...flags.map(([k, v]) => `--${k}=${v}`)])
  const child = spawn(command, args, { stdio: 'ignore' })
  const ended = new Promise<void>((done) => {
    child.once('exit', () => done())
    child.once('error', (error: unknown) => {
      discardError(error)
      done()
    })
  })

  try {
    let failed = { exit: 0, stderr: '' }

    const save = async (): Promise<true | undefined> => {
      const { exit, stderr } = await runProcess(
        [join(bin, 'etcdctl'), '--endpoints', client, 'snapshot', 'save', out],
        {
          timeoutMs: 10_000,
          allowFailure: true,
          ...(signal ? { signal } : {}),
        },
      )

      failed = { exit, stderr: stderr.trim().slice(-400) }
      return exit === 0 || undefined
    }

    // A temporary server on its own address. If it does not start within this time, it never will.
    await until({ everyMs: 100, withinMs: 60_000, signal }, save, () => {
      throw problemError('command-failed', { command: 'etcdctl snapshot save', ...failed })
    })
  } finally {
    child.kill('SIGTERM')
    await ended
    await rm(data, { recursive: true, force: true })
  }
}
