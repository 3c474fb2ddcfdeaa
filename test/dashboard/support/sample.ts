import { mkdtempSync, rmSync } from 'node:fs'
import { request } from 'node:http'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { onTestFinished } from 'vitest'
import type { Snapshot } from '../../../src/model/snapshot.js'

export const freshMs = 60_000

/** A cluster with every part of a snapshot, in which lb-2 is unreachable and one check fails. */
export const sampleSnapshot = (atMs = Date.now()): Snapshot => {
  const freshness = { atMs, staleAtMs: atMs + freshMs }
  const ssh = { ...freshness, reachable: true }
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
        proxy: { ...freshness, running: true, backends: [] },
      },
      {
        name: 'lb-2',
        address: '192.0.2.12',
        zone: 'b',
        roles: ['balancer'],
        ssh: { ...freshness, reachable: false },
      },
      {
        name: 'cp-1',
        address: '192.0.2.21',
        roles: ['control-plane', 'etcd'],
        ssh,
        apiServer: { ...freshness, ready: true },
        etcd: { ...freshness, state: 'leader' },
        node: { ...freshness, ready: false, version: 'v1.37.3', cordoned: false },
      },
    ],
    virtualIp: { ...freshness, address: '192.0.2.10', holders: ['lb-1'], silent: ['lb-2'] },
    endpoint: { ...freshness, ready: true, latencyMs: 4 },
    leases: { ...freshness, items: [{ name: 'kube-scheduler', holder: 'cp-1', transitions: 0 }] },
    layers: [{ ...freshness, layer: 'balancer', total: 2, serving: 1, needed: 1, survives: 0 }],
    checks: {
      ...freshness,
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
      ...freshness,
      items: [
        { kind: 'certificate', what: 'a', dueMs: 2_000_000, soon: false },
        { kind: 'certificate', what: 'b', dueMs: 1_000_000, soon: true },
      ],
    },
    drift: { ...freshness, steps: 2, edits: 0, first: [] },
    troubles: [],
  }
}

/** A directory that is removed after the test. */
export const createScratchDirectory = (): string => {
  const directory = mkdtempSync(join(tmpdir(), 'quorate-server-'))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  return directory
}

/**
 * Sends an HTTP request. Unlike fetch, it allows any Host header and does not normalize the path.
 */
export const query = (
  url: string,
  { method = 'GET', headers = {} }: { method?: string; headers?: Record<string, string> } = {},
): Promise<{ status: number; headers: Record<string, unknown>; text: string }> =>
  new Promise((resolve, reject) => {
    const { origin } = new URL(url)
    const clientRequest = request(
      origin,
      { path: url.slice(origin.length), method, headers, agent: false },
      async (response) => {
        resolve({
          status: response.statusCode ?? 0,
          headers: response.headers,
          text: Buffer.concat(await response.toArray()).toString(),
        })
      },
    )

    clientRequest.on('error', reject).end()
  })
