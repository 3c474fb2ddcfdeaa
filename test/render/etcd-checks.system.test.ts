import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { etcdChecksFiles } from '../../src/render/etcd-checks.js'
import { externalEtcd, fast } from './clusters.js'
import { apiServerTls, listenOnAll } from './other-control-planes.js'

const connections = `0 0 127.0.0.1:4001 127.0.0.4:2379 users:(("kube-apiserver",pid=1,fd=9))
0 0 127.0.0.1:4002 127.0.0.4:2379 users:(("etcdctl",pid=2,fd=9))`

/**
 * Runs the checks with the real perl and openssl, against three simulated members. nft and ss only
 * record what they are told.
 */
const start = async (...states: (number | 'silent')[]) => {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-checks-'))
  const tls = await apiServerTls()
  const asked = states.map(() => 0)
  const waiting = new Set<() => void>()

  const servers = states.map((_, i) =>
    createServer(tls, (_request, response) => {
      asked[i]++

      const answer = () => {
        if (states[i] === 'silent') return
        waiting.delete(answer)
        response.statusCode = states[i]
        response.end('{}')
      }

      waiting.add(answer)
      answer()
    }),
  )

  const port = await listenOnAll(servers)
  const [script] = etcdChecksFiles(externalEtcd(), fast)
  mkdirSync(join(dir, 'etcd'))

  const files = {
    checks: script.content,
    nft: `#!/bin/sh\ncat >> ${dir}/rules\n`,
    ss: `#!/bin/sh\ncase $1 in *K) echo "$*" >> ${dir}/closed ;; *) echo '${connections}' ;; esac\n`,
    rules: '',
    closed: '',
    'etcd/ca.crt': tls.ca,
    'apiserver-etcd-client.crt': tls.cert,
    'apiserver-etcd-client.key': tls.key,
  }

  for (const [name, content] of Object.entries(files)) {
    writeFileSync(join(dir, name), content, { mode: 0o700 })
  }

  const settings = {
    MEMBERS: '127.0.0.2,127.0.0.3,127.0.0.4',
    ETCD_PORT: port,
    PKI: dir,
    INTERVAL: 0.05,
    TIMEOUT: 2,
    STEADY: 1,
  }

  const program = spawn('perl', [join(dir, 'checks')], {
    env: { ...settings, PATH: `${dir}:${process.env.PATH}` },
    detached: true,
  })
  let output = ''

  program.stderr.on('data', (data) => {
    output += data
  })

  onTestFinished(async () => {
    process.kill(-program.pid, 'SIGKILL')
    await once(program, 'close')
    for (const server of servers) server.close().closeAllConnections()
    rmSync(dir, { recursive: true })
  })

  return {
    port,
    said: () => output,
    told: (name: string) => readFileSync(join(dir, name), 'utf8'),
    set: (i: number, state: number) => {
      states[i] = state
      for (const response of waiting) response()
    },
    /** Lasts twice as long as the timeout. */
    looksLong: () =>
      expect.poll(() => asked[0], { timeout: 60_000 }).toBeGreaterThan(asked[0] + 80),
  }
}

describe('the checks of separate etcd members', () => {
  it.each(['silent', 503] as const)(
    'keep the API server alone away from a member that is %s, until it serves',
    async (state) => {
      const { port, said, told, set } = await start(200, 200, state)
      await expect.poll(said).toContain('left out: 127.0.0.4\n')
      expect(told('rules')).toContain('elements = { 127.0.0.4 timeout 3s }')
      expect(told('closed')).toContain(
        `-HtnK state established dst 127.0.0.4 dport = :${port} sport != :4002\n`,
      )

      set(2, 200)
      await expect.poll(said).toMatch(/no member is left out\n$/)
      expect(told('rules').split('delete table').at(-1)).not.toContain('elements')
    },
  )

  it('leave nobody out unless a majority serves', async () => {
    const { said, told, looksLong } = await start(200, 503, 'silent')
    await looksLong()
    expect([said(), told('rules'), told('closed')]).toEqual(['', '', ''])
  })

  it('take a member back when the majority is gone', async () => {
    const { said, set } = await start(200, 200, 503)
    await expect.poll(said).toContain('left out: 127.0.0.4\n')
    set(1, 503)
    await expect.poll(said).toMatch(/no member is left out\n$/)
  })
})
