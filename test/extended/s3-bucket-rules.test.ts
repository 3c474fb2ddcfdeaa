import { createHash, randomBytes } from 'node:crypto'
import { readFile, writeFile } from 'node:fs/promises'
import { createServer as createProxy } from 'node:http'
import { createServer, request } from 'node:https'
import { connect } from 'node:net'
import { join } from 'node:path'
import { Readable } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { createSecureContext } from 'node:tls'
import { AwsV4Signer } from 'aws4fetch'
import { afterAll, afterEach, beforeAll, describe, expect, it, vi } from 'vitest'
import { openBackupLocation } from '../../src/backup/location.js'
import { runProcess } from '../../src/machine/process.js'
import { guestFile } from '../../src/package.js'
import { backupServerFiles } from '../../src/pki/backup-server.js'
import { findS3ServerBinary, S3Server } from '../backup/support/s3-server.js'
import { demo } from '../support/demo.js'
import { ensureSuiteRoot, renderSuiteCurl, suites } from '../support/real/debian-releases.js'

const binary = findS3ServerBinary()
const content = randomBytes(11 * 1024 ** 2)
const token = 'temporary/token+='

/**
 * Rules in the API reference of Amazon S3 that the real server of these tests does not enforce.
 * Returns the one that a request breaks.
 */
const findViolation = ({ method, url, headers }, body, requiresToken) => {
  const signed = /SignedHeaders=([^,]*)/.exec(headers.authorization ?? '')?.[1].split(';') ?? []
  const unsigned = Object.keys(headers).find(
    (name) => /^(host|x-amz-.*|content-md5)$/.test(name) && !signed.includes(name),
  )
  if (unsigned) return `${unsigned} is not signed`
  if (headers['x-amz-security-token'] !== (requiresToken ? token : undefined)) {
    return 'the session token is wrong'
  }
  if (headers['x-amz-content-sha256'] !== createHash('sha256').update(body).digest('hex')) {
    return 'the SHA-256 is wrong'
  }
  if (method === 'POST' && /form-urlencoded/.test(headers['content-type'] ?? '')) {
    return `${url} is sent as a form`
  }
  if (method === 'PUT' && headers['content-length'] === undefined) {
    return 'Content-Length is missing'
  }
  if (
    method === 'PUT' &&
    headers['content-md5'] !== createHash('md5').update(body).digest('base64')
  ) {
    return 'Object Lock requires a checksum'
  }

  return undefined
}

const listen = (server) =>
  new Promise((resolve) => server.listen(0, '127.0.0.1', () => resolve(server.address().port)))

describe.skipIf(!binary)(
  'a real server behind the rules of Amazon S3, which needs a TLS server name',
  () => {
    let server: S3Server
    let [frontend, proxy, endpoint, proxyUrl] = []
    let requiresToken = false
    const tunnels: string[] = []

    /**
     * The real server has no temporary credentials. So a request whose token was correct and signed
     * gets a new signature.
     */
    const withoutToken = async ({ method, url, headers: originalHeaders }) => {
      const { accessKeyId, secretAccessKey } = server
      const headers = { 'x-amz-content-sha256': originalHeaders['x-amz-content-sha256'] }
      const signed = await new AwsV4Signer({
        method,
        url: endpoint + url,
        headers,
        service: 's3',
        accessKeyId,
        secretAccessKey,
      }).sign()

      return { ...Object.fromEntries(signed.headers), host: originalHeaders.host }
    }

    beforeAll(async () => {
      server = await S3Server.start(binary ?? '')
      const secureContext = createSecureContext(
        await server.issuer.leaf('s3', { dns: ['localhost'] }),
      )

      // Without a name, there is no certificate.
      frontend = createServer(
        { SNICallback: (_, done) => done(null, secureContext) },
        async (incoming, response) => {
          const body = await buffer(incoming)
          const violation = findViolation(incoming, body, requiresToken)
          if (violation) {
            return response.writeHead(400).end(`<Error><Message>${violation}</Message></Error>`)
          }

          const { expect: _, ...originalHeaders } = incoming.headers
          const headers = requiresToken ? await withoutToken(incoming) : originalHeaders
          const { port } = new URL(server.endpoint)

          const upstreamOptions = {
            host: '127.0.0.1',
            port,
            path: incoming.url,
            method: incoming.method,
            headers,
            ca: server.issuer.ca,
          }

          request(upstreamOptions, (upstreamResponse) =>
            upstreamResponse.pipe(
              response.writeHead(upstreamResponse.statusCode, upstreamResponse.headers),
            ),
          )
            .on('error', () => response.writeHead(503).end())
            .end(body)
        },
      )

      const port = await listen(frontend)
      endpoint = `https://localhost:${port}`
      proxy = createProxy().on('connect', ({ url, headers }, socket) => {
        socket.on('error', () => socket.destroy())
        if (headers['proxy-authorization'] !== `Basic ${btoa('ann:p@ss')}`) {
          return socket.end('HTTP/1.1 407 Proxy Authentication Required\r\n\r\n')
        }

        tunnels.push(url)
        const upstream = connect(port, '127.0.0.1', () =>
          socket.write('HTTP/1.1 200 OK\r\n\r\n', () => socket.pipe(upstream).pipe(socket)),
        )
        upstream.on('error', () => socket.destroy())
      })

      proxyUrl = `http://ann:p%40ss@127.0.0.1:${await listen(proxy)}`
    })

    afterEach(() => {
      vi.unstubAllEnvs()
      requiresToken = false
      tunnels.length = 0
    })

    afterAll(async () => {
      for (const listener of [frontend, proxy]) listener.close().closeAllConnections()
      await server.stop()
    })
    const readStoredFile = (name) =>
      readFile(join(server.directory, 'data', server.bucket, 'prod', name))

    const stubEnvironment = (overrides) => {
      const baseEnv = {
        https_proxy: '',
        HTTPS_PROXY: '',
        no_proxy: '',
        NO_PROXY: '',
        ...server.variables,
        AWS_ENDPOINT_URL: endpoint,
      }

      for (const [name, value] of Object.entries({ ...baseEnv, ...overrides })) {
        vi.stubEnv(name, value)
      }
    }

    const roundTripLocally = async (name, overrides) => {
      stubEnvironment(overrides)
      const location = openBackupLocation('s3://backups/prod')
      await location.prepare()
      await location.write(name, Readable.from([content]))

      expect((await buffer(location.read(name))).equals(content)).toBe(true)

      await location.remove(name)
    }

    const roundTripFromControlPlane = async (name, overrides, prelude = '') => {
      stubEnvironment({})
      const [credentialsFile, script, config, file] = ['credentials', 'script', 'config', name].map(
        (fileName) => join(server.directory, fileName),
      )

      const profile = {
        aws_access_key_id: server.accessKeyId,
        aws_secret_access_key: server.secretAccessKey,
        endpoint_url: endpoint,
        ...overrides,
      }

      const lines = Object.entries(profile).map((pair) => pair.join(' = '))
      await writeFile(credentialsFile, `[default]\n${lines.join('\n')}\n`)

      const [serverFile] = await backupServerFiles({
        ...demo,
        backup: { folder: 's3://backups/prod', credentialsFile },
      })
      await writeFile(config, `${serverFile.content}cacert = "${server.caFile}"\n`)
      await writeFile(file, content)

      const run = async (...args) =>
        (
          await runProcess([
            'env',
            'FOLDER=s3://backups/prod',
            `SERVER=${config}`,
            'sh',
            script,
            ...args,
          ])
        ).stdout

      // As a whole, and in parts.
      for (const mebibytes of [64, 6]) {
        await writeFile(
          script,
          prelude +
            guestFile('services/backup-bucket.sh').replace('part=$((64 ', `part=$((${mebibytes} `),
        )
        await run('put', file)

        expect((await readStoredFile(name)).equals(content)).toBe(true)
        expect(await run('names', name)).toBe(`${name}\n`)

        await run('delete', name)
      }
    }

    it('is used from this computer', () => roundTripLocally('a space.age', {}))
    it('is used from a control plane', () => roundTripFromControlPlane('plain.age', {}))

    it.each(suites)('is used from a control plane with the curl of Debian %s', async (suite) => {
      const curl = renderSuiteCurl(await ensureSuiteRoot(suite))
      await roundTripFromControlPlane(`${suite}.age`, {}, `${curl}\n`)
    })

    it('accepts temporary credentials from both', async () => {
      requiresToken = true
      await roundTripLocally('token.age', { AWS_SESSION_TOKEN: token })
      await roundTripFromControlPlane('token.age', { aws_session_token: token })
    })

    it('is reached through a proxy from both', async () => {
      await roundTripLocally('proxy.age', { HTTPS_PROXY: proxyUrl })
      expect(new Set(tunnels.splice(0))).toEqual(new Set([new URL(endpoint).host]))

      await roundTripLocally('proxy.age', {
        HTTPS_PROXY: proxyUrl,
        NO_PROXY: 'example.org,localhost',
      })

      expect(tunnels).toEqual([])

      await roundTripFromControlPlane('proxy.age', { https_proxy: proxyUrl })
      expect(new Set(tunnels)).toEqual(new Set([new URL(endpoint).host]))
    })

    it('names a proxy that refuses, without its password', async () => {
      stubEnvironment({ HTTPS_PROXY: proxyUrl.replace('p%40ss', 'wrong') })
      const reason = expect.stringMatching(
        /^the proxy 127.0.0.1:\d+: 407 Proxy Authentication Required$/,
      )

      await expect(openBackupLocation('s3://backups/prod').list()).rejects.toMatchObject({
        problem: { data: { reason } },
      })
    })
  },
)
