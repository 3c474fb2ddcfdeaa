// Runs in a new network namespace. Makes every address of a subnet local there, and hands a
// listener for each port to its parent. Exits with its parent, which removes the namespace.
import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { createServer } from 'node:net'

const [subnet, ...ports] = process.argv.slice(2)
execFileSync('ip', ['-batch', '-'], { input: `link set lo up\nroute add local ${subnet} dev lo\n` })

for (const port of ports) {
  const server = createServer().listen(Number(port), '0.0.0.0')
  await once(server, 'listening')
  await new Promise((resolve) => process.send('listener', server, resolve))
  server.close()
}

process.send('ready')
process.on('disconnect', () => process.exit())
