import { once } from 'node:events'
import { mkdirSync, writeFileSync } from 'node:fs'
import { get, type IncomingMessage } from 'node:http'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { pause } from '../../../src/base/clock.js'
import { serveDashboard } from '../../../src/dashboard/server/serve.js'
import { createScratchDirectory, query, sampleSnapshot } from '../support/sample.js'

const startDashboard = async () => {
  const directory = createScratchDirectory()
  const reportsDir = join(directory, 'drills')
  mkdirSync(join(reportsDir, 'first'), { recursive: true })

  const files = {
    'app.js': 'script',
    'app.css': 'style',
    'report.html': 'outside',
    'drills/first/report.html': 'report',
  }

  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text)

  const state = { listeners: new Set<() => void>(), troubles: [] as string[], viewsBuilt: 0 }
  const source = {
    current: () => {
      state.viewsBuilt++
      return { snapshot: { ...sampleSnapshot(), troubles: state.troubles }, reports: [] }
    },
    listen: (listener: () => void) => {
      state.listeners.add(listener)
      return () => void state.listeners.delete(listener)
    },
  }

  const change = (text: string): void => {
    state.troubles = [text]
    for (const listener of state.listeners) listener()
  }

  const dashboard = await serveDashboard({ source, port: 0, reportsDir, pageDir: directory })
  onTestFinished(dashboard.close)

  const { origin, pathname } = new URL(dashboard.url)
  return { ...dashboard, origin, secret: pathname.replaceAll('/', ''), state, change }
}

const openEvents = async (url: string): Promise<IncomingMessage> => {
  const [response] = await once(
    get(`${url}events`, { agent: false, headers: { 'accept-encoding': 'gzip' } }),
    'response',
  )

  return response
}

const readUntil = async (lines: AsyncIterator<string>, pattern: RegExp): Promise<string> => {
  for (let line = await lines.next(); !line.done; line = await lines.next()) {
    if (pattern.test(line.value)) return line.value
  }
  throw new Error(`the stream ended without ${pattern}`)
}

const paths = ['', 'app.js', 'app.css', 'events', 'reports/first']

describe('the guards of the dashboard', () => {
  it('serve the page with a policy that allows nothing from outside', async () => {
    const { url } = await startDashboard()
    expect(url).toMatch(/^http:\/\/127\.0\.0\.1:\d+\/[0-9a-f]{32}\/$/)

    const { status, headers, text } = await query(url)
    expect({ status, ...headers }).toMatchObject({
      status: 200,
      'referrer-policy': 'no-referrer',
      'cache-control': 'no-store',
    })
    expect(headers['content-security-policy']).toMatch(
      /^default-src 'none';.*frame-ancestors 'none'/,
    )
    expect(headers['content-security-policy']).not.toMatch(/unsafe|http|\*/)
    expect(text).toContain('src="app.js"')
    expect([(await query(`${url}app.js`)).text, (await query(`${url}app.css`)).text]).toEqual([
      'script',
      'style',
    ])
    expect((await query(url.slice(0, -1))).headers.location).toBe(new URL(url).pathname)
  })

  it('need the secret of this start for every path', async () => {
    const { origin, secret, state } = await startDashboard()

    for (const wrongPrefix of [
      '',
      '/',
      '/open',
      `/${secret.slice(1)}`,
      `/${secret}0`,
      `/${(await startDashboard()).secret}`,
      '/%zz',
    ]) {
      for (const path of paths) {
        const response = await query(`${origin}${wrongPrefix}/${path}`)
        expect([wrongPrefix, path, response.status]).toEqual([wrongPrefix, path, 404])
        expect(JSON.stringify(response)).not.toContain(secret)
      }
    }

    expect(state.viewsBuilt).toBe(0)
  })

  it.each([
    { host: 'shop.example' },
    { host: '127.0.0.1.shop.example' },
    { host: 'localhost.shop.example:80' },
    { origin: 'https://shop.example' },
    { origin: 'http://127.0.0.1:1' },
    { origin: 'null' },
  ])('refuse %o', async (headers) => {
    const { url } = await startDashboard()
    for (const path of paths) expect((await query(url + path, { headers })).status).toBe(403)
  })

  it('accept a tunnel with another port', async () => {
    const headers = { host: 'localhost:9999', origin: 'http://localhost:9999' }
    expect((await query((await startDashboard()).url, { headers })).status).toBe(200)
  })

  it.each(['POST', 'PUT', 'DELETE', 'OPTIONS', 'HEAD'])('refuse %s', async (method) => {
    const { url, state } = await startDashboard()
    expect((await query(`${url}events`, { method })).status).toBe(405)
    expect(state.listeners.size).toBe(0)
  })

  it('serve reports in a sandbox, and no other file', async () => {
    const { url } = await startDashboard()
    const { text, headers } = await query(`${url}reports/first`)

    expect(text).toBe('report')
    expect(headers['content-security-policy']).toMatch(/; sandbox$/)
    for (const id of ['second', 'first%2F..%2F..', 'first%00', 'a'.repeat(300)]) {
      expect([id, (await query(`${url}reports/${id}`)).status]).toEqual([id, 404])
    }
    for (const id of ['..', '%2e%2e', '%252e%252e', '..%2F']) {
      expect((await query(`${url}reports/${id}`)).text).not.toContain('outside')
    }
  })

  it('let the address for the browser work once, and only for a minute', async () => {
    const { origin, oneTimeUrl, secret } = await startDashboard()
    const singleUseUrl = oneTimeUrl()

    expect(singleUseUrl).not.toContain(secret)
    expect((await query(`${origin}/open/other`)).status).toBe(404)
    expect((await query(singleUseUrl)).headers.location).toBe(`/${secret}/`)
    expect((await query(singleUseUrl)).status).toBe(404)

    const clockSpy = vi.spyOn(performance, 'now').mockReturnValue(performance.now() - 61_000)
    const expiredUrl = oneTimeUrl()
    clockSpy.mockRestore()
    expect((await query(expiredUrl)).status).toBe(404)
  })
})

describe('the events', () => {
  it('are the view, each change and heartbeats, until the browser leaves', async () => {
    const { url, change, state } = await startDashboard()
    const response = await openEvents(url)
    const lines = createInterface({ input: response })[Symbol.asyncIterator]()
    const readView = async () => JSON.parse((await readUntil(lines, /^data: \{/)).slice(6))

    expect(await readView()).toMatchObject({
      at: expect.any(String),
      snapshot: { cluster: { name: 'shop' } },
    })

    change('one\n\ndata: two')
    expect((await readView()).snapshot.troubles).toEqual(['one\n\ndata: two'])

    await readUntil(lines, /^event: heartbeat$/)
    response.destroy()
    await expect.poll(() => state.listeners.size).toBe(0)
  })

  it('do not queue up for a browser that does not read, which then gets the latest view', async () => {
    const { url, change, state } = await startDashboard()
    const response = await openEvents(url)

    // Each view is larger than the socket buffers.
    const largeText = 'x'.repeat(16_000_000)
    for (let round = 0; round < 10; round++) {
      change(largeText)
      await pause(150)
    }

    expect(state.viewsBuilt).toBeLessThanOrEqual(4)

    change('latest')
    await readUntil(createInterface({ input: response })[Symbol.asyncIterator](), /"latest"/)
    response.destroy()
  })

  it('end when the server closes', async () => {
    const { url, close, state } = await startDashboard()
    const streamError = once((await openEvents(url)).resume(), 'error')

    await close()
    await streamError

    await expect.poll(() => state.listeners.size).toBe(0)
  })
})
