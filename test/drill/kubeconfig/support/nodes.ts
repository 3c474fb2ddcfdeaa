import { randomUUID } from 'node:crypto'
import type { KubernetesClient } from '../../../../src/client/kubernetes.js'
import { nodeLeasesPath } from '../../../../src/client/kubernetes-lease.js'

const renewTime = () => new Date().toISOString().replace('Z', '000Z')

/** The objects that kubelets would keep in a real API server. */
export const simulateNodes = (client: KubernetesClient) => {
  const running = new Set<string>()
  let count = 0

  const renew = (name: string) =>
    client.apply({
      apiVersion: 'coordination.k8s.io/v1',
      kind: 'Lease',
      metadata: { name, namespace: 'kube-node-lease' },
      spec: { leaseDurationSeconds: 4, renewTime: renewTime() },
    })

  let renewals: Promise<unknown> = Promise.resolve()
  const timer = setInterval(() => {
    renewals = renewals.then(() => Promise.all([...running].map(renew)))
  }, 200)

  const boot = async (name: string, isReady = true) => {
    const conditions = [{ type: 'Ready', status: isReady ? 'True' : 'False' }]
    const status = { conditions, nodeInfo: { bootID: randomUUID() } }
    await client.patch(`/api/v1/nodes/${name}/status`, { status })
    await renew(name)
    running.add(name)
  }

  const add = async (name: string, { labels = {}, taints = [], isReady = true } = {}) => {
    await client.create({
      apiVersion: 'v1',
      kind: 'Node',
      metadata: { name, labels },
      spec: { taints },
      status: { addresses: [{ type: 'InternalIP', address: `203.0.113.${++count}` }] },
    })
    await boot(name, isReady)
  }

  const stop = async (name: string) => {
    running.delete(name)
    await renewals
  }

  const remove = async (name: string) => {
    await stop(name)
    await client.delete(`/api/v1/nodes/${name}`)
    await client.delete(`${nodeLeasesPath}/${name}`)
  }

  const removeAll = async () => {
    const { items } = await client.list('/api/v1/nodes')
    for (const { metadata } of items) await remove(metadata.name)
    count = 0
  }

  const close = async () => {
    clearInterval(timer)
    await renewals
  }

  return { add, boot, stop, remove, removeAll, close }
}
