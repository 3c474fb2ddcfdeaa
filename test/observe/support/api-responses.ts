import { execFile } from 'node:child_process'
import { X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { createSecureServer } from 'node:http2'
import { type AddressInfo, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { SecureVersion } from 'node:tls'
import { promisify } from 'node:util'
import { describe, expect, it, onTestFinished } from 'vitest'
import { guestScript } from '../../../src/machine/guest-script.js'
import { parseApiRoute } from '../../../src/observe/api-routes.js'
import { TestCa } from '../../client/support/certificates.js'

interface Backend {
  status?: number
  hangs?: boolean
  hasOtherCa?: boolean
  maxVersion?: SecureVersion
}

/** Runs the script against a balancer on loopback, which uses each backend once. */
const queryBackends = async (prelude: string, backends: Backend[], timeout = 30) => {
  const clusterCa = await TestCa.make()
  const directory = await mkdtemp(join(tmpdir(), 'quorate-api-answers-'))
  onTestFinished(() => rm(directory, { recursive: true }))

  const caPath = join(directory, 'ca.crt')
  await writeFile(caPath, clusterCa.ca)

  const names = new Map<string, string>()
  const servers = await Promise.all(
    backends.map(async ({ status = 200, hangs, hasOtherCa, maxVersion = 'TLSv1.3' }, index) => {
      const issuer = hasOtherCa ? await TestCa.make() : clusterCa
      const { cert, key } = await issuer.leaf('kube-apiserver', { ip: ['127.0.0.1'] })
      names.set(new X509Certificate(cert).serialNumber, `cp-${index + 1}`)

      // Like an API server, it offers HTTP/2 and asks for a client certificate.
      const options = {
        cert: `${cert}\n${issuer.ca}`,
        key,
        maxVersion,
        allowHTTP1: true,
        requestCert: true,
        rejectUnauthorized: false,
      }

      return createSecureServer(options, (_request, response) => {
        if (!hangs) response.writeHead(status).end('ok')
      })
    }),
  )

  const balancer = createServer((socket) => servers.shift()?.emit('connection', socket))
  await once(balancer.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => void balancer.close())

  const url = `https://127.0.0.1:${(balancer.address() as AddressInfo).port}`
  const script = guestScript('observe/api-responses.sh', {
    url,
    ca: caPath,
    tries: backends.length,
    timeout,
  })
  const { stdout } = await promisify(execFile)('sh', ['-c', `${prelude}\n${script}`], {
    env: { PATH: process.env.PATH },
  })

  return parseApiRoute('worker-1', stdout, (serial) => names.get(serial))
}

/** `getPrelude` returns shell code that can define another `curl`. */
export const describeApiResponses = (getPrelude: () => string): void => {
  describe('requests through a balancer', () => {
    it('identify each server, with TLS 1.2 and 1.3', async () => {
      const result = await queryBackends(getPrelude(), [{}, { maxVersion: 'TLSv1.2' }, {}])
      expect(result).toEqual({
        node: 'worker-1',
        tries: 3,
        failed: 0,
        servers: ['cp-1', 'cp-2', 'cp-3'],
      })
    })

    it('name the server that is not ready', async () => {
      const result = await queryBackends(getPrelude(), [{}, { status: 500 }])
      expect(result).toMatchObject({ failed: 1, servers: ['cp-1'], error: 'HTTP 500 of cp-2' })
    })

    it('reject a server of another cluster, and continue', async () => {
      const result = await queryBackends(getPrelude(), [{ hasOtherCa: true }, {}])
      expect(result).toMatchObject({
        failed: 1,
        servers: ['cp-2'],
        error: expect.stringMatching(/certificate/),
      })
    })

    it('report a server that hangs', async () => {
      const result = await queryBackends(getPrelude(), [{ hangs: true }], 1)
      expect(result).toMatchObject({
        tries: 1,
        failed: 1,
        error: expect.stringMatching(/timed out|timeout/),
      })
    })
  })
}
