import { execFileSync, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { diagnoseDiscovery } from '../../src/doctor/diagnose.js'
import type { Finding } from '../../src/doctor/finding.js'
import { type Fault, startApiServer } from './api-servers.js'
import { measureLongestWaitMs, measureOutageMs, requestSucceeds, watch } from './clients.js'
import type { Comparison } from './comparison.js'
import { withCorrections } from './corrected.js'

const streamModule = '/usr/lib/nginx/modules/ngx_stream_module.so'

/** Correct configurations. Each run replaces 192.0.2 with a network of its own. */
const correctConfigs = {
  haproxy: `global
  maxconn 200
  nbthread 1
defaults
  mode tcp
  timeout connect 1s
  timeout client 1h
  timeout server 1h
  option redispatch
frontend api
  bind 192.0.2.10:8443
  default_backend apiservers
backend apiservers
  option httpchk GET /readyz
  default-server check-ssl verify none on-marked-down shutdown-sessions
  server a 192.0.2.1:6443 check
  server b 192.0.2.2:6443 check
  server c 192.0.2.3:6443 check
`,
  nginx: `${existsSync(streamModule) ? `load_module ${streamModule};` : ''}
daemon off;
master_process off;
pid nginx.pid;
error_log /dev/null;
events {}
stream {
  upstream apiservers {
    server 192.0.2.1:6443;
    server 192.0.2.2:6443;
    server 192.0.2.3:6443;
  }
  server {
    listen 192.0.2.10:8443;
    proxy_pass apiservers;
    proxy_connect_timeout 1s;
    proxy_timeout 1h;
  }
}
`,
}

interface Case {
  rule: `${keyof typeof correctConfigs}/${string}`
  /** Replacements that turn the correct configuration into one with the mistake. */
  edits: [string | RegExp, string][]
  /** What happens to the first API server. */
  fault?: Fault
  measure: 'outage' | 'longest wait' | 'life of a watch'
}

const keepSessions: Case['edits'] = [[' on-marked-down shutdown-sessions', '']]
const noTls: Case['edits'] = [['check-ssl verify none', '']]

const cases: readonly Case[] = [
  {
    rule: 'haproxy/no-readiness',
    edits: [['httpchk GET /readyz', 'tcp-check'], ...noTls],
    fault: 'apiserver-freeze',
    measure: 'outage',
  },
  {
    rule: 'haproxy/check-overridden',
    edits: [['/readyz', '/readyz\n  option ssl-hello-chk'], ...noTls],
    fault: 'apiserver-etcd-cut',
    measure: 'outage',
  },
  {
    rule: 'haproxy/slow-detection',
    edits: [['verify none', 'verify none inter 10s fall 2']],
    fault: 'apiserver-freeze',
    measure: 'outage',
  },
  {
    rule: 'haproxy/one-backend',
    edits: [[/ {2}server [bc].*\n/g, '']],
    fault: 'control-plane-power',
    measure: 'outage',
  },
  {
    rule: 'haproxy/no-redispatch',
    edits: [['  option redispatch\n', '']],
    fault: 'apiserver-kill',
    measure: 'outage',
  },
  {
    rule: 'haproxy/connect-timeout',
    edits: [['connect 1s', 'connect 40s'], ...keepSessions],
    fault: 'control-plane-power',
    measure: 'longest wait',
  },
  {
    rule: 'haproxy/sessions-kept',
    edits: [...keepSessions, ['  option httpchk', '  balance first\n  option httpchk']],
    fault: 'apiserver-freeze',
    measure: 'life of a watch',
  },
  { rule: 'haproxy/idle-tiny', edits: [[/1h/g, '20s']], measure: 'life of a watch' },
  { rule: 'haproxy/idle-short', edits: [[/1h/g, '50s']], measure: 'life of a watch' },
  { rule: 'haproxy/broken', edits: [['client 1h', 'client 1.5h']], measure: 'outage' },
  { rule: 'haproxy/check-fails', edits: noTls, measure: 'outage' },
  {
    rule: 'nginx/one-backend',
    edits: [[/ {4}server 192.0.2.[23].*\n/g, '']],
    fault: 'control-plane-power',
    measure: 'outage',
  },
  {
    rule: 'nginx/connect-timeout',
    edits: [['    proxy_connect_timeout 1s;\n', '']],
    fault: 'control-plane-power',
    measure: 'longest wait',
  },
  { rule: 'nginx/idle-tiny', edits: [['1h', '3s']], measure: 'life of a watch' },
  { rule: 'nginx/idle-short', edits: [['1h', '50s']], measure: 'life of a watch' },
  { rule: 'nginx/broken', edits: [['apiservers;', 'apiservers']], measure: 'outage' },
]

const runMs = 65_000
const forever = { lowMs: Number.POSITIVE_INFINITY, highMs: Number.POSITIVE_INFINITY }

const getProxyName = ({ rule }: Case): keyof typeof correctConfigs =>
  rule.startsWith('nginx') ? 'nginx' : 'haproxy'

/** The time that the finding states: as an outage, or in the text of its consequence. */
const getPrediction = (finding: Finding, { fault }: Case): Comparison['predicted'] => {
  const span = finding.outages?.find((outage) => outage.fault === fault)?.span
  if (span) return span === 'until repaired' ? forever : span

  const cutMs = Number(/cut after (\d+) s/.exec(finding.consequence)?.[1]) * 1000
  if (cutMs > 0) return { lowMs: cutMs, highMs: cutMs }
  if (finding.harm || /until the idle timeout/.test(finding.consequence)) return forever

  throw new Error(`${finding.rule} predicts nothing for ${fault}`)
}

const run = async (testCase: Case, text: string, network: string): Promise<number> => {
  const directory = await mkdtemp(join(tmpdir(), 'quorate-consequences-'))
  const file = join(directory, 'proxy.conf')
  await writeFile(file, text.replace(/ADDRESS-/g, '192.0.2.').replaceAll('192.0.2.', `${network}.`))

  const servers = await Promise.all([1, 2, 3].map((n) => startApiServer(`${network}.${n}`)))
  const args =
    getProxyName(testCase) === 'nginx'
      ? ['-e', '/dev/null', '-p', directory, '-c', file]
      : ['-db', '-f', file]
  const proxy = spawn(getProxyName(testCase), args, { stdio: 'ignore' })
  const host = `${network}.10`

  try {
    await new Promise((resolve, reject) => proxy.on('spawn', resolve).on('error', reject))
    // Until its first check has succeeded, haproxy marks a server as down after one failure.
    await sleep(12_000 + Math.random() * 2000)

    const openWatch = testCase.measure === 'life of a watch' ? await watch(host, runMs) : undefined
    if (testCase.fault && !openWatch && !(await requestSucceeds(host))) {
      throw new Error(`${testCase.rule}: the proxy does not work before the fault`)
    }

    if (testCase.fault) servers[0]?.inject(testCase.fault)
    return await (openWatch?.closedMs ??
      (testCase.measure === 'outage'
        ? measureOutageMs(host, testCase.fault ? runMs : 10_000)
        : measureLongestWaitMs(host, runMs)))
  } finally {
    proxy.kill('SIGKILL')
    for (const server of servers) server.close()
    await rm(directory, { recursive: true })
  }
}

const compare = async (testCase: Case, index: number): Promise<Comparison> => {
  const text = testCase.edits.reduce(
    (before, [from, to]) => before.replace(from, to),
    correctConfigs[getProxyName(testCase)],
  )
  const { findings } = diagnoseDiscovery({
    hosts: [{ name: '', files: [{ path: 'proxy.conf', text }] }],
    unexamined: [],
  })
  const finding = findings.find(({ rule }) => rule === testCase.rule)
  if (!finding) throw new Error(`doctor does not report ${testCase.rule}`)

  const [mistakeMs, correctedMs] = await Promise.all([
    run(testCase, text, `198.18.${index}`),
    run(testCase, withCorrections(text, finding.correction), `198.19.${index}`),
  ])

  return {
    rule: testCase.rule,
    description: testCase.fault ? `${testCase.measure} after ${testCase.fault}` : testCase.measure,
    predicted: getPrediction(finding, testCase),
    mistakeMs,
    correctedMs,
    longerIsBetter: testCase.measure === 'life of a watch' && !testCase.fault,
  }
}

/**
 * Starts the cases of haproxy and nginx, or those whose rules are in QUORATE_BENCH_ONLY.
 * It makes 198.18.0.0/15 local, so it needs a network namespace of its own.
 */
export const startProxyComparisons = (): Promise<Comparison>[] => {
  execFileSync('ip', ['route', 'add', 'local', '198.18.0.0/15', 'dev', 'lo'])
  const only = process.env.QUORATE_BENCH_ONLY?.split(',')
  return cases.filter(({ rule }) => only?.includes(rule) ?? true).map(compare)
}
