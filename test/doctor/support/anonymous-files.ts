import { diagnose } from './samples.js'

type Files = Record<string, string>

/** A haproxy.cfg whose only possible mistake is its check. */
export const balancer = (
  check: string[],
  {
    name = 'api',
    more: extraSections = '',
    servers = [1, 2, 3].map((n) => `10.0.0.${n}:6443`),
  } = {},
): string =>
  [
    'defaults\n  mode tcp\n  option redispatch\n  timeout connect 1s\n  timeout client 1h\n  timeout server 1h',
    `listen ${name}\n  bind :8443\n  default-server on-marked-down shutdown-sessions`,
    ...check.map((line) => `  ${line}`),
    ...servers.map((server, i) => `  server s${i} ${server} check`),
    extraSections,
  ].join('\n')

export const tls = 'default-server check-ssl verify none'
export const httpsCheck = (path: string): string[] => [`option httpchk GET ${path}`, tls]

export const manifest = (...flags: string[]): string =>
  JSON.stringify({
    apiVersion: 'v1',
    kind: 'Pod',
    spec: {
      hostNetwork: true,
      containers: [
        { command: ['kube-apiserver', '--etcd-servers=https://127.0.0.1:2379', ...flags] },
      ],
    },
  })

export const authentication = (enabled: boolean, ...paths: string[]): string =>
  `apiVersion: apiserver.config.k8s.io/v1\nkind: AuthenticationConfiguration\nanonymous: ${JSON.stringify({ enabled, conditions: paths.map((path) => ({ path })) })}\n`

export const anonymousAuthDisabled: Files = {
  'kube-apiserver.yaml': manifest('--anonymous-auth=false'),
}

export const listFileFindings = (files: Files) =>
  diagnose(Object.entries(files).map(([path, text]) => ({ path, text }))).findings

export const virtualServer = (check: string, delay = 2): string =>
  `virtual_server 10.0.0.10 6443 {\ndelay_loop ${delay}\nprotocol TCP\nlb_algo rr\nlb_kind NAT\n${[1, 2].map((n) => `real_server 10.0.0.${n} 6443 {\n${check}\n}\n`).join('')}}\n`

/** Adds the certificate to a corrected file, as its correction says. */
export const withCertificate = (text: string, path: string): string =>
  text.replace(/^ *default-server check .*/m, `$& crt ${path}`)
