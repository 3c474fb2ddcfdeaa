// A user's own load balancer: accepts connections on ADDRESS:6443 and uses the API servers in turn.
// Skips those that reject connections. Arguments: the address, then those of the API servers.
import { connect, createServer } from 'node:net'

const [address = '', ...servers] = process.argv.slice(2)
let next = 0

const forward = (client, attemptsLeft) => {
  if (attemptsLeft === 0) return client.destroy()

  const server = connect(6443, servers[next++ % servers.length])
  const tryNextServer = () => forward(client, attemptsLeft - 1)
  server.once('error', tryNextServer)

  server.once('connect', () => {
    server.off('error', tryNextServer)
    for (const [from, to] of [
      [client, server],
      [server, client],
    ]) {
      from.on('error', () => to.destroy())
      from.pipe(to)
    }
  })
}

createServer((client) => {
  client.on('error', () => undefined)
  forward(client, servers.length)
}).listen(6443, address, () => console.log('ready'))
