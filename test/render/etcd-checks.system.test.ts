import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { createServer } from 'node:https'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { etcdChecksFiles } from '../../src/render/etcd-checks.js'
import { externalEtcd, fast } from './support/clusters.js'
import { apiServerTls, listenOnAll } from './support/other-control-planes.js'

const connections = `0 0 127.0.0.1:4001 127.0.0.4:2379 users:(("kube-apiserver",pid=1,fd=9))
0 0 127.0.0.1:4002 127.0.0.4:2379 users:(("etcdctl",pid=2,fd=9))`

/**
 * Runs the checks with the real perl and openssl, against three simulated members. nft and ss only
 * record their input.
 */
const start = async (...states: (number | 'unresponsive')[]) => {
  const dir = mkdtempSync(join(tmpdir(), 'quorate-checks-'))
  const tls = await apiServerTls()
  const probeCounts = states.map(() => 0)
  const pendingResponses = new Set<() => void>()

  const servers = states.map((_, i) =>
    createServer(tls, (_request, response) => {
      probeCounts[i]++

      const respond = () => {
        if (states[i] === 'unresponsive') return
        pendingResponses.delete(respond)
        response.statusCode = states[i]
        response.end('{}')
      }

      pendingResponses.add(respond)
      respond()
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

  const child = spawn('perl', [join(dir, 'checks')], {
    env: { ...settings, PATH: `${dir}:${process.env.PATH}` },
    detached: true,
  })
  let output = ''

  child.stderr.on('data', (data) => {
    output += data
  })

  onTestFinished(async () => {
    process.kill(-child.pid, 'SIGKILL')
    await once(child, 'close')
    for (const server of servers) server.close().closeAllConnections()
    rmSync(dir, { recursive: true })
  })

  return {
    port,
    getOutput: () => output,
    readRecord: (name: string) => readFileSync(join(dir, name), 'utf8'),
    set: (i: number, state: number) => {
      states[i] = state
      for (const respond of pendingResponses) respond()
    },
    /** Lasts twice as long as the timeout. */
    waitForManyProbes: () =>
      expect.poll(() => probeCounts[0], { timeout: 60_000 }).toBeGreaterThan(probeCounts[0] + 80),
  }
}

describe('the checks of separate etcd members', () => {
  it.each(['unresponsive', 503] as const)(
    'block only the API server from a member that is %s, until it serves',
    async (state) => {
      const { port, getOutput, readRecord, set } = await start(200, 200, state)
      await expect.poll(getOutput).toContain('left out: 127.0.0.4\n')
      expect(readRecord('rules')).toContain('elements = { 127.0.0.4 timeout 3s }')
      expect(readRecord('closed')).toContain(
        `-HtnK state established dst 127.0.0.4 dport = :${port} sport != :4002\n`,
      )

      set(2, 200)
      await expect.poll(getOutput).toMatch(/no member is left out\n$/)
      expect(readRecord('rules').split('delete table').at(-1)).not.toContain('elements')
    },
  )

  it('exclude no member unless a majority serves', async () => {
    const { getOutput, readRecord, waitForManyProbes } = await start(200, 503, 'unresponsive')
    await waitForManyProbes()
    expect([getOutput(), readRecord('rules'), readRecord('closed')]).toEqual(['', '', ''])
  })

  it('readmit a member when the majority is gone', async () => {
    const { getOutput, set } = await start(200, 200, 503)
    await expect.poll(getOutput).toContain('left out: 127.0.0.4\n')
    set(1, 503)
    await expect.poll(getOutput).toMatch(/no member is left out\n$/)
  })
})
