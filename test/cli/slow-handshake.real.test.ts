import '../support/compile.js'
import { join } from 'node:path'
import { expect, it } from 'vitest'
import { mayUnshare, runInSandbox } from '../support/real/inside.js'

/** Drops the first SYN of each connection, so a handshake takes a second. */
const rules = `table ip slow {
  set seen { type inet_service; flags dynamic; }
  chain input {
    type filter hook input priority 0;
    ip daddr 127.0.0.3 drop
    tcp dport 80 tcp sport != @seen add @seen { tcp sport } drop
  }
}
`

/** Only 127.0.0.1 has a server, and IPv6 has no route. */
const hosts = `127.0.0.1 slow.test
127.0.0.2 slow.test
2001:db8::1 slow.test
127.0.0.3 silent.test
`

const clients = `import { createServer } from 'node:http'
import { request } from '/programs/dist/bundle/request.js'
import { dialTcp } from '/programs/dist/elect/dial.js'
import { dialDirectly } from '/programs/dist/machine/dial.js'

createServer((_, response) => response.end()).listen(80, '127.0.0.1').unref()
  .on('connection', (socket) => socket.unref())

const report = (name, work) => work.then(() => 'connected', () => 'failed').then((result) => console.log(name, result))
const get = (url, ms = 30000) => request(url, { method: 'GET', headers: {}, signal: AbortSignal.timeout(ms) })
  .then(({ body }) => body.resume())
const open = (dial) => dial('slow.test', 80, { timeoutMs: 30000 }).then((socket) => socket.destroy())

await report('cluster', open(dialDirectly))
await report('election', open(dialTcp))
await report('download', get('http://slow.test/'))
await report('silent', get('http://silent.test/', 500))`

it.skipIf(!mayUnshare())(
  'connects by name although the handshake is slow, and leaves no attempt open',
  { timeout: 120_000 },
  async () => {
    const files = {
      '/rules': rules,
      '/etc/hosts': hosts,
      '/etc/host.conf': 'multi on\n',
      '/clients.mjs': clients,
    }
    const script = `nft -f /rules && env -i ${process.execPath} /clients.mjs`
    const options = { programs: join(import.meta.dirname, '../..'), timeoutMs: 100_000 }

    expect(await runInSandbox('/', files, ['sh', '-c', script], options)).toEqual({
      exit: 0,
      output: 'cluster connected\nelection connected\ndownload connected\nsilent failed\n',
    })
  },
)
