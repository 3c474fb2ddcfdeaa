import { execFileSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { createServer } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished, vi } from 'vitest'
import { request } from '../../src/bundle/request.js'

it('downloads from a server whose CA is trusted only locally', async () => {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-authorities-'))
  const [cert, key] = [join(dir, 'crt'), join(dir, 'key')]
  const subject = ['-subj', '/CN=mirror', '-addext', 'subjectAltName=IP:127.0.0.1']

  execFileSync(
    'openssl',
    ['req', '-x509', '-newkey', 'ed25519', '-nodes', '-out', cert, '-keyout', key, ...subject],
    { stdio: 'ignore' },
  )

  const server = createServer({ cert: readFileSync(cert), key: readFileSync(key) }, (_, response) =>
    response.end(),
  ).listen(0, '127.0.0.1')

  onTestFinished(() => {
    vi.unstubAllEnvs()
    server.close().closeAllConnections()
    rmSync(dir, { recursive: true })
  })

  await once(server, 'listening')

  const query = () =>
    request(`https://127.0.0.1:${server.address().port}/`, {
      method: 'HEAD',
      headers: {},
      signal: new AbortController().signal,
    })

  await expect(query()).rejects.toMatchObject({ cause: { code: 'DEPTH_ZERO_SELF_SIGNED_CERT' } })

  vi.stubEnv('SSL_CERT_FILE', cert)
  expect((await query()).status).toBe(200)
})
