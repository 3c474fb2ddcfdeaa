import { once } from 'node:events'
import { createServer } from 'node:http'
import { type AddressInfo, isIPv6 } from 'node:net'
import { getRequestListener } from '@hono/node-server'
import type { Hono } from 'hono'
import { describeError } from '../base/describe-error.js'
import { problemError } from '../model/problem.js'

export interface ListeningServer {
  /** `http://127.0.0.1:8407` */
  origin: string
  /** Stops listening and closes all open connections. */
  close(): Promise<void>
}

const formatHostAndPort = (host: string, port: number): string =>
  `${isIPv6(host) ? `[${host}]` : host}:${port}`

/**
 * Serves an application. Port 0 is any free port. Throws port-in-use-here or cannot-listen, which
 * tell the user to change `flag`.
 */
export const listen = async (
  app: Hono,
  host: string,
  port: number,
  flag: string,
): Promise<ListeningServer> => {
  const server = createServer(getRequestListener(app.fetch, { overrideGlobalObjects: false }))
  try {
    await once(server.listen(port, host), 'listening')
  } catch (cause) {
    const address = formatHostAndPort(host, port)
    if ((cause as NodeJS.ErrnoException).code === 'EADDRINUSE') {
      throw problemError('port-in-use-here', { address, port, flag }, { cause })
    }
    throw problemError('cannot-listen', { address, flag, reason: describeError(cause) }, { cause })
  }

  return {
    origin: `http://${formatHostAndPort(host, (server.address() as AddressInfo).port)}`,
    close: () =>
      new Promise((resolve) => {
        server.close(() => resolve())
        server.closeAllConnections()
      }),
  }
}
