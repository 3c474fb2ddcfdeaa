import { readFileSync } from 'node:fs'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { diagnoseDiscovery } from '../../../src/doctor/diagnose.js'
import { getSeverity } from '../../../src/doctor/finding.js'
import { keepalivedAnalyzer } from '../../../src/doctor/keepalived/analyzer.js'
import { analyzeCheckScript } from '../../../src/doctor/keepalived/check-script.js'
import { readVrrpInstances } from '../../../src/doctor/keepalived/instances.js'
import { listOtherBalancerUses } from '../../../src/doctor/keepalived/other-uses.js'
import { openSite } from '../../../src/doctor/site.js'
import {
  buildConfigPair,
  cases,
  correctPair,
  diagnosePair,
  keepalivedConf,
  listKeepalivedFindings,
  requestScript,
  validKeepalivedParts,
} from './support/configs.js'

const sharedConfig = readFileSync(
  new URL('../../fixtures/doctor/keepalived/keepalived.conf', import.meta.url),
  'utf8',
)

const validConfig = keepalivedConf(validKeepalivedParts)

const summarize = (findings) =>
  findings.map(({ rule, severity }) => `${rule.replace('keepalived/', '')} ${severity}`).sort()

const summarizeConfig = (text, otherFiles = {}) =>
  summarize(listKeepalivedFindings({ '': { 'keepalived.conf': text, ...otherFiles } }))
const summarizePair = (first, second) => summarize(diagnosePair([first, second]))

const diagnoseConfig = (text) =>
  diagnoseDiscovery({
    hosts: [{ name: '', files: [{ path: 'keepalived.conf', text }] }],
    unexamined: [],
  })

const withLines = (...instance) => keepalivedConf({ ...validKeepalivedParts, instance })

const haproxy = (bind, first = '10.99.0.21') =>
  `frontend api\n  bind ${bind}\n  default_backend api\nbackend api\n  server a ${first}:6443 check\n  server b 10.99.0.22:6443 check\n`

describe('the parser of keepalived.conf', () => {
  it.each(['\n', '\r\n'])(
    'expands definitions and conditions for a host, with the line ending %j',
    (lineEnding) => {
      const files = [{ path: 'keepalived.conf', text: sharedConfig.replaceAll('\n', lineEnding) }]
      expect(readVrrpInstances(files, 'lb-2')).toEqual([
        {
          name: 'api',
          at: { file: 'keepalived.conf', line: 14 },
          addresses: ['192.0.2.10'],
          routerId: 61,
          version: 2,
          advertMs: 1000,
          priority: 100,
          preempts: true,
          interface: 'eth0',
          peers: ['192.0.2.11'],
          checks: [
            { kind: 'request', intervalMs: 2000, timeoutMs: 1000, fall: 2, rise: 1, weight: 0 },
          ],
        },
      ])
      expect(diagnoseConfig(files[0].text)).toMatchObject({
        findings: [{ rule: 'keepalived/takes-back' }],
        unexamined: [],
      })
    },
  )

  it('compares the machines that one file describes', () => {
    expect(summarizeConfig(sharedConfig.replace('@lb-2 192.0.2.11', '@lb-2 192.0.2.19'))).toEqual([
      'unicast-peers error',
    ])
  })

  it('reports a finding in the included file, and assumes nothing about one that is missing', () => {
    const main = 'include conf.d/*.conf\n'
    const findings = listKeepalivedFindings({
      '': { 'keepalived.conf': main, 'conf.d/api.conf': keepalivedConf({}) },
    })

    expect(findings).toMatchObject([
      { rule: 'keepalived/no-tracking', at: { file: 'conf.d/api.conf', line: 5 } },
    ])
    expect(summarizeConfig(keepalivedConf({ instance: ['include tracks.conf'] }))).toEqual([])
  })

  it.each([
    ['a definition that contains itself', '$A=$A x\nvrrp_instance $A {\n}'],
    [
      'definitions that double',
      `$A0=x\n${Array.from({ length: 30 }, (_, i) => `$A${i + 1}=\${A${i}} \\\n \${A${i}}\n`).join('')}$A30\n`,
    ],
    ['deep blocks', `virtual_server a {\n${'b {\n'.repeat(100)}`],
  ])('refuses %s', (_, text) => {
    expect(diagnoseConfig(text).unexamined.map(({ reason }) => reason)).toEqual([
      expect.stringMatching(/nested|too many/),
    ])
  })

  it('never fails on a mixture of its keywords', () => {
    const pieces = [
      ...new Set(`${sharedConfig}\n${validConfig}`.split('\n')),
      ...'{ } " \\ $ @ ~SEQ( {{ }} {% include weight vrrp_strict nopreempt'.split(' '),
    ]

    const extraPieces = [
      'virtual_server 10.0.0.1 6443 {',
      'real_server 10.0.0.2 6443 {',
      'TCP_CHECK {',
      'vrrp_sync_group g {',
      'interval -1',
      'fall 1e999',
      'constructor',
    ]

    const text = fc.array(
      fc.tuple(
        fc.oneof({ weight: 9, arbitrary: fc.constantFrom(...pieces, ...extraPieces) }, fc.string()),
        fc.constantFrom('\n', '\n', ' '),
      ),
      { maxLength: 60, size: 'max' },
    )

    fc.assert(
      fc.property(text, fc.nat(validConfig.length), (parts, offset) => {
        const { findings, unexamined } = diagnoseConfig(
          validConfig.slice(0, offset) + parts.flat().join('') + validConfig.slice(offset),
        )
        expect(unexamined.filter(({ reason }) => reason.includes('quorate failed'))).toEqual([])
        for (const { consequence } of findings) {
          expect(consequence).not.toMatch(/NaN|undefined|Infinity/)
        }
      }),
      { seed: 7, numRuns: 500 },
    )
  })
})

describe('the rules for keepalived', () => {
  it.each(cases)('finds $rule, and nothing after its correction', ({ rule, parts, holder }) => {
    const findings = diagnosePair(buildConfigPair(parts, holder))
    expect(new Set(summarize(findings))).toEqual(new Set([`${rule} error`]))
    expect(diagnosePair(correctPair(buildConfigPair(parts, holder)))).toEqual([])
  })

  it('warns of a holder that is cut off, if the check queries only the proxy itself', () => {
    const diagnoseWithCheckUrl = (url) =>
      diagnosePair(
        buildConfigPair({
          script: [`script "/usr/bin/curl -fsk --max-time 1 ${url}"`, 'interval 2'],
        }),
      )

    const [finding] = diagnoseWithCheckUrl('http://127.0.0.1:8404/ready')
    expect(finding).toMatchObject({ rule: 'keepalived/deaf-holder', severity: 'warning' })
    expect(finding.outages).toContainEqual({ fault: 'holder-deaf', span: 'until repaired' })
    expect(summarize(diagnoseWithCheckUrl('https://localhost:6443/healthz'))).not.toContain(
      'deaf-holder warning',
    )
  })

  it('only warns of a process check if nothing shows that the address is that of the API', () => {
    const text = keepalivedConf({ script: ['script "killall -0 haproxy"'] }).replace(
      ' kube',
      ' VI_1',
    )

    expect(summarizeConfig(text)).toEqual(['process-check warning'])
    expect(summarizeConfig(text, { 'haproxy.cfg': haproxy('*:6443') })).toEqual([
      'process-check error',
    ])
  })

  it('does not mistake an address without any check for that of the API', () => {
    const text = keepalivedConf({}).replace(' kube', ' VI_1')
    expect(summarizeConfig(text)).toEqual(['no-tracking warning'])
    expect(diagnoseConfig(text).findings[0].consequence).not.toContain('API')
    expect(summarizeConfig(text, { 'haproxy.cfg': haproxy('*:6443') })).toEqual([
      'no-tracking error',
    ])
    expect(listKeepalivedFindings({ '': { 'k8s/keepalived.conf': text } })).toMatchObject([
      { severity: 'error' },
    ])
  })

  it('ignores the example and the copies beside keepalived.conf', () => {
    expect(
      summarizeConfig(validConfig, {
        'keepalived.conf.sample': keepalivedConf({}),
        'keepalived.conf.bak': validConfig.replace('id 51', 'id 5'),
      }),
    ).toEqual([])
  })

  it.each([
    [{}, []],
    [{ scripts: { '/usr/bin/curl': null } }, ['ignored-check error']],
    [{ scripts: { '/usr/bin/curl': { mode: 0o644, owner: 'root' } } }, ['ignored-check error']],
    [
      { addresses: { host0: ['10.0.2.15/24', '10.99.0.10/24'], eth1: ['10.99.0.11/24'] } },
      ['wrong-interface error'],
    ],
    [{ nonlocalBind: false }, ['nonlocal-bind error']],
  ])('evaluates a live host with %j', (facts, expected) => {
    const defaultFacts = {
      address: '10.99.0.11',
      addresses: { host0: ['10.99.0.11/24'] },
      scripts: {},
      nonlocalBind: true,
    }

    const files = [
      { path: '/etc/keepalived/keepalived.conf', text: validConfig },
      { path: '/etc/haproxy/haproxy.cfg', text: haproxy('10.99.0.10:6443') },
    ]
    const site = openSite({
      hosts: [{ name: 'lb-1', files, live: { ...defaultFacts, ...facts } }],
      unexamined: [],
    })
    const findings = keepalivedAnalyzer.rules.flatMap(({ id, check }) =>
      [...check(site)].map((finding) => ({ rule: id, severity: getSeverity(finding) })),
    )

    expect(summarize(findings)).toEqual(expected)
  })

  it('predicts detection and takeover', () => {
    const [{ outages }] = diagnosePair(buildConfigPair(cases[0].parts))
    expect(outages[0]).toMatchObject({
      fault: 'proxy-stop',
      span: { lowMs: 29_609, highMs: 33_759 },
    })
  })

  it.each([
    [
      'a misspelt name',
      validConfig.replace('vrrp_script proxy', 'vrrp_script other'),
      'ignored-check error',
    ],
    [
      'a script after the instance',
      `${keepalivedConf({ tracks: true })}vrrp_script proxy {\n${requestScript}\n}`,
      'ignored-check error',
    ],
    [
      'a weight in a sync group',
      `vrrp_sync_group g {\ngroup {\nkube\nb\n}\n}\n${validConfig.replace('fall 2', 'weight -9')}`,
      'ignored-check error',
    ],
    [
      'a script that nobody tracks',
      keepalivedConf({ ...validKeepalivedParts, tracks: false }),
      'no-tracking error',
    ],
    ['a semicolon after the router ID', validConfig.replace('id 51', 'id 51;'), 'broken error'],
    ['a router ID above 255', validConfig.replace('id 51', 'id 300'), 'broken error'],
    ['no interface', validConfig.replace('interface host0', ''), 'broken error'],
    ['an invalid address', validConfig.replace('10.99.0.10', '10.99.0.310'), 'broken error'],
    ['a block that is not closed', validConfig.replace('fall 2\n}', ''), 'broken error'],
    [
      'unicast in strict mode',
      withLines('strict_mode on', 'unicast_peer { 10.99.0.12 }'),
      'broken error',
    ],
    [
      'itself as the only peer',
      withLines('unicast_src_ip 10.99.0.11', 'unicast_peer { 10.99.0.11 }'),
      'unicast-peers error',
    ],
    [
      'an address outside the subnet',
      withLines('unicast_src_ip 10.0.2.15'),
      'wrong-interface warning',
    ],
    ['adverts every 2 s', withLines('advert_int 2'), 'slow-advert warning'],
  ])('finds %s', (_, text, expected) => expect(summarizeConfig(text)).toEqual([expected]))

  it.each([
    ['a router', keepalivedConf({}).replace('10.99.0.10', '10.99.0.1').replace(' kube', ' office')],
    [
      'a database',
      keepalivedConf({ script: ['script "/usr/bin/pgrep mysqld"', 'interval 30'] }).replace(
        ' kube',
        ' db',
      ),
    ],
    [
      'a template',
      validConfig
        .replace('51', '{{ id }}')
        .replace('10.99.0.10', '{{ address }}')
        .replace('priority 101', '{% if a %}\npriority 255\n{% else %}\npriority <N>\n{% endif %}'),
    ],
    [
      'variables',
      validConfig
        .replace('51', '$' + '{ID}')
        .replace('10.99.0.10', 'VIRTUAL_IP')
        .replace('interval 2', 'interval $SECONDS'),
    ],
    ['a tracked file', keepalivedConf({ instance: ['track_file { ready }'] })],
    ['priority 255 without a weight', withLines('priority 255')],
  ])('finds nothing in %s', (_, text) => expect(summarizeConfig(text)).toEqual([]))

  it('finds nothing in a fragment whose script is elsewhere', () => {
    const text = keepalivedConf({ tracks: true }).replace(/^global_defs[^}]*\}/, '')
    expect(listKeepalivedFindings({ '': { 'api.conf': text } })).toEqual([])
  })

  it('reads the script if it is given', () => {
    const text = keepalivedConf({
      script: ['script /etc/keepalived/check.sh', 'weight -5'],
      instance: ['nopreempt'],
    })
    const stoppingScript = '#!/bin/sh\npidof haproxy || systemctl stop keepalived\n'

    expect(summarizeConfig(text, { 'check.sh': stoppingScript })).toEqual(['process-check error'])
    expect(
      summarizeConfig(text, { 'check.sh': '#!/bin/sh\n# not pidof \ncurl -m 1 localhost:8404' }),
    ).toEqual(['nopreempt-weight error'])
    expect(diagnoseConfig(text).unexamined).toEqual([
      { what: 'keepalived.conf:6', reason: 'the check script is not among the given files' },
    ])
  })

  it.each([
    ['killall -0 haproxy', 'process'],
    ['systemctl is-active --quiet nginx', 'process'],
    ['</dev/tcp/127.0.0.1/6443', 'process'],
    ['/bin/nc -z localhost 6443', 'process'],
    ['pidof haproxy && /opt/ask.py', 'unknown'],
    ['ip a | grep -q x && curl -k https://localhost:6443', 'request'],
  ])('classifies %s', (text, kind) => expect(analyzeCheckScript(text).kind).toBe(kind))

  it.each([
    ['router ID', validConfig, validConfig.replace('id 51', 'id 52')],
    ['version', validConfig, withLines('version 3')],
    [
      'password',
      ...['first', 'second'].map((password) =>
        withLines(`authentication { auth_type PASS\nauth_pass ${password} }`),
      ),
    ],
    ['addresses', validConfig, validConfig.replace('10.99.0.10', '10.99.0.100')],
    ['interval', withLines('advert_int 2'), validConfig],
  ])('finds peers with another %s', (_, first, second) => {
    const findings = diagnosePair([first, second]).filter(({ severity }) => severity === 'error')
    expect(summarize(findings)).toEqual(['peer-mismatch error'])
    expect(JSON.stringify(findings)).not.toMatch(/first|second/)
  })

  it('accepts peers whose passwords differ after 8 characters, and intervals that differ in version 3', () => {
    expect(
      summarizePair(
        ...['1', '2'].map((suffix) =>
          withLines(`authentication { auth_type PASS\nauth_pass 12345678${suffix} }`),
        ),
      ),
    ).toEqual([])
    expect(summarizePair(withLines('version 3', 'advert_int 0.5'), withLines('version 3'))).toEqual(
      [],
    )
  })

  it('finds a file with unicast that was copied, and a peer with multicast', () => {
    const unicast = withLines('unicast_src_ip 10.99.0.11', 'unicast_peer { 10.99.0.12 }')
    expect(summarizePair(unicast, unicast)).toEqual(['unicast-peers error', 'unicast-peers error'])
    expect(summarizePair(unicast, validConfig)).toEqual(['unicast-peers error'])
  })

  it.each([
    ['*:6443', {}, []],
    ['10.99.0.11:6443', {}, ['proxy-not-listening error']],
    ['10.99.0.10:6443 transparent', {}, []],
    ['10.99.0.10:6443', {}, ['nonlocal-bind warning']],
    [
      '10.99.0.10:6443',
      { 'sysctl.conf': 'net.ipv4.ip_nonlocal_bind = 0' },
      ['nonlocal-bind error'],
    ],
    ['10.99.0.10:6443', { 'sysctl.conf': 'net.ipv4.ip_nonlocal_bind=1' }, []],
  ])('evaluates a proxy that binds %s with %j', (bind, otherFiles, expected) => {
    expect(summarizeConfig(validConfig, { 'haproxy.cfg': haproxy(bind), ...otherFiles })).toEqual(
      expected,
    )
  })

  it('finds the virtual IP among the servers of the proxy', () => {
    expect(
      summarizeConfig(validConfig, { 'haproxy.cfg': haproxy('*:6443', '10.99.0.10') }),
    ).toEqual(['proxy-loop error'])
  })

  it('finds a single balancer only among several hosts', () => {
    const balancer = { 'haproxy.cfg': haproxy('*:6443') }
    expect(summarize(listKeepalivedFindings({ 'lb-1': balancer }))).toEqual([])
    expect(summarize(listKeepalivedFindings({ 'lb-1': balancer, 'cp-1': {} }))).toEqual([
      'one-balancer error',
    ])
    expect(summarize(listKeepalivedFindings({ 'lb-1': balancer, 'lb-2': balancer }))).toEqual([])
    expect(
      summarize(
        listKeepalivedFindings({
          'lb-1': { ...balancer, 'keepalived.conf': validConfig },
          'cp-1': {},
        }),
      ),
    ).toEqual(['one-balancer warning'])
  })

  it('evaluates a virtual server for the API', () => {
    const service = (check, count, port = 6443) =>
      `virtual_server 10.99.0.10 ${port} {\ndelay_loop 6\n${[21, 22]
        .slice(0, count)
        .map((n) => `real_server 10.99.0.${n} ${port} {\n${check}\n}\n`)
        .join('')}}\n`

    const ready = 'SSL_GET {\nurl {\npath /readyz\n}\nconnect_timeout 2\n}'
    expect(summarizeConfig(service(ready, 2))).toEqual([])
    expect(summarizeConfig(service(ready, 1))).toEqual(['one-real-server error'])
    expect(summarizeConfig(service('TCP_CHECK {\nconnect_timeout 8\n}', 2))).toEqual([
      'no-readiness error',
      'slow-server-check error',
    ])
    expect(summarizeConfig(service('', 1, 80))).toEqual([])
  })
})

describe('what a load balancer does besides the API', () => {
  const api = haproxy('*:6443')
  const stream =
    'stream {\nupstream api {\nserver 10.99.0.21:6443;\n}\nserver {\nlisten 6443;\nproxy_pass api;\n}\n}\n'
  const web = (line) => `${stream}http {\nserver {\nlisten 80;\n${line}\n}\n}\n`

  const listOtherUses = (files) =>
    listOtherBalancerUses(
      {
        name: 'lb-1',
        files: Object.entries({ 'keepalived.conf': validConfig, ...files }).map(([path, text]) => ({
          path,
          text,
        })),
      },
      { address: '10.99.0.10', port: 6443 },
    )

  it.each([
    { 'haproxy.cfg': `${api}listen stats\n  bind :9000\n  stats enable\n` },
    { 'nginx.conf': web('root /var/www/html;') },
  ])('is nothing with a status or welcome page', (files) =>
    expect(listOtherUses(files)).toEqual([]),
  )

  it.each([
    [
      { 'haproxy.cfg': `${api}listen ingress\n  bind :443\n  server w 10.99.0.31:30443\n` },
      'haproxy also serves something else (haproxy.cfg:9)',
    ],
    [
      { 'nginx.conf': web('location / { proxy_pass http://shop; }') },
      'nginx also serves something else (nginx.conf:13)',
    ],
    [{ 'nginx.conf': web('root /srv/shop;') }, 'nginx also serves something else (nginx.conf:13)'],
    [{ 'haproxy.cfg': haproxy('*:6443,*:443') }, 'haproxy also offers the API at *:443'],
    [
      { 'haproxy.cfg': api, 'keepalived.conf': withLines('virtual_ipaddress { 10.99.0.80 }') },
      'keepalived also holds 10.99.0.80',
    ],
    [
      { 'haproxy.cfg': api, 'keepalived.conf': withLines('notify_master /opt/move-address') },
      'keepalived uses notify_master',
    ],
    [
      { 'haproxy.cfg': api, 'kubelet.conf': '    server: https://127.0.0.1:6443' },
      'kubelet.conf uses haproxy at another address than the virtual IP',
    ],
    [{}, 'no haproxy or nginx forwards port 6443 to the API servers'],
  ])('is named: %#', (files, expected) => expect(listOtherUses(files)).toEqual([expected]))
})
