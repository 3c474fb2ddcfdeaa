import { mkdtempSync, rmSync } from 'node:fs'
import { request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import type { Snapshot } from '../../src/model/snapshot.js'

export const freshMs = 60_000

/** A cluster with every part of a snapshot, in which lb-2 is silent and one check fails. */
export const sampleSnapshot = (atMs = Date.now()): Snapshot => {
  const seen = { atMs, staleAtMs: atMs + freshMs }
  const ssh = { ...seen, reachable: true }
  return {
    v: 1,
    atMs,
    cluster: {
      name: 'shop',
      version: 'v1.37.3',
      endpoint: '192.0.2.10:6443',
      balancer: 'haproxy-keepalived',
      observed: false,
    },
    machines: [
      {
        name: 'lb-1',
        address: '192.0.2.11',
        zone: 'a',
        roles: ['balancer'],
        ssh,
        proxy: { ...seen, running: true, backends: [] },
      },
      {
        name: 'lb-2',
        address: '192.0.2.12',
        zone: 'b',
        roles: ['balancer'],
        ssh: { ...seen, reachable: false },
      },
      {
        name: 'cp-1',
        address: '192.0.2.21',
        roles: ['control-plane', 'etcd'],
        ssh,
        apiServer: { ...seen, ready: true },
        etcd: { ...seen, state: 'leader' },
        node: { ...seen, ready: false, version: 'v1.37.3', cordoned: false },
      },
    ],
    virtualIp: { ...seen, address: '192.0.2.10', holders: ['lb-1'], silent: ['lb-2'] },
    endpoint: { ...seen, ready: true, latencyMs: 4 },
    leases: { ...seen, items: [{ name: 'kube-scheduler', holder: 'cp-1', transitions: 0 }] },
    layers: [{ ...seen, layer: 'balancer', total: 2, serving: 1, needed: 1, survives: 0 }],
    checks: {
      ...seen,
      items: [
        {
          id: 'etcd/leader',
          claim: 'etcd has one leader',
          verdict: 'True',
          evidence: 'cp-1',
          atMs: atMs - 5000,
        },
        {
          id: 'machines/reachable',
          claim: 'all respond',
          verdict: 'False',
          evidence: 'lb-2',
          code: 'Q5001',
          severity: 'error',
        },
        {
          id: 'nodes/cloud',
          claim: 'nodes are initialised',
          verdict: 'NotApplicable',
          evidence: '',
        },
      ],
    },
    due: {
      ...seen,
      items: [
        { kind: 'certificate', what: 'a', dueMs: 2_000_000, soon: false },
        { kind: 'certificate', what: 'b', dueMs: 1_000_000, soon: true },
      ],
    },
    drift: { ...seen, steps: 2, edits: 0, first: [] },
    troubles: [],
  }
}

/** A directory that is removed after the test. */
export const scratch = (): string => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-server-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  return directory
}

/** Unlike fetch, it sends any Host, and the path as it is. */
export const query = (
  url: string,
  { method = 'GET', headers = {} }: { method?: string; headers?: Record<string, string> } = {},
): Promise<{ status: number; headers: Record<string, unknown>; text: string }> =>
  new Promise((done, reject) => {
    const { origin } = new URL(url)
    const sent = request(
      origin,
      { path: url.slice(origin.length), method, headers, agent: false },
      async (response) => {
        done({
          status: response.statusCode ?? 0,
          headers: response.headers,
          text: Buffer.concat(await response.toArray()).toString(),
        })
      },
    )

    sent.on('error', reject).end()
  })
