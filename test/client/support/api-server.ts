import { type ChildProcess, spawn } from 'node:child_process'
import { existsSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { KubernetesClient } from '../../../src/client/kubernetes.js'
import { killChildProcess } from '../../support/kill-child.js'
import { loopbackDial } from './dial.js'
import type { EtcdCluster } from './etcd-cluster.js'

export const apiServerBinary = (): string | undefined => {
  const path = process.env.QUORATE_APISERVER_BINARY
  if (path && existsSync(path)) return path

  console.warn(
    'SKIPPED: tests against a real API server need QUORATE_APISERVER_BINARY=/path/to/kube-apiserver',
  )
  return undefined
}

const freePort = (): Promise<number> =>
  new Promise((resolve) => {
    const probe = createServer().listen(0, '127.0.0.1', () => {
      const { port } = probe.address() as { port: number }
      probe.close(() => resolve(port))
    })
  })

/**
 * A real kube-apiserver on loopback with a given etcd. Its files are in the directory of that etcd.
 */
export class ApiServer {
  private constructor(
    readonly process: ChildProcess,
    readonly port: number,
    readonly client: KubernetesClient,
    private readonly store: EtcdCluster,
  ) {}

  /** `flagOverrides` replace the default flags. With RBAC, `client` has all rights. */
  static async start(
    binary: string,
    store: EtcdCluster,
    flagOverrides: Record<string, string> = {},
  ): Promise<ApiServer> {
    const { authority: issuer, directory } = store
    const port = await freePort()
    const leaf = await issuer.leaf('kube-apiserver', { dns: ['kubernetes'], ip: ['127.0.0.1'] })
    const account = await issuer.leaf('service accounts')

    const file = async (name: string, text: string): Promise<string> => {
      await writeFile(join(directory, name), text, { mode: 0o600 })
      return join(directory, name)
    }

    const cert = await file('api.crt', leaf.cert)
    const key = await file('api.key', leaf.key)
    const ca = join(directory, 'ca.crt')

    const flags = {
      'etcd-servers': store.members
        .map((member) => `https://127.0.0.1:${member.clientPort}`)
        .join(','),
      'etcd-cafile': ca,
      'etcd-certfile': cert,
      'etcd-keyfile': key,
      'bind-address': '127.0.0.1',
      'secure-port': String(port),
      'tls-cert-file': cert,
      'tls-private-key-file': key,
      'client-ca-file': ca,
      'service-account-issuer': 'https://kubernetes.default',
      'service-account-key-file': await file('sa.crt', account.cert),
      'service-account-signing-key-file': await file('sa.key', account.key),
      'service-cluster-ip-range': '10.96.0.0/16',
      'authorization-mode': 'AlwaysAllow',
      'allow-privileged': 'true',
      // As in a cluster, where quorate declares the endpoints of the Service kubernetes.
      'endpoint-reconciler-type': 'none',
      'cert-dir': directory,
      ...flagOverrides,
    }

    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`)
    const server = spawn(binary, args, { stdio: ['ignore', 'ignore', 'pipe'] })
    let log = ''
    server.stderr?.on('data', (part: Buffer) => {
      log = (log + part).slice(-3000)
    })

    const tls = await issuer.identity(
      'admin',
      flagOverrides['authorization-mode'] && 'system:masters',
    )

    const client = new KubernetesClient({
      host: '127.0.0.1',
      port,
      tls,
      dial: loopbackDial(),
      deadlineMs: 10_000,
    })

    const apiServer = new ApiServer(server, port, client, store)
    const deadline = Date.now() + 120_000

    // The server creates its namespaces in the background, so it can be ready before they exist.
    const isUsable = async () =>
      (await client.readyz()).ready &&
      (await Promise.all(
        ['default', 'kube-system'].map((name) => client.get(`/api/v1/namespaces/${name}`)),
      ))

    while (!(await isUsable().catch(() => false))) {
      if (Date.now() > deadline || server.exitCode !== null) {
        await apiServer.stop()
        throw new Error(`the API server did not become ready: ${log}`)
      }

      await new Promise((done) => setTimeout(done, 200))
    }

    return apiServer
  }

  /** A kubeconfig for this server, with the port of a proxy. */
  async kubeconfig(name: string, port = this.port): Promise<string> {
    const { authority: issuer, directory } = this.store
    const { cert, key } = await issuer.leaf(name)
    const toBase64 = (text: string) => Buffer.from(text).toString('base64')
    const path = join(directory, `${name}.kubeconfig`)

    const config = {
      apiVersion: 'v1',
      kind: 'Config',
      clusters: [
        {
          name: 'c',
          cluster: {
            server: `https://127.0.0.1:${port}`,
            'certificate-authority-data': toBase64(issuer.ca),
          },
        },
      ],
      users: [
        {
          name: 'u',
          user: { 'client-certificate-data': toBase64(cert), 'client-key-data': toBase64(key) },
        },
      ],
      contexts: [{ name: 'x', context: { cluster: 'c', user: 'u', namespace: 'default' } }],
      'current-context': 'x',
    }

    await writeFile(path, JSON.stringify(config), { mode: 0o600 })
    return path
  }

  async stop(): Promise<void> {
    this.client.close()
    await killChildProcess(this.process)
  }
}
