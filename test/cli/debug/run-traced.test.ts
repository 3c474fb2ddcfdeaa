import { once } from 'node:events'
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs'
import type { RequestListener } from 'node:http'
import { createServer } from 'node:https'
import type { AddressInfo } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, it, onTestFinished, vi } from 'vitest'
import { discardError, fallBackTo, startSpan } from '../../../src/base/trace.js'
import { maxLogBytes, openLogFile } from '../../../src/cli/debug/log-file.js'
import { runTraced } from '../../../src/cli/debug/run-traced.js'
import { EtcdClient } from '../../../src/client/etcd.js'
import { streamGrpc } from '../../../src/client/grpc-stream.js'
import { HttpClient } from '../../../src/client/http.js'
import { KubernetesClient } from '../../../src/client/kubernetes.js'
import { TestCa } from '../../client/support/certificates.js'
import { loopbackDial } from '../../client/support/dial.js'
import { neverMs } from '../../support/never.js'
import { cli, recorder } from '../support/terminal.js'

const secret = 'planted0secret'
let stateDirectory: string
let logPath: string

beforeEach(() => {
  stateDirectory = mkdtempSync(join(tmpdir(), 'q-debug-'))
  logPath = join(stateDirectory, 'debug.log')
  vi.stubEnv('QUORATE_STATE', stateDirectory)
})

afterEach(() => {
  vi.useRealTimers()
  vi.unstubAllEnvs()
  rmSync(stateDirectory, { recursive: true })
})

const readLog = () => readFileSync(logPath, 'utf8')

const trace = async (work: () => unknown): Promise<string> => {
  const err = recorder()
  await runTraced('status', err, async () => {
    await work()
    return 0
  })

  expect(readLog()).toBe(err.text())
  expect(readLog()).not.toContain(secret)
  expect(readLog()).not.toContain(btoa(secret))

  return readLog()
}

const serve = async (listener: RequestListener) => {
  const ca = await TestCa.make()
  const server = createServer(
    await ca.leaf('server', { dns: ['kubernetes'], ip: ['127.0.0.1'] }),
    listener,
  )

  await once(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())

  const { port } = server.address() as AddressInfo
  return {
    host: '127.0.0.1',
    port,
    dial: loopbackDial(),
    tls: await ca.identity('client'),
    deadlineMs: neverMs,
  }
}

describe('the trace', () => {
  it('has methods, paths and statuses, without queries, bodies, keys and names of Secrets', async () => {
    const target = await serve((_, response) =>
      response.writeHead(403).end(JSON.stringify({ code: 403, message: secret, reason: secret })),
    )
    const api = new KubernetesClient(target)

    const text = await trace(async () => {
      await api.get(`/api/v1/pods?labelSelector=${secret}`).catch(fallBackTo(undefined))
      await api
        .get(`/api/v1/namespaces/kube-system/secrets/bootstrap-token-${secret}`)
        .catch(fallBackTo(undefined))
      await api.get(`/api/v1/nodes/w-1/proxy/${secret}`).catch(fallBackTo(undefined))
      await new EtcdClient(target).put(secret, secret).catch(fallBackTo(undefined))

      await new HttpClient(target, neverMs).request({
        method: 'PUT',
        path: '/a',
        headers: { authorization: secret },
        body: secret,
      })
    })

    expect(text).toMatch(/request 127.0.0.1:\d+ GET \/api\/v1\/pods: status 403 \(\d+ ms\)/)
    expect(text).toContain('/kube-system/secrets/*: status 403')
    expect(text).toContain('POST /v3/kv/put: status 403')
    expect(text).toMatch(
      /discarded Q\d+ api-request-refused status 403 \(\d+ ms\) \[.*run-traced.test:/,
    )
  })

  it('shows requests that break or time out as failed, also after their headers', async () => {
    const target = await serve((request, response) => {
      if (request.url === '/reset') request.socket.destroy()
      if (request.url === '/cut') response.write(secret, () => request.socket.end())
      if (request.url === '/watch') response.flushHeaders()
    })

    const http = new HttpClient(target, neverMs)

    const text = await trace(async () => {
      await expect(http.request({ method: 'GET', path: '/reset' })).rejects.toThrow()
      await expect(http.request({ method: 'GET', path: '/cut' })).rejects.toThrow()
      await expect(http.request({ method: 'GET', path: '/hang', deadlineMs: 50 })).rejects.toThrow()
      await expect(streamGrpc(target, '/Snapshot', { idleMs: neverMs }).next()).rejects.toThrow()

      const watch = await http.stream({ method: 'GET', path: '/watch' })
      await expect(watch.chunks({ idleMs: 10 }).next()).rejects.toThrow()
    })

    for (const path of ['/reset', '/cut', '/hang', '/Snapshot', '/watch']) {
      expect(text).toContain(`${path}: failed with Q`)
    }
  })

  it('names errors without their text', async () => {
    const text = await trace(() => {
      discardError(secret)
      discardError(
        Object.assign(new Error(secret, { cause: new SyntaxError(secret) }), {
          code: secret,
          name: secret,
        }),
      )

      discardError(Object.assign(new Error(secret), { code: 'ENOENT', path: secret }))
    })

    for (const kind of ['string', 'Error, caused by SyntaxError', 'ENOENT']) {
      expect(text).toContain(`discarded ${kind} [`)
    }
  })

  it('shows an operation while it hangs, and no longer', async () => {
    vi.useFakeTimers()

    const text = await trace(() => {
      const span = startSpan(() => 'slow')
      expect(readLog()).toContain('slow: started')

      vi.advanceTimersByTime(30_000)
      span?.end('ok')
      vi.advanceTimersByTime(300_000)
    })

    expect(text.match(/slow: still running/g)).toHaveLength(2)
  })
})

describe('--debug', () => {
  it('leaves standard output as it is, and ends with its command', async () => {
    const plain = await cli(['check', '-o', 'json'])
    expect(existsSync(logPath)).toBe(false)

    const traced = await cli(['check', '-o', 'json', '--debug'])
    expect(JSON.parse(traced.out)).toEqual(JSON.parse(plain.out))
    expect(traced.err).toContain('quorate check (')
    expect(startSpan(() => expect.unreachable())).toBeUndefined()
  })

  it('does not redraw a terminal', async () => {
    const err = recorder({ isTTY: true })
    await cli(['up', '--debug', '--no-color'], { host: { err } })

    expect(err.text()).toContain(': exit 0')
    expect(err.text()).not.toContain('\x1b')
  })

  it('belongs to the remote command after the name of a machine', async () => {
    await cli(['ssh', 'cp-1', 'crictl', '--debug'])

    expect(existsSync(logPath)).toBe(false)
  })
})

describe('debug.log', () => {
  it('is private, and replaces a link without following it', async () => {
    const linkTarget = join(stateDirectory, 'other')
    writeFileSync(linkTarget, 'kept', { mode: 0o644 })
    symlinkSync(linkTarget, logPath)

    await cli(['--debug', 'version'])

    expect(statSync(logPath).mode & 0o777).toBe(0o600)
    expect(readFileSync(linkTarget, 'utf8')).toBe('kept')
  })

  it('is replaced by every traced command except report', async () => {
    await cli(['version', '--debug'])
    const check = await cli(['check', '--debug', '--quiet'])
    const report = await cli(['report', '--debug'])

    expect(report.err).toContain('quorate report (')
    expect(readLog()).toBe(check.err)
  })

  it('does not fail the command if it cannot be written', async () => {
    mkdirSync(logPath)

    const { status, err } = await cli(['version', '--debug'])

    expect(status).toBe(0)
    expect(err.match(/cannot write debug.log/g)).toHaveLength(1)
    expect(err).toContain(': exit 0')
  })

  it('keeps its first and its latest lines within the limit', () => {
    const lines = Array.from({ length: 1000 }, (_, index) => `${index} ${'ä'.repeat(5000)}`)
    const file = openLogFile(logPath)
    for (const line of lines) file.append(`${line}\n`)
    file.close()

    const [first, note, ...latest] = readLog().trimEnd().split('\n')
    expect(statSync(logPath).size).toBeLessThanOrEqual(maxLogBytes)
    expect([first, note]).toEqual([lines[0], 'debug: older lines were dropped'])
    expect(latest).toEqual(lines.slice(-latest.length))
  })
})
