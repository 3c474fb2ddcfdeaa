import { once } from 'node:events'
import { createServer } from 'node:http'
import { describe, expect, it, onTestFinished } from 'vitest'
import { run } from './support/login-shell.js'

const serve = async (body: string): Promise<number> => {
  const server = createServer((_, response) => response.end(body)).listen(0, '127.0.0.2')
  onTestFinished(() => void server.close())
  await once(server, 'listening')
  return server.address().port
}

describe('the environment of a script on a machine', () => {
  it('sends requests for the cluster past the proxy of the host, and all others to it', async () => {
    const [proxy, api] = [await serve('proxy'), await serve('api')]
    const curl = (direct: string[]) =>
      run([`http_proxy=http://127.0.0.2:${proxy}`], `curl -s http://127.0.0.2:${api}/`, direct)
    expect([await curl([]), await curl(['127.0.0.2'])]).toEqual(['proxy', 'api'])
  })
})
