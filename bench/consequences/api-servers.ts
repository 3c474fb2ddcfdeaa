import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer as createHttps } from 'node:https'
import { createServer, type Socket } from 'node:net'

export type Fault =
  | 'apiserver-freeze'
  | 'apiserver-etcd-cut'
  | 'apiserver-kill'
  | 'control-plane-power'

let pem: string | undefined

const getKeyAndCertificate = (): string => {
  const request =
    'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=kubernetes -keyout -'
  pem ??= execFileSync('openssl', request.split(' '), {
    encoding: 'utf8',
    stdio: ['ignore', 'pipe', 'ignore'],
  })

  return pem
}

/**
 * Simulates an API server on port 6443, as a proxy sees it: TLS, /readyz, requests, and a watch
 * without events. The fault `control-plane-power` adds a rule to the firewall, so use this only in
 * a network namespace of its own.
 */
export const startApiServer = async (
  address: string,
): Promise<{ inject(fault: Fault): void; close(): void }> => {
  let activeFault: Fault | undefined
  const sockets = new Set<Socket>()
  const https = createHttps(
    { key: getKeyAndCertificate(), cert: getKeyAndCertificate() },
    ({ url }, response) => {
      if (activeFault === 'apiserver-freeze') return
      response.writeHead(activeFault === 'apiserver-etcd-cut' ? 500 : 200)
      if (url === '/watch') response.flushHeaders()
      else response.end()
    },
  )

  const server = createServer((socket) => {
    sockets.add(socket)
    socket.on('error', () => socket.destroy()).on('close', () => sockets.delete(socket))
    if (activeFault !== 'apiserver-freeze') https.emit('connection', socket)
  })

  await once(server.listen(6443, address), 'listening')

  const close = (): void => {
    server.close()
    for (const socket of sockets) socket.destroy()
  }

  const inject = (fault: Fault): void => {
    activeFault = fault
    if (fault === 'apiserver-kill') close()
    if (fault === 'control-plane-power') {
      execFileSync('nft', [
        `table ip off { chain input { type filter hook input priority 0; ip daddr ${address} drop; }; }`,
      ])
    }
  }

  return { inject, close }
}
