import { readFileSync } from 'node:fs'
import { type ClientHttp2Session, connect as connectHttp2 } from 'node:http2'
import { Agent, request } from 'node:https'
import { text } from 'node:stream/consumers'
import { connect } from 'node:tls'

/** Sends one merge patch. Throws unless the status is 200. */
interface Client {
  patch: (path: string, body: string) => Promise<void>
  close: () => void
}

export interface Access {
  server: string
  /** Called for each connection, so that a client follows new CAs as a pod does. */
  tls: () => object
  token: string
}

const limitMs = 30_000
/**
 * The API server repeats a patch after each conflict. So a backlog of patches for one object would
 * overload the cluster.
 */
const maxInFlight = 6

const buildHeaders = ({ token }: Access) => ({
  'content-type': 'application/merge-patch+json',
  authorization: `Bearer ${token}`,
})

const requireOk = (status: number | undefined, body: string): void => {
  if (status !== 200) {
    throw new Error(
      `${status ?? 'closed'} ${/"message": ?"(.*)"/.exec(body)?.[1]?.slice(0, 200) ?? body}`,
    )
  }
}

/**
 * A pool of HTTP/1.1 connections. A server that shuts down closes all idle ones at once, and Node
 * notices that only when it uses the next one.
 */
const http1 = (access: Access): Client => {
  const agent = new Agent({ keepAlive: true })
  agent.createConnection = (options) => connect({ ...options, ...access.tls() })

  const patch = (path, body) =>
    new Promise<void>((resolve, reject) => {
      const options = {
        agent,
        method: 'PATCH',
        headers: buildHeaders(access),
        signal: AbortSignal.timeout(limitMs),
      }

      const outgoing = request(access.server + path, options, (response) => {
        text(response)
          .then((responseBody) => requireOk(response.statusCode, responseBody))
          .then(resolve, reject)
      })

      outgoing.on('error', ({ message }) => {
        for (const idle of Object.values(agent.freeSockets).flat()) idle.destroy()
        reject(new Error(`${message} on a ${outgoing.reusedSocket ? 'kept' : 'new'} connection`))
      })
      outgoing.end(body)
    })

  return { patch, close: () => agent.destroy() }
}

/** One HTTP/2 connection, which is replaced after GOAWAY or an error. */
const http2 = (access: Access): Client => {
  let session: ClientHttp2Session | undefined

  const patch = async (path, body) => {
    // The streams report the errors of their session.
    if (!session || session.closed || session.destroyed) {
      session = connectHttp2(access.server, access.tls()).on('error', () => undefined)
    }

    const stream = session.request(
      { ':method': 'PATCH', ':path': path, ...buildHeaders(access) },
      { signal: AbortSignal.timeout(limitMs) },
    )
    let status: number | undefined

    stream.on('response', (headers) => {
      status = headers[':status']
    })

    const response = await text(stream.end(body))
    requireOk(status, response)
  }

  return { patch, close: () => session?.destroy() }
}

const clients = { http1, http2 }

/** Each client writes to the ConfigMap with its name, in the namespace `default`. */
export const writerNames = Object.keys(clients)

/** The server and the CAs that a kubeconfig has at the time of each connection. */
export const readKubeconfigAccess = (kubeconfig: string, token: string): Access => {
  const field = (name: string): string =>
    new RegExp(`${name}: (\\S+)`).exec(readFileSync(kubeconfig, 'utf8'))?.[1] ?? ''

  return {
    server: field('server'),
    tls: () => ({ ca: Buffer.from(field('certificate-authority-data'), 'base64') }),
    token,
  }
}

/**
 * Writes ten times a second with each client until `stop`, unless `maxInFlight` writes have not
 * finished. A write that fails is repeated once, without a pause. `retried` and `failed` have a
 * line for each write that failed once or twice, with the times and the reasons.
 */
export const startKeptWriters = (access: Access) => {
  const result = { writes: 0, retried: [] as string[], failed: [] as string[] }
  const running = new Set<Promise<void>>()
  const writers = Object.entries(clients).map(([name, open]) => ({ name, ...open(access) }))

  const write = async ({ name, patch }: (typeof writers)[number]): Promise<void> => {
    const body = JSON.stringify({ data: { n: String(++result.writes) } })

    const attempt = (): Promise<string | undefined> => {
      const start = new Date()
      return patch(`/api/v1/namespaces/default/configmaps/${name}`, body).then(
        () => undefined,
        ({ message }) => `${start.toISOString()} +${Date.now() - start.getTime()} ms: ${message}`,
      )
    }

    const firstError = await attempt()
    if (firstError === undefined) return

    const secondError = await attempt()
    result[secondError === undefined ? 'retried' : 'failed'].push(
      [name, firstError, secondError].filter(Boolean).join(' | '),
    )
  }

  const timer = setInterval(() => {
    if (running.size >= maxInFlight) return

    for (const client of writers) {
      const pendingWrite = write(client).finally(() => running.delete(pendingWrite))
      running.add(pendingWrite)
    }
  }, 100)

  return {
    stop: async () => {
      clearInterval(timer)
      await Promise.all(running)
      for (const { close } of writers) close()
      return result
    },
  }
}
