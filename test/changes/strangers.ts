import { execFileSync, spawn } from 'node:child_process'
import { mkdirSync, openSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { TestCa } from '../client/support/certificates.js'

/**
 * Starts a program that is not quorate's in a lab's network namespace. It ends with the namespace.
 * Returns its process ID.
 */
const inside = (namespace: string, log: string, argv: readonly string[]): number => {
  const out = openSync(log, 'a')
  const child = spawn('nsenter', [`--net=/run/netns/${namespace}`, ...argv], {
    detached: true,
    stdio: ['ignore', out, out],
  })

  child.unref()
  return child.pid
}

const giveAddress = (namespace: string, address: string): void => {
  execFileSync('ip', ['-n', namespace, 'address', 'add', `${address}/32`, 'dev', 'br0'])
}

/** Starts a load balancer for these API servers, with its own address. */
export const startBalancer = (
  namespace: string,
  log: string,
  address: string,
  servers: readonly string[],
): void => {
  giveAddress(namespace, address)
  inside(namespace, log, [
    process.execPath,
    fileURLToPath(new URL('./balancer-child.mjs', import.meta.url)),
    address,
    ...servers,
  ])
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
export const userEtcd = async (
  dir: string,
  binary: string,
  addresses: readonly string[],
): Promise<UserEtcd> => {
  mkdirSync(dir, { recursive: true })
  const authority = await TestCa.make()
  const server = await authority.leaf('etcd', {
    dns: ['localhost'],
    ip: [...addresses, '127.0.0.1'],
  })
  const client = await authority.leaf('a cluster')

  const file = (name: string, content: string): string => {
    writeFileSync(join(dir, name), content, { mode: 0o600 })
    return join(dir, name)
  }

  const [ca, cert, key] = [
    file('ca.crt', authority.ca),
    file('server.crt', server.cert),
    file('server.key', server.key),
  ]

  const list = addresses.map((a, i) => `e${i}=https://${a}:2380`).join(',')
  return {
    caFile: ca,
    certFile: file('client.crt', client.cert),
    keyFile: file('client.key', client.key),
    start: (namespace) =>
      addresses.map((address, i) => {
        giveAddress(namespace, address)
        const [own, peer] = [`https://${address}:2379`, `https://${address}:2380`]
        return inside(namespace, join(dir, `e${i}.log`), [
          ...[
            binary,
            '--name',
            `e${i}`,
            '--data-dir',
            join(dir, `e${i}`),
            '--initial-cluster',
            list,
            '--initial-cluster-token',
            dir,
          ],
          ...[
            '--listen-client-urls',
            own,
            '--advertise-client-urls',
            own,
            '--listen-peer-urls',
            peer,
            '--initial-advertise-peer-urls',
            peer,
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
