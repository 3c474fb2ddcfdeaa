import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { diagnoseDiscovery } from '../../../src/doctor/diagnose.js'
import { readApiProxies } from '../../../src/doctor/proxy/api-proxies.js'
import {
  cases,
  diagnose,
  listProxyFindings,
  summarizeProxyFindings,
  validProxyConfigs,
} from './support/cases.js'

it.each(cases)('$program: $name', ({ text, expected }) => {
  expect(summarizeProxyFindings(listProxyFindings(text))).toBe(expected)

  for (const { correction } of listProxyFindings(text)) {
    const headings = correction.filter((line) => line.startsWith('# Add after'))
    expect(headings).toEqual([...new Set(headings)])
  }
})

it.each(['haproxy-fast', 'haproxy-node-local', 'nginx-fast', 'nginx-colocated'])(
  'finds the API, and no mistake, in our %s',
  (name) => {
    const text = readFileSync(
      new URL(`../../render/golden/${name}.golden`, import.meta.url),
      'utf8',
    )

    expect(readApiProxies([{ path: name, text }])).toHaveLength(1)
    expect(listProxyFindings(text)).toEqual([])
  },
)

it('derives the outage of a slow check from the interval, the count and the timeout', () => {
  const slow = validProxyConfigs.haproxy.replace('verify none', 'verify none inter 10s fall 2')
  const getOutageSpan = (text: string) => listProxyFindings(text)[0]?.outages?.[0]?.span

  expect(getOutageSpan(slow)).toMatchObject({ lowMs: 30_000, highMs: 40_000 })
  expect(getOutageSpan(slow.replace('mode tcp', 'timeout check 5s'))).toMatchObject({
    lowMs: 12_000,
    highMs: 22_000,
  })
})

it('summarises a proxy', () => {
  expect(readApiProxies([{ path: 'haproxy.cfg', text: validProxyConfigs.haproxy }])).toMatchObject([
    {
      backend: 'apiservers',
      listeners: [{ address: '*', port: 8443 }],
      servers: [{ name: 'a', address: '192.0.2.1', port: 6443 }, { name: 'b' }, { name: 'c' }],
      check: { kind: 'http', path: '/readyz', intervalMs: 2000, fall: 3 },
      statsSocket: '/tmp/quorate-haproxy.sock',
    },
  ])
})

it('repeats no token of a check', () => {
  const text = validProxyConfigs.haproxy.replace(
    'GET /readyz',
    '\n  http-check send meth GET uri /healthz hdr Authorization "Bearer hunter2"',
  )
  const texts = listProxyFindings(text).map(({ message, correction }) => [message, correction])

  expect(texts).toHaveLength(1)
  expect(JSON.stringify(texts)).not.toContain('hunter2')
})

describe('the proxy for the API', () => {
  const isApi = (name: string, bind: number, port: number | string, mode = 'tcp') =>
    readApiProxies([
      {
        path: 'a.cfg',
        text: `listen ${name}\n  mode ${mode}\n  bind :${bind}\n  server s 192.0.2.1:${port}\n`,
      },
    ]).length > 0

  it.each([
    ['be', 443, 6443],
    ['be', 6443, 443],
    ['kube-apiserver', 443, '$PORT'],
    ['k8s-masters', 8443, 8443],
    ['masters', 6443, 6443, 'http'],
  ])('is %s from %s to %s', (...args) => expect(isApi(...args)).toBe(true))

  it.each([
    ['k8s-ingress', 443, 6443],
    ['k8s-masters', 443, 443],
    ['api_servers', 80, 8080],
    ['api', 443, 8443],
    ['rke2-control-plane', 9345, 9345],
    ['maps', 443, 6443, 'http'],
  ])('is not %s from %s to %s', (...args) => expect(isApi(...args)).toBe(false))
})

describe('incomplete files', () => {
  const servers = / {2}server a.*(?=listen)/s

  it('inspects a template with a loop and variables', () => {
    const loop =
      "{% for h in groups['cp'] %}\n  server {{ h }} {{ hostvars[h]['ip'] }}:6443 check\n{% endfor %}\n"
    const text = validProxyConfigs.haproxy
      .replace(servers, loop)
      .replace('connect 1s', 'connect {{ wait | default("1s") }}')

    expect(listProxyFindings(text)).toEqual([])
    expect(summarizeProxyFindings(listProxyFindings(text.replace('client 1h', 'client 9s')))).toBe(
      'idle-tiny:7!',
    )
  })

  it.each([
    '{% if old %}\n  option tcp-check\n{% endif %}\n',
    '.if feature(OPENSSL)\n  option tcp-check\n.endif\n',
    '  ...\n',
  ])('names a backend with %j as not examined', (lines) => {
    const { findings, unexamined } = diagnose({
      'a.cfg': validProxyConfigs.haproxy.replace('  default-server', `${lines}  default-server`),
    })

    expect(findings).toEqual([])
    expect(unexamined).toMatchObject([
      { isPartial: true },
      { reason: expect.stringContaining('the section is left out') },
    ])
  })

  it('inspects the backend of a frontend that a template decides', () => {
    const text = validProxyConfigs.haproxy
      .replace('  bind :8443\n', '{% if v6 %}\n  bind :::8443\n{% endif %}\n')
      .replace('server 1h', 'server 9s')
    expect(summarizeProxyFindings(listProxyFindings(text))).toBe('idle-tiny:8!')
  })

  it('names a keyword that a later version may have', () => {
    expect(
      diagnose({ 'a.cfg': `${validProxyConfigs.haproxy}warp-drive 9\n  engage\n` }),
    ).toMatchObject({
      findings: [],
      unexamined: [{ what: 'a.cfg:23' }],
    })
  })

  it('gives a file in conf.d the defaults and frontends of haproxy.cfg', () => {
    const [main = '', rest] = validProxyConfigs.haproxy
      .replace('server 1h', 'server 9s')
      .split(/(?=^backend)/m)
    const { findings } = diagnose({ 'h/haproxy.cfg': main, 'h/conf.d/api.cfg': rest ?? '' })
    expect(findings).toMatchObject([
      { rule: 'haproxy/idle-tiny', at: { file: 'h/haproxy.cfg', line: 8 } },
    ])
    expect(findings[0]?.correction).toContain('# Add after line 1 of h/conf.d/api.cfg:')
  })

  const fragment = validProxyConfigs.nginx
    .split('\n')
    .slice(2, 13)
    .join('\n')
    .replace('    proxy_connect_timeout 1s;\n', '')

  it('only warns of a setting that the parent of a fragment may have', () => {
    expect(summarizeProxyFindings(listProxyFindings(fragment))).toBe('connect-timeout:6')
  })

  it('follows the includes of nginx', () => {
    const parent = (setting: string) =>
      `events {}\nstream {\n  ${setting}\n  include /etc/nginx/stream.d/*.conf;\n}\n`

    const findings = (setting: string) =>
      diagnose({ 'n/nginx.conf': parent(setting), 'n/stream.d/api.conf': fragment }).findings

    expect(findings('proxy_connect_timeout 1s;')).toEqual([])
    expect(findings('')).toMatchObject([
      { severity: 'error', at: { file: 'n/stream.d/api.conf', line: 6 } },
    ])
  })

  it('gives up on a file that includes itself', () => {
    const { unexamined } = diagnose({ 'n/nginx.conf': 'events {}\ninclude nginx.conf;\n' })
    expect(unexamined).toMatchObject([{ reason: expect.stringContaining('nested') }])
  })

  it.each([
    validProxyConfigs.haproxy + 'backend b\n'.repeat(1000),
    validProxyConfigs.haproxy + '  log global\n'.repeat(1000),
    validProxyConfigs.nginx + 'env A;\n'.repeat(1000),
  ])('refuses a file with too many parts (%#)', (text) =>
    expect(diagnose({ a: text }).unexamined).toMatchObject([
      { reason: expect.stringContaining('more than 1000') },
    ]),
  )

  it('reads Lua, and a template of nginx', () => {
    const lua =
      'http { server { location / { content_by_lua_block { t = {"}"} -- it\'s }\n s = [[ } ]] } } } }\n'
    const loop = '{% for h in hosts %}\n    server {{ h }}:6443;\n{% endfor %}\n'
    const text =
      validProxyConfigs.nginx.replace(/( {4}server 192.*\n)+/, loop).replace('1h', '5s') + lua

    expect(summarizeProxyFindings(listProxyFindings(text))).toBe('idle-tiny:12!')
  })

  it('finds a configuration between the prose of a page', () =>
    expect(
      diagnose({
        'README.md': `# Setup\n\nWrite this:\n\n${validProxyConfigs.haproxy.replace('1h', '1s')}Then restart it.\n`,
      }).findings,
    ).toMatchObject([{ rule: 'haproxy/idle-tiny', at: { line: 11 } }]))
})

describe('hosts', () => {
  const listRules = (hosts: Record<string, Record<string, string>>) =>
    diagnoseDiscovery({
      hosts: Object.entries(hosts).map(([name, files]) => ({
        name,
        files: Object.entries(files).map(([path, text]) => ({ path, text })),
      })),
      unexamined: [],
    })
      .findings.filter(({ rule }) => rule.startsWith('haproxy/'))
      .map(({ rule, host }) => `${host} ${rule}`)

  it('finds the server that one balancer lacks', () => {
    const withFourthServer = validProxyConfigs.haproxy.replace(
      'listen',
      '  server d 192.0.2.4:6443 check\nlisten',
    )
    expect(
      listRules({
        a: { 'haproxy.cfg': validProxyConfigs.haproxy },
        b: { 'haproxy.cfg': withFourthServer },
      }),
    ).toEqual(['a haproxy/missing-backend'])
  })

  it('finds a port that the API server of the host has', () => {
    const pod = (flag: string) =>
      `spec:\n  containers:\n  - command:\n    - kube-apiserver\n    - ${flag}\n`

    const listRulesWithFlag = (flag: string) =>
      listRules({
        a: {
          'haproxy.cfg': validProxyConfigs.haproxy.replace('8443', '6443'),
          'kube-apiserver.yaml': pod(flag),
        },
      })

    expect(listRulesWithFlag('--secure-port=6443')).toEqual(['a haproxy/port-taken'])
    expect(listRulesWithFlag('--secure-port=6444')).toEqual([])
  })
})
