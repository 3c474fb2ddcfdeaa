import { createHash } from 'node:crypto'
import { isIP } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { AwsV4Signer } from 'aws4fetch'
import { stripBrackets } from '../base/host.js'
import { sha256 } from '../base/sha256.js'
import { discardError, fallBackTo } from '../base/trace.js'
import { HttpClient } from './http.js'
import { dialThroughProxy } from './proxy.js'
import type { S3Access } from './s3-access.js'
import { type Dial, TransportError } from './transport.js'

/** An error response of the S3 server, with its message. */
export class S3Error extends Error {
  constructor(
    readonly status: number,
    message: string,
  ) {
    super(message)
  }
}

export interface S3Object {
  key: string
  bytes: number
}

export interface S3Upload {
  key: string
  uploadId: string
  /** When the upload was initiated, ISO 8601. */
  at: string
}

interface S3Request {
  method: string
  key?: string
  query?: Record<string, string>
  body?: Uint8Array | string
}

const callDeadlineMs = 30_000
/** Enough for one part over a 30 KB/s link, and for a server that joins the parts. */
const uploadDeadlineMs = 300_000
const connectMs = 10_000
const idleMs = 60_000
/** One delay for each retry. */
const retryDelaysMs = [500, 3000]

const entities: Record<string, string> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" }

/**
 * The content of all elements with this name. S3 responses are flat, so no XML parser is needed.
 */
const findElements = (xml: string, name: string): string[] =>
  [...xml.matchAll(new RegExp(`<${name}>([^]*?)</${name}>`, 'g'))].map(([, text = '']) =>
    text.replace(/&(\w+);/g, (whole, entity: string) => entities[entity] ?? whole),
  )

const parseS3Error = (status: number, body: string): S3Error => {
  const message =
    findElements(body, 'Message')[0] ?? findElements(body, 'Code')[0] ?? `status ${status}`
  return new S3Error(status, message.trim().replace(/\.$/, ''))
}

const md5Base64 = (data: Uint8Array | string): string =>
  createHash('md5').update(data).digest('base64')

const isRetryable = (error: unknown): boolean => {
  if (!(error instanceof TransportError)) {
    return error instanceof S3Error && (error.status >= 500 || error.status === 429)
  }

  const { code } = (error.cause ?? {}) as NodeJS.ErrnoException
  // Other TLS errors are about certificates, so a retry would not help.
  return error.phase !== 'tls' || error.timedOut || code === 'ECONNRESET'
}

/**
 * Client for one bucket of Amazon S3 or a compatible server, which is addressed by path. Every call
 * has a deadline. Retries a request after a transient failure. Throws S3Error or TransportError.
 */
export class S3Client {
  readonly #http: HttpClient
  readonly #access: S3Access
  readonly #base: URL

  constructor(
    access: S3Access,
    readonly bucket: string,
    dial: Dial,
  ) {
    this.#access = access
    this.#base = new URL(access.endpoint)

    const { protocol, hostname, port } = this.#base
    const isTls = protocol === 'https:'
    const host = stripBrackets(hostname)

    // Servers with several names choose their certificate by this name. It must not be an address
    // (RFC 6066, section 3).
    const tls = isTls
      ? { tls: { ca: access.authorities }, ...(isIP(host) ? {} : { serverName: host }) }
      : {}
    const connect = access.proxy ? dialThroughProxy(access.proxy, dial, access.authorities) : dial
    this.#http = new HttpClient(
      { host, port: Number(port) || (isTls ? 443 : 80), dial: connect, ...tls },
      callDeadlineMs,
    )
  }

  close(): void {
    this.#http.close()
  }

  /** The objects directly below a prefix, sorted by key. */
  async list(prefix: string): Promise<S3Object[]> {
    const objects: S3Object[] = []
    let token: string | undefined
    let hasMore = true

    while (hasMore) {
      const query = {
        'list-type': '2',
        delimiter: '/',
        prefix,
        ...(token ? { 'continuation-token': token } : {}),
      }

      const body = await this.#requestText({ method: 'GET', query })
      for (const item of findElements(body, 'Contents')) {
        const [key] = findElements(item, 'Key')
        const [size] = findElements(item, 'Size')
        if (key) objects.push({ key, bytes: Number(size) })
      }

      token = findElements(body, 'NextContinuationToken')[0]
      hasMore = token !== undefined && findElements(body, 'IsTruncated')[0] === 'true'
    }

    return objects
  }

  /**
   * Uploads an object in parts. It exists only when all parts have arrived. Each part is sent with
   * its SHA-256.
   */
  async upload(key: string, parts: AsyncIterable<Uint8Array>): Promise<void> {
    const [uploadId = ''] = findElements(
      await this.#requestText({ method: 'POST', key, query: { uploads: '' } }),
      'UploadId',
    )

    try {
      const etags: string[] = []
      for await (const body of parts) {
        const query = { partNumber: String(etags.length + 1), uploadId }
        const { headers } = await this.#requestWithRetries({ method: 'PUT', key, query, body })
        etags.push(headers.etag ?? '')
      }

      const partsXml = etags
        .map((tag, i) => `<Part><PartNumber>${i + 1}</PartNumber><ETag>${tag}</ETag></Part>`)
        .join('')
      const body = `<CompleteMultipartUpload>${partsXml}</CompleteMultipartUpload>`
      const response = await this.#requestText({ method: 'POST', key, query: { uploadId }, body })

      // The server responds with success before it has joined the parts, and may still report an
      // error.
      if (response.includes('<Error>')) throw parseS3Error(500, response)
    } catch (error) {
      await this.abortUpload({ key, uploadId }).catch(fallBackTo(undefined))
      throw error
    }
  }

  /** Lists incomplete multipart uploads. The server keeps their parts, and charges for them. */
  async uploads(prefix: string): Promise<S3Upload[]> {
    const body = await this.#requestText({ method: 'GET', query: { prefix, uploads: '' } })
    return findElements(body, 'Upload').map((item) => {
      const [key = ''] = findElements(item, 'Key')
      const [uploadId = ''] = findElements(item, 'UploadId')
      const [at = ''] = findElements(item, 'Initiated')
      return { key, uploadId, at }
    })
  }

  async abortUpload({ key, uploadId }: Pick<S3Upload, 'key' | 'uploadId'>): Promise<void> {
    await this.#requestText({ method: 'DELETE', key, query: { uploadId } })
  }

  async *read(key: string): AsyncGenerator<Uint8Array> {
    const stream = await this.#http.stream(await this.#sign({ method: 'GET', key }))
    if (stream.status === 200) {
      yield* stream.chunks({ idleMs })
    } else {
      const parts: Buffer[] = []
      for await (const part of stream.chunks({ idleMs })) parts.push(part)
      throw parseS3Error(stream.status, Buffer.concat(parts).toString('utf8'))
    }
  }

  async remove(key: string): Promise<void> {
    await this.#requestText({ method: 'DELETE', key })
  }

  async #requestText(request: S3Request): Promise<string> {
    return (await this.#requestWithRetries(request)).body.toString('utf8')
  }

  async #requestWithRetries(request: S3Request): ReturnType<HttpClient['request']> {
    for (let attempt = 0; ; attempt++) {
      try {
        const response = await this.#http.request(await this.#sign(request))
        if (response.status >= 300) {
          throw parseS3Error(response.status, response.body.toString('utf8'))
        }
        return response
      } catch (error) {
        const delayMs = retryDelaysMs[attempt]
        if (delayMs === undefined || !isRetryable(error)) throw error
        discardError(error)
        await sleep(delayMs)
      }
    }
  }

  async #sign({ method, key = '', query = {}, body }: S3Request) {
    const { region, accessKeyId, secretAccessKey, sessionToken } = this.#access
    const path = [this.bucket, ...(key === '' ? [] : key.split('/'))]
      .map(encodeURIComponent)
      .join('/')
    const url = new URL(`${this.#base.pathname.replace(/\/$/, '')}/${path}`, this.#base)

    url.search = new URLSearchParams(query).toString().replaceAll('+', '%20')
    const signer = new AwsV4Signer({
      method,
      url: url.href,
      headers: {
        'x-amz-content-sha256': sha256(body ?? ''),
        // A bucket with Object Lock accepts no data without it.
        ...(method === 'PUT' ? { 'content-md5': md5Base64(body ?? '') } : {}),
      },
      service: 's3',
      region,
      accessKeyId,
      secretAccessKey,
      ...(sessionToken ? { sessionToken } : {}),
    })

    const { headers } = await signer.sign()
    return {
      method,
      path: url.pathname + url.search,
      headers: {
        ...Object.fromEntries(headers),
        host: url.host,
        'content-type': typeof body === 'string' ? 'application/xml' : 'application/octet-stream',
      },
      connectMs,
      ...(body === undefined ? {} : { body, deadlineMs: uploadDeadlineMs }),
    }
  }
}
