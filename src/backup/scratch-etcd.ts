// Starts a throwaway single-member etcd from a snapshot, so that the snapshot can be inspected,
// verified or compacted without touching the cluster's etcd.

import { rm, stat } from 'node:fs/promises'
import { createConnection } from 'node:net'
import { resolve } from 'node:path'
import { generateTempPath } from '../base/atomic-file.js'
import { describeError } from '../base/describe-error.js'
import { fallBackTo } from '../base/trace.js'
import { until } from '../base/until.js'
import { EtcdClient } from '../client/etcd.js'
import type { Dial } from '../client/transport.js'
import { storeDeadlineMs } from '../etcd/whole-store.js'
import { keepTail } from '../machine/output.js'
import { lastLine } from '../machine/process.js'
import type { ScratchRunner, WithScratchRunner } from '../machine/scratch-runner.js'
import { problemError } from '../model/problem.js'

/** A snapshot on this computer, and what is needed to read it. */
export interface LocalSnapshot {
  /** For messages. */
  name: string
  path: string
  /** Provides a runner that has etcd and etcdutl. */
  withScratchRunner: WithScratchRunner
  signal?: AbortSignal | undefined
}

const dialUnixSocket =
  (path: string): Dial =>
  () =>
    new Promise((done, reject) => {
      const socket = createConnection(path, () => done(socket)).once('error', reject)
    })

/**
 * Runs `work` against a temporary etcd restored from the snapshot. It listens only on a socket that
 * other users cannot open, because the data contains all Secrets. The client's timeout is long
 * enough to read the whole store. Throws snapshot-unreadable and disk-full.
 */
export const withScratchEtcd = <T>(
  snapshot: LocalSnapshot,
  work: (client: EtcdClient) => Promise<T>,
): Promise<T> => snapshot.withScratchRunner((runner) => runScratchEtcd(runner, snapshot, work))

const runScratchEtcd = async <T>(
  runner: ScratchRunner,
  { name, path, signal }: LocalSnapshot,
  work: (client: EtcdClient) => Promise<T>,
): Promise<T> => {
  const { size } = await stat(path)
  const deadlineMs = storeDeadlineMs(size)
  const runnerPath = await runner.provideFile(resolve(path))
  const dataDir = generateTempPath(runnerPath)

  // For etcd, `host:port` is the name of the socket.
  const clientUrl = 'unix://localhost:1'
  const peerUrl = 'unix://localhost:2'
  const memberFlags = [
    '--name=scratch',
    `--data-dir=${dataDir}`,
    `--initial-cluster=scratch=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
  ]

  const serverFlags = [
    `--listen-client-urls=${clientUrl}`,
    `--advertise-client-urls=${clientUrl}`,
    `--listen-peer-urls=${peerUrl}`,
    `--quota-backend-bytes=${size + 1024 ** 3}`,
    '--unsafe-no-fsync',
    '--log-level=error',
    '--heartbeat-interval=10',
    '--election-timeout=100',
  ]

  const throwUnreadable = (reason: string): never => {
    throw problemError('snapshot-unreadable', { name, reason })
  }

  try {
    await runner.run('etcdutl', ['snapshot', 'restore', runnerPath, ...memberFlags], {
      timeoutMs: deadlineMs,
      ...(signal ? { signal } : {}),
    })

    const dial = dialUnixSocket(await runner.socket('localhost:1'))
    const etcd = await runner.start('etcd', [...memberFlags, ...serverFlags])
    etcd.stdout.resume()
    etcd.stdin.on('error', fallBackTo(undefined))

    let hasExited = false
    const getOutput = keepTail([etcd.stderr], 4000)

    const exited = new Promise((done) => etcd.once('close', done).once('error', done)).then(() => {
      hasExited = true
    })
    const client = new EtcdClient({ host: 'localhost', port: 1, dial, deadlineMs })
    // The runner kills etcd when its standard input closes.
    const stop = (): void => void etcd.stdin.end()
    signal?.addEventListener('abort', stop)

    try {
      await until(
        {
          waitsFor: 'a temporary etcd to load the backup',
          everyMs: 100,
          withinMs: deadlineMs,
          signal,
          isTransient: () => !hasExited,
        },
        async () =>
          hasExited
            ? throwUnreadable(`etcd exits with its data: ${lastLine(getOutput()).slice(0, 300)}`)
            : client.alarms(),
        (lastError) =>
          throwUnreadable(`etcd does not start with its data: ${describeError(lastError)}`),
      )

      // The alarms refer to members of the previous cluster, and would make etcd reject requests.
      for (const alarm of await client.alarms()) await client.alarmDisarm(alarm)
      return await work(client)
    } catch (error) {
      signal?.throwIfAborted()
      throw error
    } finally {
      signal?.removeEventListener('abort', stop)
      client.close()
      stop()
      await exited
    }
  } finally {
    // On a host, the data directory is removed with the runner's scratch directory.
    if (runnerPath === resolve(path)) await rm(dataDir, { recursive: true, force: true })
  }
}
