import { execFileSync, spawn } from 'node:child_process'
import { mkdirSync, openSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { TestCa } from '../../client/support/certificates.js'

/**
 * Starts a process that quorate does not manage in a lab's network namespace. It stops when the
 * namespace is removed. Returns its process ID.
 */
const spawnInNamespace = (namespace: string, log: string, argv: readonly string[]): number => {
  const out = openSync(log, 'a')
  const child = spawn('nsenter', [`--net=/run/netns/${namespace}`, ...argv], {
    detached: true,
    stdio: ['ignore', out, out],
  })

  child.unref()
  return child.pid
}

const addAddress = (namespace: string, address: string): void => {
  execFileSync('ip', ['-n', namespace, 'address', 'add', `${address}/32`, 'dev', 'br0'])
}

/** Starts a load balancer for these API servers, with its own address. */
export const startBalancer = (
  namespace: string,
  log: string,
  address: string,
  servers: readonly string[],
): void => {
  addAddress(namespace, address)
  spawnInNamespace(namespace, log, [
    process.execPath,
    fileURLToPath(new URL('./balancer-child.mjs', import.meta.url)),
    address,
    ...servers,
  ])
}

/** Like `startBalancer`, with the health checks that a drill needs. Writes its files to `dir`. */
export const startCheckingBalancer = (namespace, dir, address, servers) => {
  const config = join(dir, 'balancer.cfg')
  writeFileSync(
    config,
    `listen api
  bind ${address}:6443
  timeout connect 500ms
  timeout check 2s
  timeout client 1h
  timeout server 1h
  option redispatch 1
  option httpchk GET /readyz
  default-server check check-ssl verify none inter 1s fall 2 rise 1 on-marked-down shutdown-sessions
${servers.map((server) => `  server ${server} ${server}:6443\n`).join('')}`,
  )

  addAddress(namespace, address)
  spawnInNamespace(namespace, join(dir, 'balancer.log'), ['haproxy', '-n', '1000', '-f', config])
}

export interface UserEtcd {
  caFile: string
  certFile: string
  keyFile: string
  /** Returns the process IDs. */
  start(namespace: string): number[]
}

/**
 * Creates three etcd members with certificates from their own CA, and writes the client files to
 * `dir`. They start when their network exists.
 */
export const createUserEtcd = async (
  dir: string,
  binary: string,
  addresses: readonly string[],
): Promise<UserEtcd> => {
  mkdirSync(dir, { recursive: true })
  const issuer = await TestCa.make()
  const server = await issuer.leaf('etcd', {
    dns: ['localhost'],
    ip: [...addresses, '127.0.0.1'],
  })
  const client = await issuer.leaf('a cluster')

  const writePrivateFile = (name: string, content: string): string => {
    writeFileSync(join(dir, name), content, { mode: 0o600 })
    return join(dir, name)
  }

  const [ca, cert, key] = [
    writePrivateFile('ca.crt', issuer.ca),
    writePrivateFile('server.crt', server.cert),
    writePrivateFile('server.key', server.key),
  ]

  const initialCluster = addresses.map((address, i) => `e${i}=https://${address}:2380`).join(',')
  return {
    caFile: ca,
    certFile: writePrivateFile('client.crt', client.cert),
    keyFile: writePrivateFile('client.key', client.key),
    start: (namespace) =>
      addresses.map((address, i) => {
        addAddress(namespace, address)
        const [clientUrl, peerUrl] = [`https://${address}:2379`, `https://${address}:2380`]
        return spawnInNamespace(namespace, join(dir, `e${i}.log`), [
          ...[
            binary,
            '--name',
            `e${i}`,
            '--data-dir',
            join(dir, `e${i}`),
            '--initial-cluster',
            initialCluster,
            '--initial-cluster-token',
            dir,
          ],
          ...[
            '--listen-client-urls',
            clientUrl,
            '--advertise-client-urls',
            clientUrl,
            '--listen-peer-urls',
            peerUrl,
            '--initial-advertise-peer-urls',
            peerUrl,
          ],
          ...[
            '--client-cert-auth',
            '--trusted-ca-file',
            ca,
            '--cert-file',
            cert,
            '--key-file',
            key,
          ],
          ...[
            '--peer-client-cert-auth',
            '--peer-trusted-ca-file',
            ca,
            '--peer-cert-file',
            cert,
            '--peer-key-file',
            key,
          ],
        ])
      }),
  }
}
