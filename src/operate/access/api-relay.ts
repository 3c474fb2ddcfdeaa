import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer } from 'node:net'
import { dirname, join } from 'node:path'
import { pipeline } from 'node:stream'
import { discardError, fallBackTo } from '../../base/trace.js'
import { dialEndpoint } from '../../observe/connections.js'
import type { Target } from './cluster-target.js'

/**
 * Runs `work` with a copy of a kubeconfig that points at a local port. The port forwards to the API
 * by the same route as quorate's own connections: without DNS, and through SSH if necessary. The
 * --server flag cannot be used instead, because kubectl accepts no flag before a plugin name.
 * Closes the fleet.
 */
export const withApiRelay = async <T>(
  { cluster, fleet }: Pick<Target, 'cluster' | 'fleet'>,
  kubeconfig: string,
  work: (kubeconfig: string) => Promise<T>,
): Promise<T> => {
  const dial = dialEndpoint(cluster, (host, port, options) => fleet.dial(host, port, options))
  const server = createServer((client) => {
    client.on('error', fallBackTo(undefined))
    dial(cluster.endpoint.address, cluster.endpoint.port, { timeoutMs: 10_000 }).then(
      (upstream) => pipeline(client, upstream, client, () => undefined),
      (error: unknown) => {
        discardError(error)
        client.destroy()
      },
    )
  })

  const directory = await mkdtemp(join(dirname(kubeconfig), 'relay-'))
  try {
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const { port } = server.address() as AddressInfo

    const original = await readFile(kubeconfig, 'utf8')
    const redirected = original.replace(/^( *server: ).*$/m, `$1https://127.0.0.1:${port}`)
    const copyPath = join(directory, 'kubeconfig')
    await writeFile(copyPath, redirected, { mode: 0o600 })

    return await work(copyPath)
  } finally {
    server.close()
    await Promise.all([rm(directory, { recursive: true, force: true }), fleet.close()])
  }
}
