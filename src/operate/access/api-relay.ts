import { once } from 'node:events'
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises'
import { type AddressInfo, createServer } from 'node:net'
import { dirname, join } from 'node:path'
import { pipeline } from 'node:stream'
import { discardError, fallBackTo } from '../../base/trace.js'
import { dialEndpoint } from '../../observe/connections.js'
import type { Target } from './place.js'

/**
 * Gives `work` a copy of a kubeconfig whose server is a local port. That port leads to the API as
 * quorate's own connections do: without DNS, and through SSH if necessary. The flag --server would
 * not do, because kubectl accepts no flag before a plugin. Closes the fleet.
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
      (there) => pipeline(client, there, client, () => undefined),
      (error: unknown) => {
        discardError(error)
        client.destroy()
      },
    )
  })

  const directory = await mkdtemp(join(dirname(kubeconfig), 'relay-'))
  try {
    await once(server.listen(0, '127.0.0.1'), 'listening')
    const url = `https://127.0.0.1:${(server.address() as AddressInfo).port}`
    const copy = join(directory, 'kubeconfig')

    await writeFile(
      copy,
      (await readFile(kubeconfig, 'utf8')).replace(/^( *server: ).*$/m, `$1${url}`),
      { mode: 0o600 },
    )

    return await work(copy)
  } finally {
    server.close()
    await Promise.all([rm(directory, { recursive: true, force: true }), fleet.close()])
  }
}
