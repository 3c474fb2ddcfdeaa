import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { filterLog } from '../../src/log-filter/log.js'

const klog = 'E0102 10:00:00.000001     812 remote_runtime.go:724] '

const envelopes = [
  '',
  '2026-01-02T10:00:00+0000 cp-1 kubelet[812]: ',
  '2026-01-02T10:00:00.000000001Z stderr F ',
]

const names = new Set(['cp-1'])
const quote = JSON.stringify

/** Entries that quote the data of an application, in the formats of their components. */
const plantSecret = (secret: string): string[] => [
  `${klog}"ExecSync cmd from runtime service failed" err="timeout" containerID="ab12" cmd=${quote(['redis-cli', '-a', secret])}`,
  `${klog}"Probe failed" probeType="Readiness" pod="default/cache" output=${quote(`denied for ${secret}`)}`,
  `${klog}"Probe failed" output=<\n\t${secret}\n\t > pod="${secret}"\n > pod="default/cache"`,
  `\t${secret}\n >`,
  `${klog}"Probe errored" err=${quote(`command timed out: ${quote(`login ${secret}`)} timed out after 1s`)}`,
  `${klog}"PreStop hook failed" err=${quote(`command 'sh -c login '${secret}'' exited with 1: `)}`,
  `${klog}"PreStop hook failed" err=${quote(`command 'login' exited with 1: denied for ${secret}`)}`,
  `${klog}"Unhandled Error" err=${quote(`container &Container{Env:[]EnvVar{EnvVar{Name:A,Value: ${secret} ,},},} start failed in pod`)}`,
  `${klog}"Unhandled Error" err="container &Container{Args:[login ${secret}`,
  `${klog}"Error" spec=${quote({ args: `x pod=${secret} y` })}`,
  `${klog}FLAG: --provider-id=${quote(secret)}`,
  `${klog}Failed calling webhook: Post ${quote(`https://u:${secret}@localhost/${secret}?k=${secret}`)}: EOF`,
  `Mounting arguments: -t cifs -o user=u,pw=${secret} //localhost/share`,
  `Output: denied for ${secret}`,
  `time="2026-01-02T10:00:00Z" level=debug msg=${quote(`ExecSync for "ab12" with command [login ${secret}] and timeout 1 (s)`)}`,
  quote({
    level: 'warn',
    msg: 'apply request took too long',
    request: `key:"${secret}"`,
    args: [secret],
  }),
  `{"level":"info","msg":"Running: ","args":["${secret}`,
  `[ALERT]    (1) : config : parsing [/etc/haproxy/haproxy.cfg:9] : unknown keyword '${secret}'`,
]

describe.each(envelopes)('after the prefix %j', (envelope) => {
  const filter = (entry: string) => filterLog(entry.replace(/^/gm, envelope), names)

  // "leader" and 987 would pass in a sentence, so only the structure of the entry hides them.
  it.each(['tr0ub4dor', 'leader', '987', 'leader election', 'my-secret-value'])(
    'hides %j in the data of applications',
    (secret) => {
      for (const entry of plantSecret(secret)) {
        expect.soft(filter(entry), entry).not.toContain(secret)
      }
    },
  )

  it.each([
    'Error: unknown flag: --no-suchh',
    'flag provided but not defined: -quota-bakend-bytes',
    'panic: runtime error: invalid memory address or nil pointer dereference',
    'panic: freepages: failed to get all reachable pages',
    'kubelet.service: Main process exited, code=exited, status=1/FAILURE',
    'Server apiserver/cp-1 is DOWN, reason: Layer4 connection problem',
    `${klog}"Unable to authenticate the request" err="[invalid signature, token has expired]"`,
    'Entering MASTER STATE',
    `${klog}"command failed" err="failed to listen on [::1]:6443: listen tcp 0.0.0.0:6443: bind: address already in use"`,
    `${klog}"command failed" err="open /etc/kubernetes/pki/ca.crt: no such file or directory"`,
    `${klog}"command failed" err="failed to run Kubelet: running with swap on is not supported, please disable swap"`,
    `${klog}"Unable to authenticate the request" err="x509: certificate has expired or is not yet valid"`,
    `${klog}"Probe failed" probeType="Readiness" pod="default/cache-7d9f" containerName="cache"`,
  ])('keeps %s', (entry) => {
    expect(filter(entry)).toBe(envelope + entry)
  })
})

it("keeps etcd's fatal entries", () => {
  const error = 'write /var/lib/etcd/member/snap/db: no space left on device'
  const fatal = quote({
    level: 'fatal',
    caller: 'etcdmain/etcd.go:204',
    msg: 'discovery failed',
    error,
  })

  expect(filterLog(fatal)).toBe(
    `level="fatal" caller="etcdmain/etcd.go:204" msg="discovery failed" error="${error}"`,
  )

  const panic =
    'panic: tocommit(4711) is out of range [lastIndex(0)]. Was the raft log corrupted, truncated, or lost?'
  expect(filterLog(`${panic}\n\tgo.etcd.io/raft/v3@v3.6.0/log.go:324 +0xf3`)).toBe(
    `${panic}\n\tlog.go:324`,
  )
})

it('names a known cause in hidden data, also after a very long dump', () => {
  expect(filterLog(`${klog}"Probe failed" output="tr0ub4dor: Connection refused"`)).toContain(
    'output="(hidden: connection refused)"',
  )
  expect(filterLog(`failed: {${'a '.repeat(50_000)}}: no space left on device`)).toBe(
    'failed: (hidden: no space left on device)',
  )
})

it('hides the rest of a line that the runtime has split', () => {
  const log =
    '2026-01-02T10:00:00Z stderr P failed: "login\n2026-01-02T10:00:00Z stderr F leader election"'
  expect(filterLog(log)).not.toContain('leader')
})

it('hides an unknown word, whatever surrounds it', () => {
  const pieces = [
    ...' "\'\\[]{}()=:/-\n\t',
    klog,
    'err=',
    'time="',
    ' > ',
    'failed',
    '/etc/',
    '-index=1',
  ]

  const noise = fc.array(fc.constantFrom(...pieces)).map((chosen) => chosen.join(''))

  fc.assert(
    fc.property(
      noise,
      noise,
      (before, after) => !filterLog(`${before}xkqzvbw${after}`).includes('xkqzvbw'),
    ),
    { numRuns: 5000 },
  )
})
