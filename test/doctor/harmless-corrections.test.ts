import { describe, expect, it } from 'vitest'
import { withCorrections } from '../../bench/consequences/corrected.js'
import {
  keepalivedConf,
  requestScript,
  validKeepalivedParts,
} from './keepalived/support/configs.js'
import { diagnose } from './support/samples.js'

type File = { path: string; text: string }

const findCorrection = (rule: string, files: Parameters<typeof diagnose>[0]): string => {
  const finding = diagnose(files).findings.find((candidate) => candidate.rule === rule)
  if (!finding) throw new Error(`no finding of ${rule}`)
  return finding.correction.join('\n')
}

const correct = (rule: string, file: File): string => {
  const text = withCorrections(file.text, findCorrection(rule, [file]).split('\n'))
  expect(diagnose([{ ...file, text }]).findings.map((finding) => finding.rule)).not.toContain(rule)
  return text
}

const haproxy = ({
  defaults = '',
  backend = '',
  first = 'check',
  second = 'check',
  bind = ':9443',
}): File => ({
  path: 'haproxy.cfg',
  text: `defaults
  ${defaults}
frontend kube
  bind ${bind}
  default_backend kube
backend kube
  ${backend}
  server a 192.0.2.1:6443 ${first}
  server b 192.0.2.2:6443 ${second}
`,
})

const nginx = (listen: string): File => ({
  path: `${listen}/nginx.conf`,
  text: `events {}\nstream {\nupstream kube {\nserver 192.0.2.1:6443;\n}\nserver {\nlisten ${listen};\nproxy_pass kube;\n}\n}\n`,
})

const keepalived = (...script: string[]): File => ({
  path: 'keepalived.conf',
  text: keepalivedConf({ script }),
})

const unit = (lines: string): File => ({
  path: 'a.service',
  text: `[Unit]\n[Service]\nExecStart=/usr/bin/${lines}\n`,
})

const ipvs = (delay: number, check: string): File => {
  const servers = [1, 2].map(
    (host) => `real_server 192.0.2.${host} 6443 {\nTCP_CHECK {\n${check}\n}\n}\n`,
  )
  return {
    path: 'keepalived.conf',
    text: `virtual_server 192.0.2.9 6443 {\ndelay_loop ${delay}\n${servers.join('')}}\n`,
  }
}

describe('a correction keeps', () => {
  it.each([
    ['client', { backend: 'timeout server 8h' }],
    ['client', { backend: 'timeout server 0' }],
    ['client', {}],
    ['server', { defaults: 'timeout client 1d' }],
  ])(
    'the other idle timeout if that of the %s is short: %j',
    (side, other: { defaults?: string; backend?: string }) => {
      const file = haproxy({ ...other, defaults: `${other.defaults ?? ''}\n  timeout ${side} 90s` })
      expect(correct('haproxy/idle-short', file).replace(`  timeout ${side} 1h\n`, '')).toBe(
        file.text,
      )
    },
  )

  it('the fast checks of one server, and rise', () => {
    const text = correct(
      'haproxy/slow-detection',
      haproxy({ first: 'check inter 30s fall 1 rise 5', second: 'check inter 300ms' }),
    )

    expect(text).toContain('default-server inter 2s fastinter 300ms downinter 300ms fall 2\n')
    expect(text).toContain('check fall 1 rise 5\n')
    expect(text).toContain('check inter 300ms\n')
  })

  it('an inherited interval', () => {
    const file = haproxy({ defaults: 'default-server inter 400ms fall 50' })
    expect(correct('haproxy/slow-detection', file)).toContain('default-server fall 2\n')
  })

  it('a timeout that another file may set', () => {
    const fragment = { path: 'haproxy.cfg', text: haproxy({}).text.replace('defaults', '') }
    expect(findCorrection('haproxy/connect-timeout', [fragment])).toMatch(/^# First confirm/)
  })

  it('the verification of a server', () => {
    expect(
      findCorrection('haproxy/no-readiness', [
        haproxy({ first: 'check check-ssl ca-file /ca.crt' }),
      ]),
    ).not.toContain('verify none')
  })

  it('the port at which a server is checked', () => {
    expect(
      findCorrection('haproxy/no-readiness', [haproxy({ first: 'check port 9200' })]),
    ).not.toContain('Remove')
    expect(findCorrection('keepalived/no-readiness', [ipvs(1, 'connect_port 9200')])).not.toContain(
      'instead of',
    )
  })

  it.each([
    ['slow-detection', requestScript, 'fall 30', 'interval 1'],
    ['slow-detection', requestScript, 'interval 30', 'fall 1'],
    ['process-check', 'script "pidof haproxy"', 'fall 2', 'interval 1'],
  ])('the good timing of a script: %s, %s, %s, %s', (rule, script, other, goodSetting) => {
    expect(correct(`keepalived/${rule}`, keepalived(script, other, goodSetting))).toContain(
      `${goodSetting}\n`,
    )
  })

  it.each(['owner-priority', 'takes-back'])(
    'the virtual IP reachable when %s lowers priority 255',
    (rule) => {
      const parts = {
        globals: ['vrrp_strict'],
        script: [requestScript, 'weight -2'],
        instance: ['state MASTER', 'no_accept'],
      }

      const text = correct(`keepalived/${rule}`, {
        path: 'keepalived.conf',
        text: keepalivedConf(parts, 255),
      })

      expect(text).not.toMatch(/vrrp_strict|no_accept/)
    },
  )

  it('the good timing of a virtual server', () => {
    const fastCheck = 'connect_timeout 1\nretry 0'
    expect(correct('keepalived/slow-server-check', ipvs(40, fastCheck))).toBe(
      ipvs(2, fastCheck).text,
    )
    expect(correct('keepalived/slow-server-check', ipvs(1, 'connect_timeout 20'))).toBe(
      ipvs(1, 'connect_timeout 2').text,
    )
    expect(findCorrection('keepalived/no-readiness', [ipvs(1, fastCheck)])).toContain(
      'connect_timeout 1\n  retry 0',
    )
  })

  it('the faster adverts of two balancers', () => {
    const files = (seconds: number): File[] => [
      {
        path: 'keepalived.conf',
        text: keepalivedConf({ ...validKeepalivedParts, instance: [`advert_int ${seconds}`] }),
      },
    ]

    expect(findCorrection('keepalived/peer-mismatch', { a: files(4), b: files(1) })).toContain(
      '# On a, set:\nadvert_int 1',
    )
  })

  it.each([
    [
      'etcd/slow-election',
      'etcd --name a --heartbeat-interval=50 --election-timeout=9000',
      'heartbeat-interval=100',
    ],
    [
      'etcd/broken',
      'etcd --name a --heartbeat-interval=400 --election-timeout=600',
      'election-timeout=1000',
    ],
    ['kubernetes/leader-election', 'kube-scheduler --leader-elect-lease-duration=6s', '15s'],
    ['systemd/no-restart', 'kube-scheduler\nRestart=on-success', 'on-failure'],
  ])('the correct settings next to the mistake of %s', (rule, lines, worseSetting) => {
    expect(findCorrection(rule, [unit(lines)])).not.toContain(worseSetting)
  })
})

describe('a request in place of a process check', () => {
  it.each<[string, string, File[], File[], string]>([
    ['a proxy in another role', 'pidof nginx', [], [nginx('8444')], '127.0.0.1:8444'],
    [
      'the watched one of two proxies',
      'pidof nginx',
      [haproxy({}), nginx('8444')],
      [],
      '127.0.0.1:8444',
    ],
    ['the watched port', 'nc -z 127.0.0.1 8445', [haproxy({})], [], '127.0.0.1:8445'],
    ['a listener on IPv6', 'pidof nginx', [nginx('[::1]:8444')], [], '[::1]:8444'],
    ['no proxy', 'pidof nginx', [], [], '127.0.0.1:PORT'],
    ['another process', 'pidof envoy', [haproxy({})], [], '127.0.0.1:PORT'],
    ['roles that disagree', 'pidof nginx', [], [nginx('8444'), nginx('8445')], '127.0.0.1:PORT'],
    ['the local proxy of a worker', 'pidof nginx', [], [nginx('127.0.0.1:6443')], '127.0.0.1:PORT'],
    [
      'a port in a variable',
      'pidof haproxy',
      [haproxy({ bind: ':{{ port }}' })],
      [],
      '127.0.0.1:PORT',
    ],
    [
      'a listener only on the virtual IP',
      'pidof haproxy',
      [haproxy({ bind: '10.99.0.10:6443' })],
      [],
      '127.0.0.1:PORT',
    ],
  ])('guesses no port: %s', (_name, command, localFiles, elsewhere, endpoint) => {
    const files = { vip: [keepalived(`script "${command}"`), ...localFiles], elsewhere }
    expect(findCorrection('keepalived/process-check', files)).toContain(
      `https://${endpoint}/livez"`,
    )
  })
})
