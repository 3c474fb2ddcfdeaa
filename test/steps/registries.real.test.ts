import { createPrivateKey, sign, X509Certificate } from 'node:crypto'
import { beforeAll, describe, expect, it, vi } from 'vitest'
import { guestScript } from '../../src/machine/guest-script.js'
import type { Cluster } from '../../src/model/cluster.js'
import { buildMachineScript } from '../../src/observe/machine-script.js'
import { containerdFiles } from '../../src/render/containerd.js'
import { networkFiles } from '../../src/render/routes.js'
import { recordPath } from '../../src/steps/edits/last-written.js'
import { pullDirectories } from '../../src/steps/pull-settings.js'
import { useTempDirectories } from '../image/support/images.js'
import { login, privateRegistry, registryConfig } from '../image/support/private-registry.js'
import { getTestPodCidr, named, stacked } from '../render/support/clusters.js'
import { findRealBinaries } from '../support/real/binaries.js'
import { mayUnshare, runInSandbox } from '../support/real/inside.js'

const { bin } = await findRealBinaries()
const directory = useTempDirectories()
const hosts = ['private.test', 'token.test', 'open.test', 'mirror.test']

/**
 * A token server (port 5004) for clients with the login, and an empty registry (port 5003) that
 * logs the credentials it receives.
 */
const helpers = `const fs = require('fs'), tls = { cert: fs.readFileSync('/srv/tls.crt'), key: fs.readFileSync('/srv/tls.key') }
const { header, token } = require('/srv/token.json')
require('https').createServer(tls, (q, r) => q.headers.authorization === header ? r.end(JSON.stringify({ token })) : r.writeHead(401).end()).listen(5004)
require('https').createServer(tls, (q, r) => {
  fs.appendFileSync('/run/empty.log', (q.headers.authorization ?? 'no login') + '\\n')
  r.writeHead(401, { 'www-authenticate': 'Basic realm="other"' }).end()
}).listen(5003)`

/**
 * In front of the registry with tokens (5005) and that with passwords (5006). Port 5007 redirects
 * blobs to a store on another host.
 */
const nginx = `pid /run/nginx.pid; user root; events {}
http {
  access_log off; ssl_certificate /srv/tls.crt; ssl_certificate_key /srv/tls.key;
  log_format logins '$host [$http_authorization]';
  server { listen 5005 ssl; location / { proxy_pass https://127.0.0.1:5001; } }
  server { listen 5006 ssl; location / { proxy_pass https://127.0.0.1:5000; } }
  server {
    listen 5007 ssl;
    location / { proxy_pass https://127.0.0.1:5001; }
    location ~ /blobs/ { return 307 https://open.test:5008$request_uri; }
  }
  server { listen 5008 ssl; access_log /run/store.log logins; location / { proxy_pass http://127.0.0.1:5002; } }
}`

let serverFiles: Record<string, string> = {}
let ca: Pick<Cluster, 'localFiles'> = {}

beforeAll(async () => {
  const { files } = await privateRegistry(directory(), hosts.map((host) => `DNS:${host}`).join(), [
    'web:1',
    'project/db:1',
  ])
  const encode = (value: object) => Buffer.from(JSON.stringify(value)).toString('base64url')
  const x5c = [new X509Certificate(files['tls.crt']).raw.toString('base64')]
  const access = [{ type: 'repository', name: 'web', actions: ['pull'] }]
  const signingInput = `${encode({ alg: 'RS256', typ: 'JWT', x5c })}.${encode({ iss: 'test', aud: 'test', exp: 2 ** 32, access })}`
  const token = `${signingInput}.${sign('sha256', Buffer.from(signingInput), createPrivateKey(files['tls.key'])).toString('base64url')}`

  const tokenAuth = {
    realm: 'https://token.test:5004/',
    service: 'test',
    issuer: 'test',
    rootcertbundle: '/srv/tls.crt',
  }

  ca = { localFiles: { '/ca.pem': String(files['tls.crt']) } }
  serverFiles = {
    ...Object.fromEntries(
      Object.entries(files).map(([name, content]) => [
        `/srv/${name}`,
        content.toString(name === 'data.tar' ? 'base64' : 'utf8'),
      ]),
    ),
    '/srv/5000.json': registryConfig(':5000'),
    '/srv/5001.json': registryConfig(':5001', { token: tokenAuth }),
    '/srv/5002.json': registryConfig(':5002', {}, { tls: {} }),
    '/srv/token.json': JSON.stringify({
      header: `Basic ${Buffer.from(`${login.username}:${login.password}`).toString('base64')}`,
      token,
    }),
    '/srv/nginx.conf': nginx,
    '/srv/helpers.cjs': helpers,
    '/srv/tinyproxy.conf':
      'Port 3128\nBasicAuth puller wall\nLogLevel Connect\nLogFile "/run/proxy.log"\n',
    '/etc/hosts': `127.0.0.1 localhost\n10.99.0.11 ${hosts.join(' ')}\n`,
  }
})

/**
 * Starts containerd as its unit does on a host, in a network of its own. `pull IMAGE` calls it as
 * the kubelet does.
 */
const runOnHost = async (
  settings: Partial<Cluster>,
  steps: string,
  userFiles: Record<string, string> = {},
  lab = false,
): Promise<string[]> => {
  vi.stubEnv('REGISTRY_PASSWORD', login.password)
  vi.stubEnv('PROXY_PASSWORD', 'wall')

  const rendered = containerdFiles(stacked({ ...ca, ...settings }), { lab, isHost: !lab })
  const files = Object.fromEntries(
    rendered.map(({ path, content, filled }) =>
      filled ? [filled.path, filled.content()] : [path, String(content)],
    ),
  )

  vi.unstubAllEnvs()
  const unit = files['/etc/systemd/system/containerd.service']
  const listUnitValues = (key: string) =>
    [...unit.matchAll(new RegExp(`^${key}=-?(.*)`, 'gm'))].map(([, value]) => value)

  const script = `export PATH=/programs:$PATH; unset REGISTRY_AUTH_FILE $(env | grep -io '^[a-z]*_proxy')
mount -t tmpfs tmpfs /run; mkdir -p /var/lib/containerd /run/quorate-containerd; mount -t tmpfs tmpfs /var/lib/containerd
ln -sf /programs/containerd /usr/local/bin/containerd; base64 -d /srv/data.tar | tar -x -C /srv
{ for port in 5000 5001 5002; do docker-registry serve /srv/$port.json & done
  ${process.execPath} /srv/helpers.cjs & tinyproxy -d -c /srv/tinyproxy.conf & } >/run/servers.log 2>&1
{ ${['true', ...listUnitValues('ExecStartPre')].join(' && ')}; } 2>/run/log || { cat /run/log; exit; }
(set -a; ${listUnitValues('EnvironmentFile').map((path) => `. ${path};`)} exec ${listUnitValues('ExecStart')}) >/run/log 2>&1 &
until ctr version >/dev/null 2>&1; do kill -0 $! 2>/dev/null || { grep ^containerd: /run/log; exit; }; sleep 0.1; done
for port in 3128 5000 5001 5002 5003 5004; do until ss -Hltn "sport = $port" | grep -q .; do sleep 0.1; done; done
pull() {
  perl -e '$image = pack "C C/a", 10, shift; print pack "C N/a", 0, pack "C C/a", 10, $image' "$1" >/run/request
  while curl -sv -o /dev/null --http2-prior-knowledge --unix-socket /run/containerd/containerd.sock -H content-type:application/grpc \\
    --data-binary @/run/request http://localhost/runtime.v1.ImageService/PullImage >/run/answer 2>&1; grep -q 'not initialized' /run/answer; do sleep 0.1; done
  if grep -q 'grpc-status: 0' /run/answer; then echo "pulled $1"; else grep -i 'grpc-message' /run/answer || cat /run/answer; fi
}
${steps}`

  const { output } = await runInSandbox(
    '/',
    { ...serverFiles, ...files, ...userFiles },
    ['/bin/sh', '-c', script],
    { programs: bin ?? '' },
  )

  return output.trim().split(/\r?\n/)
}

const credentials = {
  caFile: '/ca.pem',
  username: login.username,
  password: { env: 'REGISTRY_PASSWORD' },
}

describe.skipIf(!mayUnshare() || !bin)('containerd on a host', () => {
  it('pulls with the login and the CA of each host, and gives no login to another', async () => {
    const registries = {
      'private.test:5000': { ...credentials, mirrors: ['https://mirror.test:5003'] },
      'token.test:5001': credentials,
      'mirror.test:5003': { caFile: '/ca.pem' },
      'mirror.test:5000': { caFile: '/ca.pem' },
      'open.test:5002': { plainHttp: true },
    }

    const images = [
      'private.test:5000',
      'token.test:5001',
      'open.test:5002',
      'mirror.test:5000',
      'open.test:5000',
    ].map((host) => `${host}/web:1`)

    expect(
      await runOnHost(
        { registries },
        `${images.map((image) => `pull ${image}`).join('; ')}; sort -u /run/empty.log`,
      ),
    ).toEqual([
      ...images.slice(0, 3).map((image) => `pulled ${image}`),
      expect.stringContaining('no basic auth credentials'),
      expect.stringContaining('unknown authority'),
      'no login',
    ])
  })

  const startNginx = '/usr/sbin/nginx -e /run/nginx.log -c /srv/nginx.conf'

  it.each([
    ['tokens', 'token.test:5005'],
    ['passwords', 'private.test:5006'],
  ])('pulls from a registry with %s behind nginx, also as a mirror', async (_, host) => {
    const registries = {
      [host]: credentials,
      'any.test': { mirrors: [`https://${host}`], fallback: false },
    }

    expect(
      await runOnHost({ registries }, `${startNginx}; pull ${host}/web:1; pull any.test/web:1`),
    ).toEqual([`pulled ${host}/web:1`, 'pulled any.test/web:1'])
  })

  it('follows a redirect to another host without the login or the token', async () => {
    const steps = `${startNginx}; pull token.test:5007/web:1; sort -u /run/store.log`
    expect(await runOnHost({ registries: { 'token.test:5007': credentials } }, steps)).toEqual([
      'pulled token.test:5007/web:1',
      'open.test [-]',
    ])
  })

  it('uses mirrors with their own logins, and no registry without fallback', async () => {
    const registries = {
      '*': { mirrors: ['https://private.test:5000/'], fallback: false, caFile: '/ca.pem' },
      'private.test:5000': { username: credentials.username, password: credentials.password },
      'harbor.test': {
        mirrors: ['https://mirror.test:5003', 'https://private.test:5000/v2/project'],
        fallback: false,
      },
      'open.test:5002': { plainHttp: true, mirrors: ['https://mirror.test:5003'], fallback: false },
    }

    const steps =
      'pull any.test/web:1; pull private.test:5000/web:1; pull harbor.test/db:1; pull open.test:5002/web:1; sort -u /run/empty.log'
    expect(await runOnHost({ registries }, steps)).toEqual([
      ...['pulled any.test/web:1', 'pulled private.test:5000/web:1', 'pulled harbor.test/db:1'],
      expect.stringContaining('no basic auth credentials'),
      'no login',
    ])
  })

  it.each([
    ['/etc/containerd/certs.d', {}],
    [
      '/etc/mine',
      {
        '/etc/containerd/config.toml':
          'version = 2\n[plugins."io.containerd.grpc.v1.cri".registry]\nconfig_path = "/etc/mine"\n',
      },
    ],
  ])(
    "keeps the user's registries in %s, and reads changes without a restart",
    async (dir, config) => {
      const userFiles = {
        ...config,
        [`${dir}/mine.test/hosts.toml`]: "server = 'http://open.test:5002'\n",
      }
      const steps =
        'pull mine.test/web:1; pull private.test:5000/web:1; rm -r /etc/quorate/registries/private*; pull private.test:5000/web:1'

      expect(
        await runOnHost({ registries: { 'private.test:5000': credentials } }, steps, userFiles),
      ).toEqual([
        'pulled mine.test/web:1',
        'pulled private.test:5000/web:1',
        expect.stringContaining('unknown authority'),
      ])
    },
  )

  it.each([
    ['/etc/containerd/certs.d', {}],
    ['/etc/containerd/certs.d', { '/etc/docker/certs.d/other.test/hosts.toml': '' }],
    ['/etc/docker/certs.d', {}],
    [
      '/etc/mine',
      {
        '/etc/containerd/config.toml':
          "version = 3\n[plugins.'io.containerd.cri.v1.images'.registry]\nconfig_path = '/etc/mine'\n",
      },
    ],
  ])('without spec.registries, reads the registries in %s, beside %j', async (dir, otherFiles) => {
    const userFiles = {
      ...otherFiles,
      [`${dir}/open.test:5002/hosts.toml`]: "server = 'http://open.test:5002'\n",
    }

    expect(await runOnHost({}, 'pull open.test:5002/web:1', userFiles)).toEqual([
      'pulled open.test:5002/web:1',
    ])
  })

  it('without spec.registries, keeps the mirrors in config.toml, which exclude a directory', async () => {
    const config = `version = 2
[plugins."io.containerd.grpc.v1.cri".registry.mirrors."mine.test"]
endpoint = ["http://open.test:5002"]\n`

    expect(
      await runOnHost({}, 'pull mine.test/web:1', { '/etc/containerd/config.toml': config }),
    ).toEqual(['pulled mine.test/web:1'])
  })

  it('pulls through the proxy, except from machines and from the hosts in noProxy', async () => {
    const registries = {
      'private.test:5000': credentials,
      'open.test:5002': { plainHttp: true },
      '10.99.0.11:5002': { plainHttp: true },
    }

    const proxy = {
      url: 'http://10.99.0.11:3128',
      username: 'puller',
      password: { env: 'PROXY_PASSWORD' },
      noProxy: ['open.test'],
    }

    const images = Object.keys(registries).map((host) => `${host}/web:1`)
    const steps = `${images.map((image) => `pull ${image}`).join('; ')}; sed -n 's/.*Request ([^)]*): //p' /run/proxy.log | sort -u`
    expect(await runOnHost({ registries, proxy }, steps)).toEqual([
      ...images.map((image) => `pulled ${image}`),
      'CONNECT private.test:5000 HTTP/1.1',
    ])
  })
})

it.skipIf(!mayUnshare() || !bin)(
  'a lab machine uses a mirror on its network, and the mirror of the lab for all else',
  async () => {
    const registries = {
      'near.test': { mirrors: ['http://10.99.0.11:5002'] },
      'open.test:5002': { plainHttp: true },
    }
    const steps =
      'ip address add 10.99.0.254/32 dev host0; pull near.test/web:1; pull open.test:5002/web:1; pull other.test/web:1'
    const labMirrorError = expect.stringContaining('http://10.99.0.254:5000/demo/v2/web/')

    expect(await runOnHost({ registries }, steps, {}, true)).toEqual([
      'pulled near.test/web:1',
      labMirrorError,
      labMirrorError,
    ])
  },
)

it.skipIf(!mayUnshare())(
  'a machine lists the files of registries, and removes them with their records and directories',
  async () => {
    const [removedFile, keptFile] = [
      '/etc/quorate/registries/a.test/hosts.toml',
      '/etc/quorate/registries/b.test/hosts.toml',
    ]

    const files = {
      ...Object.fromEntries(
        [removedFile, keptFile, recordPath(removedFile)].map((path) => [path, 'text']),
      ),
      '/remove': guestScript('steps/remove-unused-files.sh', {
        files: removedFile,
        folders: pullDirectories.join('\n'),
      }),
      '/facts': buildMachineScript({ files: [], directories: pullDirectories, units: [] }),
    }

    const script =
      'sh /remove && sh /facts | grep -o "/etc/quorate.*"; ls /etc/quorate/registries /var/lib/quorate/written/etc/quorate | xargs'
    const { output } = await runInSandbox('/', files, ['/bin/sh', '-c', script])
    expect(output).toBe(
      `${keptFile}\n/etc/quorate/registries: b.test /var/lib/quorate/written/etc/quorate:\n`,
    )
  },
)

it.skipIf(!mayUnshare())(
  'a host returns a record with the lines of a certificate unchanged',
  async () => {
    const record = JSON.stringify(ca)
    const files = {
      '/etc/quorate/applied.json': `${record}\n`,
      '/owner': guestScript('observe/owner.sh'),
    }

    expect((await runInSandbox('/', files, ['/bin/sh', '/owner'])).output).toContain(
      `applied ${record}\n`,
    )
  },
)

describe.skipIf(!mayUnshare())('extra ports', () => {
  const ports = [
    { port: 8001 },
    { port: '8002-8003', from: ['0.0.0.0/0'] },
    { port: 8004, from: ['192.168.7.0/24', '10.99.0.12'] },
    { port: 8005, roles: ['balancer'] },
    { port: 8006, protocol: 'udp' },
  ]

  const renderFiles = (cluster: Cluster, prefix: string) =>
    networkFiles(cluster, named(cluster, 'w-1'), getTestPodCidr).map(({ path, content }) => [
      `${prefix}${path}`,
      String(content),
    ])

  const files = Object.fromEntries([
    ...renderFiles(stacked({ firewall: { ports } }), '/with'),
    ...renderFiles(stacked(), '/without'),
  ])

  it.each([
    [
      'iptables',
      'iptables -A INPUT -p tcp --dport 8003 -j ACCEPT; iptables -A INPUT -p tcp --dport 8000:8009 -j REJECT --reject-with tcp-reset',
    ],
    [
      'nftables',
      "nft 'table inet own { chain input { type filter hook input priority 0; tcp dport 8003 accept; tcp dport 8000-8009 reject with tcp reset; }; }'",
    ],
  ])("open and close in %s, and the user's stay open", async (_, prepare) => {
    const script = `mkdir -p /run/lock; ip address add 192.168.7.1/32 dev host0; ${prepare}
firewall() { (set -a; . /$1/etc/quorate/network; /$1/usr/local/libexec/quorate/firewall $2); }
open() { perl -MIO::Socket::INET -le 'print join " ", grep { my $server = IO::Socket::INET->new(LocalPort => $_, Listen => 1, ReuseAddr => 1) or die;
  IO::Socket::INET->new(LocalAddr => $ARGV[0], PeerAddr => "10.99.0.31:$_") } 8001 .. 8006' $1; }
firewall with open; open 10.99.0.31; open 192.168.7.1; firewall without open; open 10.99.0.31
firewall with open; firewall with close; open 10.99.0.31`

    const { output } = await runInSandbox('/', files, ['/bin/sh', '-c', script], {
      address: '10.99.0.31',
    })
    expect(output.trim().split('\n')).toEqual(['8001 8002 8003', '8002 8003 8004', '8003', '8003'])
  })
})
