import { rm, stat } from 'node:fs/promises'
import { createConnection } from 'node:net'
import { resolve } from 'node:path'
import { besideOf } from '../base/atomic-file.js'
import { describeError } from '../base/reason.js'
import { fallBackTo } from '../base/trace.js'
import { until } from '../base/until.js'
import { EtcdClient } from '../client/etcd.js'
import type { Dial } from '../client/transport.js'
import { storeDeadlineMs } from '../etcd/whole-store.js'
import { lastLine } from '../machine/process.js'
import type { WithWorkplace, Workplace } from '../machine/workplace.js'
import { problemError } from '../model/problem.js'

/** A snapshot on this computer, and what is needed to read it. */
export interface LocalSnapshot {
  /** For messages. */
  name: string
  path: string
  /** Has etcd and etcdutl. */
  withWorkplace: WithWorkplace
  signal?: AbortSignal | undefined
}

const dialPath =
  (path: string): Dial =>
  () =>
    new Promise((done, reject) => {
      const socket = createConnection(path, () => done(socket)).once('error', reject)
    })

/**
 * Runs `work` with an etcd that has a copy of the snapshot. It listens only on a socket that other
 * users cannot open, because the data contains all Secrets. The calls of the client have time for
 * the whole store. Throws snapshot-unreadable and disk-full.
 */
export const withScratchEtcd = <T>(
  snapshot: LocalSnapshot,
  work: (client: EtcdClient) => Promise<T>,
): Promise<T> => snapshot.withWorkplace((place) => withEtcdIn(place, snapshot, work))

const withEtcdIn = async <T>(
  place: Workplace,
  { name, path, signal }: LocalSnapshot,
  work: (client: EtcdClient) => Promise<T>,
): Promise<T> => {
  const { size } = await stat(path)
  const deadlineMs = storeDeadlineMs(size)
  const there = await place.bring(resolve(path))
  const dataDir = besideOf(there)

  // For etcd, `host:port` is the name of the socket.
  const [clientUrl, peerUrl] = ['unix://localhost:1', 'unix://localhost:2']
  const member = [
    '--name=scratch',
    `--data-dir=${dataDir}`,
    `--initial-cluster=scratch=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
  ]

  const flags = [
    ...[
      `--listen-client-urls=${clientUrl}`,
      `--advertise-client-urls=${clientUrl}`,
      `--listen-peer-urls=${peerUrl}`,
    ],
    ...[
      `--quota-backend-bytes=${size + 1024 ** 3}`,
      '--unsafe-no-fsync',
      '--log-level=error',
      '--heartbeat-interval=10',
      '--election-timeout=100',
    ],
  ]

  const unreadable = (reason: string): never => {
    throw problemError('snapshot-unreadable', { name, reason })
  }

  try {
    await place.run('etcdutl', ['snapshot', 'restore', there, ...member], {
      timeoutMs: deadlineMs,
      ...(signal ? { signal } : {}),
    })

    const dial = dialPath(await place.socket('localhost:1'))
    const etcd = await place.start('etcd', [...member, ...flags])
    etcd.stdout.resume()
    etcd.stdin.on('error', fallBackTo(undefined))

    let output = ''
    let hasEnded = false
    etcd.stderr.on('data', (chunk: Buffer) => {
      output = (output + chunk.toString('utf8')).slice(-4000)
    })

    const ended = new Promise((done) => etcd.once('close', done).once('error', done)).then(() => {
      hasEnded = true
    })
    const client = new EtcdClient({ host: 'localhost', port: 1, dial, deadlineMs })
    const stop = (): void => void etcd.stdin.end()
    signal?.addEventListener('abort', stop)

    try {
      await until(
        { everyMs: 100, withinMs: deadlineMs, signal, passing: () => !hasEnded },
        async () =>
          hasEnded
            ? unreadable(`etcd ends with its data: ${lastLine(output).slice(0, 300)}`)
            : client.alarms(),
        (last) => unreadable(`etcd does not start with its data: ${describeError(last)}`),
      )

      // They are about members of the previous cluster, and etcd would reject requests because of
      // them.
      for (const alarm of await client.alarms()) await client.alarmDisarm(alarm)
      return await work(client)
    } catch (error) {
      signal?.throwIfAborted()
      throw error
    } finally {
      signal?.removeEventListener('abort', stop)
      client.close()
      stop()
      await ended
    }
  } finally {
    // On a host, it goes with the workplace.
    if (there === resolve(path)) await rm(dataDir, { recursive: true, force: true })
  }
}
