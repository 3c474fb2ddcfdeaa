import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { type AddressInfo, connect, createServer } from 'node:net'
import { join } from 'node:path'
import { expect, vi } from 'vitest'
import { withParentDeathSignal } from '../../../src/bundle/parent-death-signal.js'
import { run } from './images.js'

export const freePort = async () => {
  const server = createServer().listen(0, '127.0.0.1')
  await once(server, 'listening')

  const { port } = server.address() as AddressInfo
  await new Promise((done) => server.close(done))
  return port
}

const isOpen = (port: number) =>
  new Promise((done) => {
    const socket = connect(port, '127.0.0.1', () => done(socket.end() !== undefined)).on(
      'error',
      () => done(false),
    )
  })

/** Starts a server on loopback that exits with the test process. */
export const serve = async (argv: [string, ...string[]], port: number) => {
  const [command, ...args] = withParentDeathSignal(argv)
  const child = spawn(command, args, { stdio: ['ignore', 'pipe', 'pipe'] })
  let log = ''
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk) => {
      log += chunk
    })
  }

  const exit = once(child, 'exit')
  await vi.waitFor(async () => expect(await isOpen(port), log).toBe(true), { timeout: 30_000 })
  return {
    port,
    pid: child.pid ?? 0,
    log: () => log,
    stop: async () => {
      child.kill('SIGKILL')
      await exit
    },
  }
}

/** Debian's docker-registry. `extraConfig` is added to its configuration. */
export const startRegistry = async (
  directory: string,
  extraConfig: { tls?: object; auth?: object } = {},
) => {
  const port = await freePort()
  const config = {
    version: 0.1,
    log: { level: 'error' },
    storage: { filesystem: { rootdirectory: join(directory, 'data') }, delete: { enabled: true } },
    http: { addr: `127.0.0.1:${port}`, secret: 'test', tls: extraConfig.tls },
    auth: extraConfig.auth,
  }

  writeFileSync(join(directory, 'config.json'), JSON.stringify(config))
  // It would read the variable of podman as one of its settings.
  const server = await serve(
    ['env', '-u', 'REGISTRY_AUTH_FILE', 'docker-registry', 'serve', join(directory, 'config.json')],
    port,
  )
  const host = `localhost:${port}`

  return {
    ...server,
    host,
    push: (archive: string, name: string, ...flags: string[]) =>
      run(
        'skopeo',
        'copy',
        '--all',
        '--dest-tls-verify=false',
        ...flags,
        `oci-archive:${archive}`,
        `docker://${host}/${name}`,
      ),
    /** How often a blob was downloaded. */
    downloads: (digest: string) =>
      server.log().match(new RegExp(`"GET /v2/\\S+/blobs/${digest} `, 'g'))?.length ?? 0,
  }
}
