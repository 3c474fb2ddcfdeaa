import { randomBytes } from 'node:crypto'
import { mkdtemp, readdir, readFile, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest'
import { download } from '../../src/bundle/download.js'
import { neverMs } from '../support/never.js'
import { hexDigest, type RequestInterceptor, startReleaseServer } from './support/release-server.js'

const content = randomBytes(300_000)
const fastRetry = { stallMs: neverMs, attempts: 3, pauseMs: 1 }

let dir: string
let server: Awaited<ReturnType<typeof startReleaseServer>>

const serve = async (interceptor?: RequestInterceptor) => {
  server = await startReleaseServer({ '/tool': content }, interceptor)
}

const get = (overrides: object = {}) =>
  download({
    url: `${server.url}/tool`,
    name: 'tool',
    digest: `sha256:${hexDigest(content)}`,
    to: join(dir, 'tool'),
    retry: fastRetry,
    ...overrides,
  })

beforeEach(async () => {
  dir = await mkdtemp(join(tmpdir(), 'quorate-download-'))
})

afterEach(async () => {
  await server.close()
  await rm(dir, { recursive: true, force: true })
})

describe('download', () => {
  it('stores the file, reports its size and leaves no partial file', async () => {
    await serve()
    const progress: [number, number][] = []

    await get({ onBytes: (done: number, total: number) => progress.push([done, total]) })

    expect(hexDigest(await readFile(join(dir, 'tool')))).toBe(hexDigest(content))
    expect(progress[0]).toEqual([0, content.length])
    expect(progress.at(-1)).toEqual([content.length, content.length])
    expect(await readdir(dir)).toEqual(['tool'])
  })

  it('resumes after a lost connection', async () => {
    let requestCount = 0
    await serve((_, response, file) => {
      if (requestCount++ > 0 || !file) return false

      response.writeHead(200, { 'content-length': file.length })
      response.write(file.subarray(0, 100_000))
      const expectPartStored = async () =>
        expect((await readFile(join(dir, 'tool.part'))).length).toBe(100_000)

      void vi.waitFor(expectPartStored, 60_000).finally(() => response.destroy())
      return true
    })

    await get()

    expect(hexDigest(await readFile(join(dir, 'tool')))).toBe(hexDigest(content))
    expect(server.requests.map((request) => request.range)).toEqual([undefined, 'bytes=100000-'])
  })

  it('resumes in the next run', async () => {
    await serve()
    await writeFile(join(dir, 'tool.part'), content.subarray(0, 123_456))

    await get()

    expect(hexDigest(await readFile(join(dir, 'tool')))).toBe(hexDigest(content))
    expect(server.requests.map((request) => request.range)).toEqual(['bytes=123456-'])
  })

  it('uses a partial file that is already complete', async () => {
    await serve()
    await writeFile(join(dir, 'tool.part'), content)

    await get()

    expect(hexDigest(await readFile(join(dir, 'tool')))).toBe(hexDigest(content))
  })

  it('uses a file that a killed run has finished', async () => {
    await serve()
    await writeFile(join(dir, 'tool'), content)

    await get()

    expect(server.requests).toEqual([])
  })

  it('starts again if the partial file belongs to another file', async () => {
    await serve()
    await writeFile(join(dir, 'tool.part'), randomBytes(1000))

    await get()

    expect(hexDigest(await readFile(join(dir, 'tool')))).toBe(hexDigest(content))
    expect(server.requests.map((request) => request.range)).toEqual(['bytes=1000-', undefined])
  })

  it('starts again if the server does not support ranges', async () => {
    await serve((_, response, file) => {
      response.writeHead(200, { 'content-length': file?.length }).end(file)
      return true
    })
    await writeFile(join(dir, 'tool.part'), content.subarray(0, 1000))
    await get()

    expect(hexDigest(await readFile(join(dir, 'tool')))).toBe(hexDigest(content))
    expect(server.requests).toHaveLength(1)
  })

  it('rejects other content with both digests, and removes it', async () => {
    await serve()
    const wrongDigest = hexDigest('something else')
    const failure = await get({ digest: `sha256:${wrongDigest}` }).catch((error: unknown) => error)

    expect(failure).toMatchObject({
      problem: {
        code: 'Q2006',
        data: { found: `sha256:${hexDigest(content)}`, expected: `sha256:${wrongDigest}` },
      },
    })
    expect(await readdir(dir)).toEqual([])
  })

  it('gives up after incomplete responses, and keeps the received part', async () => {
    await serve((_, response, file) => {
      response.writeHead(200, { 'content-length': (file?.length ?? 0) + 10 })
      response.write(file, () => setTimeout(() => response.destroy(), 20))
      return true
    })

    await expect(get()).rejects.toMatchObject({ problem: { code: 'Q2007' } })
    // Attempts that made progress do not count. On a busy computer, this can be more than the first
    // one.
    expect(server.requests.length).toBeGreaterThanOrEqual(fastRetry.attempts)
    expect(await readdir(dir)).toEqual(['tool.part'])
  })

  it('does not retry if the file does not exist', async () => {
    await serve()
    const failure = get({ url: `${server.url}/other` })
    await expect(failure).rejects.toMatchObject({
      problem: { code: 'Q2007', data: { reason: 'the server returned status 404' } },
    })
    expect(server.requests).toHaveLength(1)
  })

  it('retries a few times if the server is busy', async () => {
    await serve((_, response) => {
      response.writeHead(503).end()
      return true
    })

    await expect(get()).rejects.toMatchObject({
      problem: { code: 'Q2007', data: { reason: 'the server returned status 503' } },
    })
    expect(server.requests).toHaveLength(fastRetry.attempts)
  })

  it('closes a connection without progress', async () => {
    await serve((_, response, file) => {
      response.writeHead(200, { 'content-length': file?.length })
      response.flushHeaders()
      return true
    })

    const failure = get({ retry: { stallMs: 1000, attempts: 2, pauseMs: 1 } })
    await expect(failure).rejects.toMatchObject({
      problem: { code: 'Q2007', data: { reason: 'no data for 1 s' } },
    })
    expect(server.requests).toHaveLength(2)
  })

  it('reports the reason if nothing listens', async () => {
    await serve()
    await server.close()
    await expect(get()).rejects.toMatchObject({
      problem: { code: 'Q2007', data: { reason: expect.stringContaining('ECONNREFUSED') } },
    })
  })

  it('stops at once when it is aborted', async () => {
    await serve(() => true)
    const stop = new AbortController()
    setTimeout(() => stop.abort(new Error('enough')), 50)
    await expect(get({ signal: stop.signal })).rejects.toThrow('enough')
  })
})
