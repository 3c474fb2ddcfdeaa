import { type ChildProcess, spawn } from 'node:child_process'
import { dirname, join } from 'node:path'
import { expect, vi } from 'vitest'
import { probeNamespace } from '../../../src/render/probe.js'
import { ApiServer, apiServerBinary } from '../../client/support/api-server.js'
import { EtcdCluster, etcdBinary } from '../../client/support/etcd-cluster.js'
import { killChildProcess } from '../../support/kill-child.js'
import { AdmissionWebhook } from './admission-webhook.js'
import { buildController, buildNamespace, sharedObjects } from './manifests.js'

/** Kubernetes deletes the pods of a node that is unreachable for this long. */
export const tolerationMs = 2000

const waitOptions = { timeout: 120_000, interval: 300 }

/** The real etcd, API server, controller manager and scheduler on loopback, without nodes. */
export class ControlPlane {
  server: ApiServer
  webhook: AdmissionWebhook
  private etcd: EtcdCluster
  private readonly processes: ChildProcess[] = []

  /** Call `stop` even if this throws. */
  async start(): Promise<void> {
    this.etcd = await EtcdCluster.start(etcdBinary(), 1, ['--unsafe-no-fsync'])
    this.server = await ApiServer.start(apiServerBinary(), this.etcd, {
      'enable-priority-and-fairness': 'false',
      'default-unreachable-toleration-seconds': String(tolerationMs / 1000),
    })
    this.webhook = await AdmissionWebhook.start(this.etcd.authority)

    const { client } = this.server
    const objects = [this.webhook.configuration, buildNamespace(probeNamespace), ...sharedObjects]
    for (const object of objects) await client.create(object)

    await this.startComponent('kube-scheduler')
    await this.startComponent(
      'kube-controller-manager',
      // The simulated kubelets renew no Lease.
      '--node-monitor-grace-period=24h',
      '--node-monitor-period=1s',
      // The nodes of all scenarios are in one zone, and many of them are away at the same time.
      '--node-eviction-rate=100',
      '--unhealthy-zone-threshold=1',
      // The usage of a quota can stay too high until it is recounted, by default after 5 minutes.
      '--resource-quota-sync-period=3s',
      // A slow webhook in one namespace must not occupy the workers that the others need.
      '--concurrent-replicaset-syncs=30',
      '--concurrent-statefulset-syncs=30',
      '--concurrent-daemonset-syncs=30',
      '--concurrent-job-syncs=30',
    )

    await vi.waitFor(() => this.requireRestartPolicy(), waitOptions)
    await vi.waitFor(
      () => client.get('/api/v1/namespaces/default/serviceaccounts/default'),
      waitOptions,
    )
  }

  private async startComponent(name: string, ...flags: string[]): Promise<void> {
    const args = [
      `--kubeconfig=${await this.server.kubeconfig(name)}`,
      '--leader-elect=false',
      '--secure-port=0',
      '--kube-api-qps=500',
      '--kube-api-burst=500',
      ...flags,
    ]

    this.processes.push(spawn(join(dirname(apiServerBinary()), name), args, { stdio: 'ignore' }))
  }

  /** An API server enforces a new policy only after a moment. */
  private async requireRestartPolicy(): Promise<void> {
    const deployment = buildController('default', {
      name: 'policy-test',
      kind: 'Deployment',
      nodes: [],
      restart: 'rejected',
    })
    deployment.spec.template.metadata.annotations['quorate.dev/restarted-at'] = 'now'

    await expect(this.server.client.apply(deployment, { dryRun: true })).rejects.toThrow(/denied/)
  }

  async stop(): Promise<void> {
    await Promise.all(this.processes.map(killChildProcess))
    this.webhook?.stop()
    await this.server?.stop()
    await this.etcd?.stop()
  }
}
