import { execFileSync } from 'node:child_process'
import { diffLines } from 'diff'
import fc from 'fast-check'
import { describe, expect, it } from 'vitest'
import { withCorrections } from '../../bench/consequences/corrected.js'
import { parseCorrection } from '../../src/doctor/correction.js'
import { etcdBinary } from '../client/support/etcd-cluster.js'
import { findRealBinaries } from '../support/real/binaries.js'
import { hasBinaryInRoot, mayUnshare, runInSandbox } from '../support/real/inside.js'
import { useFileDirectories } from './support/run-doctor.js'
import { diagnose } from './support/samples.js'

/**
 * Files are put together from lines that people write. QUORATE_FUZZ_SEED and QUORATE_FUZZ_RUNS
 * search further.
 */
const settings = {
  seed: Number(process.env.QUORATE_FUZZ_SEED ?? 1),
  numRuns: Number(process.env.QUORATE_FUZZ_RUNS ?? 20),
  endOnFailure: true,
}

const { root } = await findRealBinaries()

/** A text with one of the alternatives of each `«a|b»`. Lines that become empty are left out. */
const arbitraryVariant = (pattern: string) =>
  fc
    .tuple(
      ...pattern
        .split(/«(.*?)»/s)
        .map((part, i) => (i % 2 ? fc.constantFrom(...part.split('|')) : fc.constant(part))),
    )
    .map((parts) => parts.join('').replace(/^ *\n/gm, ''))

const haproxy = `global
  maxconn 2000
defaults
  mode «tcp|tcp|http»
  «timeout connect 1s|timeout connect 40s|»
  timeout client «1h|50s # short|9s»
  timeout server «1h|50s|9s»
  «option redispatch|retries 0|option httplog|»
frontend api
  bind :8443
  «timeout client 20s|»
  default_backend apiservers
backend apiservers
  «|option tcp-check|option ssl-hello-chk|option httpchk GET /healthz|option httpchk GET /readyz\n  option ssl-hello-chk»
  «|default-server inter 10s  fall 2 maxconn 250 slowstart 60s|default-server check-ssl verify none»
  server a 192.0.2.1:6443 «check|check inter 5s fall 3|check send-proxy # first|»
  «server b 192.0.2.2:6443 check|server b 192.0.2.2:6443 check check-ssl verify none|»
  «server c 192.0.2.3:6443 check|server c 192.0.2.3:6443 check weight 5|»
«|listen stats\n  bind :9000\n  mode http\n  stats uri /\n  stats admin if TRUE»
`

const nginx = `load_module /usr/lib/nginx/modules/ngx_stream_module.so;
events {}
stream {
  «proxy_timeout 10s;|»
  upstream apiservers {
    server 192.0.2.1:6443«| max_fails=3»;
    «server 192.0.2.2:6443;|»
    «server 192.0.2.3:6443 backup;|server 192.0.2.3:6443;|»
  }
  server {
    listen 8443;
    «proxy_connect_timeout 1s;|proxy_connect_timeout 60s; # long|»
    «proxy_timeout 3s;|proxy_timeout 2h;|»
    «proxy_next_upstream off;|proxy_next_upstream_tries 1;|»
    proxy_pass apiservers;
  }
}
`

const script = (command: string): string =>
  `global_defs {\n  enable_script_security\n  script_user root\n}\nvrrp_script haproxy {\n  script "${command}"\n`

const instance = (tracks: string): string => `vrrp_instance kube «{|\n{»
  «state MASTER|state BACKUP|state BACKUP\n  nopreempt|»
  interface host0
  virtual_router_id 51
  priority «100|101 # first|255»
  «advert_int 1|advert_int 5|»
  virtual_ipaddress {
    10.99.0.10/24
  }
  ${tracks}
}
«|virtual_server 10.99.0.10 6443 {\n  delay_loop 20\n  lb_algo rr\n  lb_kind NAT\n  protocol TCP\n  persistence_timeout 50\n${[1, 2].map((n) => `  real_server 10.99.0.2${n} 6443 {\n    TCP_CHECK {\n      connect_timeout 5\n    }\n  }\n`).join('')}}»
`

const withoutScript = `«|global_defs {\n  router_id a\n}|global_defs {\n  script_user root\n  vrrp_strict\n}»\n${instance('')}`

const withScript = `«${script('/usr/bin/pgrep -x haproxy')}|${script('/usr/bin/curl -sfk https://localhost:6443/healthz')}»
  «interval 2|interval 10|interval 3\n  timeout 3|»
  «fall 10|fall 2|»
  «weight -2|weight 2|»
}
${instance('«track_script {\n    haproxy\n  }|track_script { haproxy }|»')}`

const etcd = `ETCD_NAME=a
ETCD_DATA_DIR=«/var/lib/etcd|"/tmp/etcd"»
ETCD_LISTEN_CLIENT_URLS=«http://10.99.0.11:2379|"http://10.99.0.11:2379,http://127.0.0.1:2379"|http://127.0.0.1:2379»
ETCD_ADVERTISE_CLIENT_URLS=http://10.99.0.11:2379
«|ETCD_ELECTION_TIMEOUT=10000|ETCD_HEARTBEAT_INTERVAL=500\nETCD_ELECTION_TIMEOUT="5000"»
«|ETCD_FORCE_NEW_CLUSTER=true»
«|ETCD_UNSAFE_NO_FSYNC="true"»
`

const unit = `[Unit]
Description=Kubernetes
[Service]
«Type=simple|Type=notify|Type=oneshot|»
«ExecStart=/programs/kube-scheduler --leader-elect=false|ExecStart=/programs/kube-scheduler \\\n  --leader-elect=false \\\n  --v=2|ExecStart=/programs/etcd --name a --force-new-cluster --data-dir /var/lib/etcd»
«Restart=no|Restart=on-success\nRestartSec=5|»
`

const createDirectory = useFileDirectories()
const mountedDirectory = createDirectory({})

const newKey =
  'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=etcd -keyout server.key -out server.crt'

execFileSync(
  'sh',
  [
    '-c',
    `openssl ${newKey} && cp server.crt ca.crt && cp ${etcdBinary()} etcd && ln -s etcd kube-scheduler`,
  ],
  {
    cwd: mountedDirectory,
    stdio: 'pipe',
  },
)

/**
 * etcd cannot validate its settings without starting, so this runs it until it serves. The
 * certificates that a correction asks the user for already exist.
 */
const runEtcd = `mkdir -p /etc/etcd; ln -s /programs /etc/etcd/pki; set -a; . /etcd.conf; /programs/etcd >/log 2>&1 &
until grep -q 'ready to serve client requests' /log; do kill -0 $! || { cat /log; exit 1; }; sleep 0.1; done`

const configs = [
  {
    name: 'haproxy.cfg',
    pattern: haproxy,
    argv: ['/usr/sbin/haproxy', '-c', '-f', '/haproxy.cfg'],
  },
  { name: 'nginx.conf', pattern: nginx, argv: ['/usr/sbin/nginx', '-t', '-c', '/nginx.conf'] },
  ...[withoutScript, withScript].map((pattern) => ({
    name: 'keepalived.conf',
    pattern,
    argv: ['/usr/sbin/keepalived', '-t', '-f', '/keepalived.conf'],
  })),
  { name: 'a.service', pattern: unit, argv: ['/usr/bin/systemd-analyze', 'verify', '/a.service'] },
  { name: 'etcd.conf', pattern: etcd, argv: ['/bin/sh', '-c', runEtcd] },
]

describe.skipIf(!mayUnshare() || !hasBinaryInRoot(root, '/usr/sbin/keepalived'))(
  'with all corrections',
  () => {
    it.each(configs)(
      '$name is still accepted, has no new finding, and is otherwise unchanged',
      async ({ name, pattern, argv }) => {
        const run = (text: string) =>
          runInSandbox(root, { [`/${name}`]: text }, argv, { programs: mountedDirectory })

        const listFindings = (text: string) => diagnose([{ path: name, text }]).findings
        let changedCount = 0
        const property = fc.asyncProperty(arbitraryVariant(pattern), async (text) => {
          fc.pre((await run(text)).exit === 0)
          const findings = listFindings(text)
          const correctedText = withCorrections(
            text,
            ...findings.map(({ correction }) => correction),
          ).replace(/ADDRESS-(\d)/g, '192.0.2.10$1')
          if (correctedText !== text) changedCount++

          expect(await run(correctedText), correctedText).toMatchObject({ exit: 0 })

          const originalRules = findings.map(({ rule }) => rule)
          expect(
            listFindings(correctedText).filter(({ rule }) => !originalRules.includes(rule)),
            correctedText,
          ).toEqual([])

          const steps = findings.flatMap(
            ({ correction }) => parseCorrection(correction, name).steps,
          )
          const editedLines = steps
            .filter(({ verb }) => !verb.startsWith('Add'))
            .map(({ at }) => at.line)
          const untouchedLines = text
            .split(/(?<=\n)/)
            .filter((_, index) => !editedLines.includes(index + 1))
          expect(
            diffLines(untouchedLines.join(''), correctedText).filter(({ removed }) => removed),
          ).toEqual([])
        })

        await fc.assert(property, settings)
        expect(changedCount).toBeGreaterThan(settings.numRuns / 2)
      },
    )
  },
)
