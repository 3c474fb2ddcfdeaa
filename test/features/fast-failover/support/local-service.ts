// The real scripts of fast failover with a real API server, on loopback. Every address there
// refuses a probe, which counts as a response.

import { type ChildProcess, execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync } from 'node:fs'
import { connect } from 'node:net'
import { dirname, join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import type { KubernetesClient } from '../../../../src/client/kubernetes.js'
import { fastFailoverName } from '../../../../src/features/fast-failover/model.js'
import { fastFailoverObjects } from '../../../../src/features/fast-failover/render/access.js'
import { packageFile } from '../../../../src/package.js'
import { applyInWaves } from '../../../../src/steps/server-side-apply.js'
import { ApiServer } from '../../../client/support/api-server.js'
import { EtcdCluster } from '../../../client/support/etcd-cluster.js'
import { killChildProcess } from '../../../support/kill-child.js'

const port = 20_250

export const getNodeAddress = (index: number): string => `127.77.0.${index + 1}`

export const renewLease = (client: KubernetesClient, name: string): Promise<unknown> =>
  client.apply({
    apiVersion: 'coordination.k8s.io/v1',
    kind: 'Lease',
    metadata: { name, namespace: 'kube-node-lease' },
    spec: { leaseDurationSeconds: 10, renewTime: new Date().toISOString().replace('Z', '000Z') },
  })

/** Makes an address drop the probes: the kernel ignores connections to a full queue. */
export const dropProbes = async (address: string): Promise<() => Promise<void>> => {
  const script = `$| = 1; $socket = IO::Socket::INET->new(LocalAddr => '${address}:${port}',
    Listen => 1, ReuseAddr => 1) or die; print "listening"; <STDIN>`
  const listener = spawn('perl', ['-MIO::Socket::INET', '-e', script])
  await once(listener.stdout, 'data')

  const connections = [1, 2].map(() => connect(port, address).on('error', () => {}))
  await Promise.all(connections.map((connection) => once(connection, 'connect')))

  return async () => {
    for (const connection of connections) connection.destroy()
    await killChildProcess(listener)
  }
}

export interface LocalService {
  server: ApiServer
  /** Has the service's kubeconfig. */
  directory: string
  process: ChildProcess
  readLog(): string
  stop(): Promise<void>
}

/** `binaries` has the paths of etcd, kube-apiserver and kubectl. All nodes are workers. */
export const startLocalService = async (
  binaries: Readonly<Record<string, string>>,
  nodes: readonly string[],
): Promise<LocalService> => {
  const etcd = await EtcdCluster.start(binaries.etcd ?? '', 1)
  const flags = { 'authorization-mode': 'RBAC', 'disable-admission-plugins': 'ServiceAccount' }
  const server = await ApiServer.start(binaries['kube-apiserver'] ?? '', etcd, flags)

  await applyInWaves(server.client, [
    ...fastFailoverObjects(),
    {
      apiVersion: 'rbac.authorization.k8s.io/v1',
      kind: 'ClusterRoleBinding',
      metadata: { name: 'login' },
      roleRef: {
        apiGroup: 'rbac.authorization.k8s.io',
        kind: 'ClusterRole',
        name: 'cluster-admin',
      },
      subjects: [{ apiGroup: 'rbac.authorization.k8s.io', kind: 'User', name: 'login' }],
    },
  ])
  for (const name of nodes) await renewLease(server.client, name)

  const directory = join(etcd.directory, 'run')
  mkdirSync(directory)
  const env = {
    PATH: `${dirname(binaries.kubectl ?? '')}:${process.env.PATH}`,
    RUNTIME_DIRECTORY: directory,
    SERVER: `https://127.0.0.1:${server.port}`,
    ACCOUNT: fastFailoverName,
    NAMESPACE: 'kube-system',
    ADMIN_KUBECONFIG: await server.kubeconfig('login'),
    CA: join(etcd.directory, 'ca.crt'),
    NODES: nodes.map((name, i) => `${name}=${getNodeAddress(i)}`).join(),
    WORKERS: nodes.join(),
    PORT: String(port),
    ROUND_SECONDS: '0.5',
    WINDOW_SECONDS: '3',
    GRACE_SECONDS: '60',
  }

  execFileSync('sh', [packageFile('guest/services/fast-failover-login.sh')], { env })
  const service = spawn('perl', [packageFile('guest/services/fast-failover.pl')], { env })
  let log = ''
  service.stderr.on('data', (chunk) => {
    log += chunk
  })

  const stop = async (): Promise<void> => {
    await killChildProcess(service)
    await server.stop()
    await etcd.stop()
  }

  while (!existsSync(join(directory, 'ready'))) {
    if (service.exitCode !== null) {
      await stop()
      throw new Error(`the service has exited: ${log}`)
    }
    await sleep(50)
  }

  return { server, directory, process: service, readLog: () => log, stop }
}
