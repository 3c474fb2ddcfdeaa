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
import { demo } from '../demo.js'
import { S3Server, s3Program } from './support/s3-server.js'

const program = s3Program()
const content = randomBytes(11 * 1024 ** 2)
const token = 'temporary/token+='

/**
 * Rules in the API reference of Amazon S3 that the real server of these tests does not enforce.
 * Returns the one that a request breaks.
 */
const brokenRule = ({ method, url, headers }, body, wantsToken) => {
  const signed = /SignedHeaders=([^,]*)/.exec(headers.authorization ?? '')?.[1].split(';') ?? []
  const unsigned = Object.keys(headers).find(
    (name) => /^(host|x-amz-.*|content-md5)$/.test(name) && !signed.includes(name),
  )
  if (unsigned) return `${unsigned} is not signed`
  if (headers['x-amz-security-token'] !== (wantsToken ? token : undefined)) {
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

const listening = (server) =>
  new Promise((resolve) => server.listen(0, '127.0.0.1', () => resolve(server.address().port)))

describe.skipIf(!program)(
  'a real server behind the rules of Amazon S3, which needs a TLS server name',
  () => {
    let server: S3Server
    let [front, proxy, endpoint, proxyUrl] = []
    let wantsToken = false
    const tunnels: string[] = []

    /**
     * The real server has no temporary credentials. So a request whose token was correct and signed
     * gets a new signature.
     */
    const withoutToken = async ({ method, url, headers: given }) => {
      const { accessKeyId, secretAccessKey } = server
      const headers = { 'x-amz-content-sha256': given['x-amz-content-sha256'] }
      const signed = await new AwsV4Signer({
        method,
        url: endpoint + url,
        headers,
        service: 's3',
        accessKeyId,
        secretAccessKey,
      }).sign()

      return { ...Object.fromEntries(signed.headers), host: given.host }
    }

    beforeAll(async () => {
      server = await S3Server.start(program ?? '')
      const named = createSecureContext(await server.authority.leaf('s3', { dns: ['localhost'] }))

      // Without a name, there is no certificate.
      front = createServer(
        { SNICallback: (_, done) => done(null, named) },
        async (asked, response) => {
          const body = await buffer(asked)
          const broken = brokenRule(asked, body, wantsToken)
          if (broken) {
            return response.writeHead(400).end(`<Error><Message>${broken}</Message></Error>`)
          }

          const { expect: _, ...given } = asked.headers
          const headers = wantsToken ? await withoutToken(asked) : given
          const { port } = new URL(server.endpoint)

          const passed = {
            host: '127.0.0.1',
            port,
            path: asked.url,
            method: asked.method,
            headers,
            ca: server.authority.ca,
          }

          request(passed, (answer) =>
            answer.pipe(response.writeHead(answer.statusCode, answer.headers)),
          )
            .on('error', () => response.writeHead(503).end())
            .end(body)
        },
      )

      const port = await listening(front)
      endpoint = `https://localhost:${port}`
      proxy = createProxy().on('connect', ({ url, headers }, socket) => {
        socket.on('error', () => socket.destroy())
        if (headers['proxy-authorization'] !== `Basic ${btoa('ann:p@ss')}`) {
          return socket.end('HTTP/1.1 407 Proxy Authentication Required\r\n\r\n')
        }

        tunnels.push(url)
        const next = connect(port, '127.0.0.1', () =>
          socket.write('HTTP/1.1 200 OK\r\n\r\n', () => socket.pipe(next).pipe(socket)),
        )
        next.on('error', () => socket.destroy())
      })

      proxyUrl = `http://ann:p%40ss@127.0.0.1:${await listening(proxy)}`
    })

    afterEach(() => {
      vi.unstubAllEnvs()
      wantsToken = false
      tunnels.length = 0
    })

    afterAll(async () => {
      for (const one of [front, proxy]) one.close().closeAllConnections()
      await server.stop()
    })
    const stored = (name) => readFile(join(server.directory, 'data', server.bucket, 'prod', name))

    const settings = (more) => {
      const own = {
        https_proxy: '',
        HTTPS_PROXY: '',
        no_proxy: '',
        NO_PROXY: '',
        ...server.variables,
        AWS_ENDPOINT_URL: endpoint,
      }

      for (const [name, value] of Object.entries({ ...own, ...more })) vi.stubEnv(name, value)
    }

    const fromThisComputer = async (name, more) => {
      settings(more)
      const place = openBackupLocation('s3://backups/prod')
      await place.prepare()
      await place.write(name, Readable.from([content]))

      expect((await buffer(place.read(name))).equals(content)).toBe(true)

      await place.remove(name)
    }

    const fromControlPlane = async (name, more) => {
      settings({})
      const [credentialsFile, script, config, file] = ['credentials', 'script', 'config', name].map(
        (one) => join(server.directory, one),
      )

      const profile = {
        aws_access_key_id: server.accessKeyId,
        aws_secret_access_key: server.secretAccessKey,
        endpoint_url: endpoint,
        ...more,
      }

      const lines = Object.entries(profile).map((pair) => pair.join(' = '))
      await writeFile(credentialsFile, `[default]\n${lines.join('\n')}\n`)

      const [made] = await backupServerFiles({
        ...demo,
        backup: { folder: 's3://backups/prod', credentialsFile },
      })
      await writeFile(config, `${made.content}cacert = "${server.authorityFile}"\n`)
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
          guestFile('services/backup-bucket.sh').replace('part=$((64 ', `part=$((${mebibytes} `),
        )
        await run('put', file)

        expect((await stored(name)).equals(content)).toBe(true)
        expect(await run('names', name)).toBe(`${name}\n`)

        await run('delete', name)
      }
    }

    it('is used from this computer', () => fromThisComputer('a space.age', {}))
    it('is used from a control plane', () => fromControlPlane('plain.age', {}))

    it('accepts temporary credentials from both', async () => {
      wantsToken = true
      await fromThisComputer('token.age', { AWS_SESSION_TOKEN: token })
      await fromControlPlane('token.age', { aws_session_token: token })
    })

    it('is reached through a proxy from both', async () => {
      await fromThisComputer('proxy.age', { HTTPS_PROXY: proxyUrl })
      expect(new Set(tunnels.splice(0))).toEqual(new Set([new URL(endpoint).host]))

      await fromThisComputer('proxy.age', {
        HTTPS_PROXY: proxyUrl,
        NO_PROXY: 'example.org,localhost',
      })

      expect(tunnels).toEqual([])

      await fromControlPlane('proxy.age', { https_proxy: proxyUrl })
      expect(new Set(tunnels)).toEqual(new Set([new URL(endpoint).host]))
    })

    it('names a proxy that refuses, without its password', async () => {
      settings({ HTTPS_PROXY: proxyUrl.replace('p%40ss', 'wrong') })
      const reason = expect.stringMatching(
        /^the proxy 127.0.0.1:\d+: 407 Proxy Authentication Required$/,
      )

      await expect(openBackupLocation('s3://backups/prod').list()).rejects.toMatchObject({
        problem: { data: { reason } },
      })
    })
  },
)
