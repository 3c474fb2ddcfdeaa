import { type ChildProcess, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createConnection, createServer, type Server, type Socket } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { TestCa } from '../../client/support/certificates.js'
import { freePort } from '../../client/support/etcd-cluster.js'
import { killChildProcess } from '../../support/kill-child.js'

/** Path of the versitygw binary. Without it, tests that need it are skipped with a message. */
export const findS3ServerBinary = (): string | undefined => {
  const path = process.env.QUORATE_S3_SERVER
  if (path && existsSync(path)) return path

  console.warn(
    'SKIPPED: tests against a real S3 server need QUORATE_S3_SERVER=/path/to/versitygw, built by `scripts/test extended`',
  )
  return undefined
}

/** Drops a connection after `afterBytes` bytes from the client, up to `times` times. */
interface ConnectionCut {
  afterBytes: number
  times: number
}

const credentials = { ROOT_ACCESS_KEY: 'tester', ROOT_SECRET_KEY: 'a/secret+"quoted"\\=' }

/**
 * A real S3 server on loopback, with TLS from its own CA. Its connections can be cut.
 * `stop` removes everything.
 */
export class S3Server {
  cut: ConnectionCut = { afterBytes: 0, times: 0 }
  readonly accessKeyId = credentials.ROOT_ACCESS_KEY
  readonly secretAccessKey = credentials.ROOT_SECRET_KEY
  readonly bucket = 'backups'

  private constructor(
    readonly directory: string,
    readonly endpoint: string,
    readonly caFile: string,
    readonly process: ChildProcess,
    readonly relay: Server,
    readonly issuer: TestCa,
  ) {}

  static async start(binary: string): Promise<S3Server> {
    const directory = await mkdtemp(join(tmpdir(), 'quorate-s3-'))
    const ca = await TestCa.make()
    const { cert, key } = await ca.leaf('s3', { dns: ['localhost'], ip: ['127.0.0.1'] })
    const tempPath = (name: string): string => join(directory, name)

    await Promise.all([
      writeFile(tempPath('ca.crt'), ca.ca),
      writeFile(tempPath('server.crt'), cert),
      writeFile(tempPath('server.key'), key, { mode: 0o600 }),
      mkdir(join(directory, 'data', 'backups'), { recursive: true }),
    ])

    const port = await freePort()
    const relay = createServer()
    await new Promise<void>((resolve) => relay.listen(0, '127.0.0.1', resolve))

    const endpoint = `https://127.0.0.1:${(relay.address() as { port: number }).port}`
    const flags = [
      '--port',
      `127.0.0.1:${port}`,
      '--cert',
      tempPath('server.crt'),
      '--key',
      tempPath('server.key'),
      '--quiet',
      'posix',
      tempPath('data'),
    ]

    const child = spawn(binary, flags, {
      stdio: ['ignore', 'ignore', 'pipe'],
      env: { ...process.env, ...credentials },
    })
    const server = new S3Server(directory, endpoint, tempPath('ca.crt'), child, relay, ca)

    relay.on('connection', (socket) => server.#forward(socket, port))
    return server
  }

  /** Variables with which quorate finds this server. */
  get variables(): Record<string, string> {
    return {
      AWS_ACCESS_KEY_ID: this.accessKeyId,
      AWS_SECRET_ACCESS_KEY: this.secretAccessKey,
      AWS_ENDPOINT_URL: this.endpoint,
      AWS_CA_BUNDLE: this.caFile,
    }
  }

  #forward(socket: Socket, port: number): void {
    const upstream = createConnection(port, '127.0.0.1')

    const end = (): void => {
      socket.destroy()
      upstream.destroy()
    }

    let bytes = 0
    socket.on('data', (chunk) => {
      bytes += chunk.length
      if (this.cut.times === 0 || bytes < this.cut.afterBytes) return
      this.cut.times--
      end()
    })

    for (const connection of [socket, upstream]) connection.on('error', end).on('close', end)
    socket.pipe(upstream).pipe(socket)
  }

  async stop(): Promise<void> {
    this.relay.close()
    await killChildProcess(this.process)
    await rm(this.directory, { recursive: true, force: true })
  }
}
