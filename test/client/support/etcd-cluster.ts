import { type ChildProcess, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { EtcdClient } from '../../../src/client/etcd.js'
import { killChildProcess } from '../../support/kill-child.js'
import { TestCa } from './certificates.js'
import { loopbackDial } from './dial.js'

/** Path of the etcd binary. Without it, tests that need it are skipped with a message. */
export const etcdBinary = (): string | undefined => {
  const path = process.env.QUORATE_ETCD_BINARY
  if (path && existsSync(path)) return path

  console.warn(
    'SKIPPED: tests against a real etcd need QUORATE_ETCD_BINARY=/path/to/etcd, built by `quorate bundle build`',
  )
  return undefined
}

export const freePort = (): Promise<number> =>
  new Promise((resolve, reject) => {
    const server = createServer()
    server.on('error', reject)
    server.listen(0, '127.0.0.1', () => {
      const { port } = server.address() as { port: number }
      server.close(() => resolve(port))
    })
  })

interface Member {
  name: string
  clientPort: number
  peerUrl: string
  process: ChildProcess
}

/**
 * Real members on loopback with mutual TLS, in a temporary directory. `stop` removes everything.
 */
export class EtcdCluster {
  readonly members: Member[] = []
  readonly clients: EtcdClient[] = []
  private constructor(
    readonly directory: string,
    readonly authority: TestCa,
  ) {}

  static async start(
    binary: string,
    count: number,
    flags: readonly string[] = [],
  ): Promise<EtcdCluster> {
    const directory = await mkdtemp(join(tmpdir(), 'quorate-etcd-'))
    const ca = await TestCa.make()
    const cluster = new EtcdCluster(directory, ca)
    const server = await ca.leaf('etcd', { dns: ['localhost'], ip: ['127.0.0.1'] })

    const files = {
      ca: join(directory, 'ca.crt'),
      cert: join(directory, 'server.crt'),
      key: join(directory, 'server.key'),
    }

    await writeFile(files.ca, ca.ca)
    await writeFile(files.cert, server.cert)
    await writeFile(files.key, server.key, { mode: 0o600 })

    const ports = await Promise.all(Array.from({ length: count * 2 }, freePort))
    const specs = Array.from({ length: count }, (_, i) => ({
      name: `m${i + 1}`,
      client: ports[2 * i] ?? 0,
      peer: ports[2 * i + 1] ?? 0,
    }))

    const initialCluster = specs
      .map((spec) => `${spec.name}=https://127.0.0.1:${spec.peer}`)
      .join(',')
    const identity = await ca.identity('tester')
    for (const spec of specs) {
      const clientUrl = `https://127.0.0.1:${spec.client}`
      const peerUrl = `https://127.0.0.1:${spec.peer}`
      const args = [
        ...[
          '--name',
          spec.name,
          '--data-dir',
          join(directory, spec.name),
          '--initial-cluster',
          initialCluster,
          '--initial-cluster-state',
          'new',
        ],
        ...['--listen-client-urls', clientUrl, '--advertise-client-urls', clientUrl],
        ...['--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl],
        ...[
          '--client-cert-auth',
          '--trusted-ca-file',
          files.ca,
          '--cert-file',
          files.cert,
          '--key-file',
          files.key,
        ],
        ...[
          '--peer-client-cert-auth',
          '--peer-trusted-ca-file',
          files.ca,
          '--peer-cert-file',
          files.cert,
          '--peer-key-file',
          files.key,
        ],
        ...[
          '--heartbeat-interval',
          '50',
          '--election-timeout',
          '500',
          '--log-level',
          'error',
          ...flags,
        ],
      ]

      const process = spawn(binary, args, { stdio: ['ignore', 'ignore', 'ignore'] })
      cluster.members.push({ name: spec.name, clientPort: spec.client, peerUrl, process })
      cluster.clients.push(
        new EtcdClient({
          host: '127.0.0.1',
          port: spec.client,
          tls: identity,
          dial: loopbackDial(),
        }),
      )
    }

    const deadline = Date.now() + 90_000
    for (;;) {
      const states = await Promise.all(
        cluster.clients.map((client) => client.status({ deadlineMs: 1000 }).catch(() => undefined)),
      )
      if (states.every((state) => state && state.leaderId !== '0')) return cluster
      if (Date.now() > deadline) {
        await cluster.stop()
        throw new Error('etcd did not start')
      }

      await new Promise((done) => setTimeout(done, 100))
    }
  }

  client(index: number): EtcdClient {
    const client = this.clients[index]
    if (!client) throw new Error(`no member ${index}`)
    return client
  }

  async kill(index: number): Promise<void> {
    const { process } = this.members[index] ?? {}
    if (process) await killChildProcess(process)
  }

  /** Starts a killed member again, with the same flags. */
  restart(index: number): void {
    const member = this.members[index]
    if (member) {
      member.process = spawn(member.process.spawnfile, member.process.spawnargs.slice(1), {
        stdio: 'ignore',
      })
    }
  }

  async stop(): Promise<void> {
    for (const client of this.clients) client.close()
    await Promise.all(this.members.map((_, index) => this.kill(index)))
    await rm(this.directory, { recursive: true, force: true })
  }
}
