import { readFileSync } from 'node:fs'
import { diagnoseDiscovery } from '../../../../src/doctor/diagnose.js'

const fixture = (path: string) =>
  readFileSync(new URL(`../../../fixtures/doctor/${path}`, import.meta.url), 'utf8')

export const validProxyConfigs = {
  haproxy: fixture('haproxy/haproxy.cfg'),
  nginx: fixture('nginx/nginx.conf'),
}

export const diagnose = (files: Record<string, string>) =>
  diagnoseDiscovery({
    hosts: [{ name: '', files: Object.entries(files).map(([path, text]) => ({ path, text })) }],
    unexamined: [],
  })

export const listProxyFindings = (text: string) => diagnose({ 'lb.conf': text }).findings

/** `rule:line`, with `!` for an error. */
export const summarizeProxyFindings = (findings: ReturnType<typeof listProxyFindings>) =>
  findings
    .map(
      ({ rule, at, severity }) =>
        `${rule.split('/')[1]}:${at?.line}${severity === 'error' ? '!' : ''}`,
    )
    .join(' ')

type Edit = [string | RegExp, string]

const buildCase =
  (program: keyof typeof validProxyConfigs) =>
  ([name, expected, ...edits]: [string, string, ...Edit[]]) => {
    let text = validProxyConfigs[program]
    for (const [from, to] of edits) {
      if (text.replace(from, () => '\0') === text) {
        throw new Error(`${name}: the file has no ${from}`)
      }
      text = text.replace(from, () => to)
    }

    return { program, name, expected, text }
  }

const check = '  option httpchk GET /readyz\n'
const noTls: Edit = ['check-ssl verify none ', '']
const append = (line: string): Edit => [/$/, `${line}\n`]

const serverLines = (port: number, suffix: string) =>
  [1, 2, 3].map((n) => `  server s${n} 192.0.2.${n}:${port}${suffix}`).join('\n')

const haproxyCases: [string, string, ...Edit[]][] = [
  ['a valid file', ''],
  ['CRLF', '', [/\n/g, '\r\n']],
  [
    'quotes, escapes and comments',
    '',
    ['GET /readyz', `'GET' "/ready"\\x7a # it's "open`],
    append('  description a\\ b\\#c "#d"'),
  ],
  [
    'variables of the file',
    '',
    ['maxconn 2000', 'setenv IDLE 2h'],
    ['client 1h', 'client "$IDLE"'],
    ['server 1h', `server "\${OTHER-1d}"`],
  ],
  ['text after a unit', '', ['client 1h', 'client 1hour']],
  ['no idle timeout', '', ['client 1h', 'client 0'], ['  timeout server 1h\n', '']],
  ['timeout tunnel', '', [/1h/g, '10s'], ['  mode tcp', '  timeout tunnel 2h']],
  [
    'a decided condition',
    '',
    [check, `.if 0\n  option tcp-check\n.elif 1\n${check}.else\n  nonsense\n.endif\n`],
  ],
  [
    'named defaults',
    '',
    ['defaults', 'defaults long'],
    ['frontend api', 'defaults short\n  timeout client 1s\nfrontend api from long'],
    ['backend apiservers\n  o', 'backend apiservers from long\n  o'],
  ],
  [
    'rules of http-check',
    '',
    [check, '  option httpchk\n  http-check connect ssl\n  http-check send meth GET uri /readyz\n'],
    ['check-ssl ', ''],
  ],
  ['a check on another port', '', ['check-ssl verify none', 'port 6080']],
  [
    'a disabled server and a backup without check',
    '',
    ['listen', '  server d 192.0.2.4:6443 disabled\n  server e 192.0.2.1:6443 backup\nlisten'],
  ],
  ['httpchk after ssl-hello-chk', '', [check, `  option ssl-hello-chk\n${check}`]],
  ['default intervals with a long timeout check', '', ['  mode tcp', '  timeout check 10s']],
  ['a connect check', 'no-readiness:14!', ['httpchk GET /readyz', 'tcp-check'], noTls],
  ['a handshake check', 'no-readiness:15!', [check, '']],
  ['a server without check', 'no-readiness:17!', ['.2:6443 check', '.2:6443']],
  ['no-check', 'no-readiness:17!', ['.2:6443 check', '.2:6443 check no-check']],
  [
    'a check that expects a refusal',
    'no-readiness:15!',
    [check, `${check}  http-check expect status 403\n`],
  ],
  [
    'a check that expects 401',
    'no-readiness:15',
    [check, `${check}  http-check expect status 401\n`],
  ],
  [
    'an overridden check',
    'check-overridden:15!',
    [check, `${check}  option ssl-hello-chk\n`],
    noTls,
  ],
  ['HTTP to the TLS port', 'check-fails:16!', noTls],
  ['OPTIONS', 'check-fails:14!', ['GET /readyz', '/readyz']],
  ['/healthz', 'healthz:14', ['/readyz', '/healthz']],
  ['/version', 'healthz:14!', ['/readyz', '/version']],
  ['10 s times 2', 'slow-detection:15!', ['verify none', 'verify none inter 10s fall 2']],
  ['5000 times 3 on a server', 'slow-detection:18!', ['.3:6443 check', '.3:6443 check inter 5000']],
  ['3 s times 3', 'slow-detection:15', ['verify none', 'verify none inter 3s']],
  [
    'no connect timeout',
    'connect-timeout:12! sessions-kept:15',
    ['  timeout connect 1s\n', ''],
    [' on-marked-down shutdown-sessions', ''],
  ],
  [
    'a long connect timeout that closed sessions limit',
    'connect-timeout:6',
    ['connect 1s', 'connect 40s'],
  ],
  ['no option redispatch', 'no-redispatch:13', [check, `${check}  no option redispatch\n`]],
  ['no retries', 'no-redispatch:13', ['  mode tcp', '  retries 0']],
  ['20 s', 'idle-tiny:7!', ['client 1h', 'client 20s']],
  ['milliseconds taken for seconds', 'idle-tiny:8!', ['server 1h', 'server 3600']],
  ['30 s', 'idle-short:7', ['client 1h', 'client 30s']],
  [
    'a second section defaults',
    'no-redispatch:17',
    [
      'frontend api',
      'defaults\n  timeout connect 1s\n  timeout client 1d\n  timeout server 1d\nfrontend api',
    ],
  ],
  ['few connections', 'throttled:15', ['verify none', 'verify none maxconn 250 slowstart 60s']],
  ['one server', 'one-backend:16!', [/ {2}server [bc].*\n/g, '']],
  ['two servers', 'two-backends:17', [/ {2}server c.*\n/g, '']],
  ['a server twice', 'two-backends:18 duplicate-backend:18', ['2.3:', '2.2:']],
  ['the virtual IP as a server', 'loop:18!', ['bind :8443', 'bind 192.0.2.3:6443']],
  ['mode http', 'http-mode:5!', ['mode tcp', 'mode http']],
  ['the PROXY protocol', 'proxy-protocol:16', ['.1:6443 check', '.1:6443 check send-proxy']],
  [
    'the insecure port',
    'insecure-port:23!',
    append('listen k8s-http-api\n  bind :80\n  server a 192.0.2.1:8080'),
  ],
  [
    'port 8080 of the API servers',
    'insecure-port:23!',
    append(`listen masters\n  bind :9080\n${serverLines(8080, '')}`),
  ],
  [
    'an application on the control planes',
    '',
    append(`listen k8s-web\n  bind :80\n${serverLines(8080, '')}`),
  ],
  [
    'port 8080 of other machines',
    '',
    append('listen masters\n  bind :9080\n  server a 192.0.2.7:8080'),
  ],
  [
    'several mistakes in one line',
    'idle-tiny:7! no-readiness:14! slow-detection:15! no-redispatch:13 throttled:15 proxy-protocol:15 sessions-kept:16',
    ['httpchk GET /readyz', 'tcp-check'],
    [
      'check-ssl verify none on-marked-down shutdown-sessions',
      'inter 10s  fall 2 maxconn 250 slowstart 60s send-proxy',
    ],
    ['option redispatch', 'retries 0'],
    [/1h/g, '9s'],
  ],
  [
    'short timeouts for one section',
    'idle-tiny:7!',
    [/frontend api.*?\nbackend apiservers/s, 'listen apiservers\n  bind :8443'],
    [/1h/g, '9s'],
  ],
  [
    'open statistics',
    'open-admin:27',
    append('listen stats\n  bind :9000\n  mode http\n  stats uri /\n  stats admin if TRUE'),
  ],
  ['an obsolete keyword', 'outdated:7', ['timeout client', 'clitimeout']],
  ['no last line break', 'outdated:22', [/\n$/, '']],
  ['a fraction', 'broken:7!', ['client 1h', 'client .5h']],
  ['25 days', 'broken:7!', ['client 1h', 'client 25d']],
  ['a misspelt keyword', 'broken:23!', append('  balanse roundrobin')],
  ['a misspelt option of a server', 'broken:23!', append('  server x 192.0.2.9:1 chek')],
  ['a misspelt algorithm', 'broken:23!', append('  balance round-robin')],
  ['an open quote', 'broken:23!', append('  description "a')],
  ['a server without a name', 'broken:23!', append('  server 192.0.2.9:1')],
  ['a server name twice', 'broken:18!', ['  server c', '  server b']],
  ['a port that is too large', 'broken:23!', append('  server x 192.0.2.9:70000')],
  ['bind without a colon', 'broken:11!', ['bind :8443', 'bind 8443']],
  ['a missing backend', 'broken:12!', ['default_backend apiservers', 'default_backend apiserver']],
  ['two modes', 'broken:13!', ['  bind :8443', '  bind :8443\n  mode http']],
  ['TLS without a CA', 'broken:16! broken:17! broken:18!', [' verify none', '']],
  ['a proxy setting in global', 'broken:2!', ['maxconn 2000', 'mode tcp']],
  ['a byte order mark', 'broken:1!', [/^/, '\uFEFF']],
  ['an open condition', 'broken:23!', append('.if 1')],
]

const nginxCases: [string, string, ...Edit[]][] = [
  ['a valid file', ''],
  ['CRLF', '', [/\n/g, '\r\n']],
  ['one line', '', [/\n */g, ' ']],
  [
    'quotes and comments',
    '',
    ['1h;', `"1h 30m"; # it's {`],
    ['stream {', `stream {\n  log_format a '$remote_addr; "}"\n #' '$\{status}';`],
  ],
  [
    'settings of the stream',
    '',
    ['    proxy_timeout 1h;\n', ''],
    ['stream {', 'stream {\n  proxy_timeout 1d;'],
  ],
  ['3 s', 'idle-tiny:12!', ['1h', '3']],
  ['the default idle timeout', 'idle-short:8', ['    proxy_timeout 1h;\n', '']],
  ['the default connect timeout', 'connect-timeout:8!', ['    proxy_connect_timeout 1s;\n', '']],
  [
    'both default timeouts',
    'connect-timeout:8! idle-short:8',
    [/ {4}proxy_(connect_)?timeout 1[sh];\n/g, ''],
  ],
  [
    'port 8080 of the API servers',
    'insecure-port:3!',
    [
      'stream {',
      `stream {\n  upstream masters {\n${serverLines(8080, ';').replaceAll(/ s\d/g, '')}\n  }\n  server { listen 9080; proxy_pass masters; }`,
    ],
  ],
  [
    'one server and the default connect timeout',
    'one-backend:4! connect-timeout:6',
    [/ {4}(server 192.0.2.[23]:6443|proxy_connect_timeout 1s);\n/g, ''],
  ],
  ['no next upstream', 'no-redispatch:13', ['1h;', '1h;\n    proxy_next_upstream off;']],
  ['servers that are down', 'one-backend:4!', ['2:6443', '2:6443 down'], ['3:6443', '3:6443 down']],
  ['an address in proxy_pass', 'one-backend:10!', ['pass apiservers', 'pass 192.0.2.1:6443']],
  [
    'a map',
    'idle-tiny:13!',
    ['pass apiservers', 'pass $to'],
    ['stream {', 'stream {\n  map $remote_addr $to { default apiservers; }'],
    ['1h', '9s'],
  ],
  ['a missing semicolon', 'broken:11! idle-short:8', ['timeout 1s;', 'timeout 1s']],
  ['a missing semicolon before a brace', 'broken:6!', ['3:6443;', '3:6443']],
  ['a missing brace', 'broken:2!', [/\}\n$/, '']],
  ['an extra brace', 'broken:20!', append('}')],
  ['a fraction', 'broken:12!', ['1h', '1.5h']],
  ['a parameter of haproxy', 'broken:4!', ['1:6443', '1:6443 check']],
  ['a server without a port', 'broken:4!', ['1:6443', '1']],
  ['a missing upstream', 'broken:10!', ['pass apiservers', 'pass apiserver']],
  ['a URL', 'broken:16!', ['pass 192.0.2.9', 'pass https://192.0.2.9']],
  ['a directive of http', 'broken:17!', ['proxy_timeout 5s', 'proxy_read_timeout 5s']],
  ['a misspelt directive', 'broken:17!', ['proxy_timeout 5s', 'proxy_timout 5s']],
  ['stream in http', 'broken:2!', ['stream {', 'http { stream {'], append('}')],
]

/** Edits of the valid files, with the findings that they must give. */
export const cases = [
  ...haproxyCases.map(buildCase('haproxy')),
  ...nginxCases.map(buildCase('nginx')),
]
