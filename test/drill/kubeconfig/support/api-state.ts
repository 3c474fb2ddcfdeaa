import { buildApiOnlyCluster } from '../../../../src/drill/kubeconfig/cluster.js'

const nowMs = Date.parse('2026-01-01T00:00:00Z')
const controlPlaneKey = 'node-role.kubernetes.io/control-plane'

export const buildLease = (name: string, ageMs: number, labels = {}) => ({
  metadata: { name, labels },
  spec: { renewTime: new Date(nowMs - ageMs).toISOString() },
})

export const buildApiServerLease = (host: string, ageMs: number) =>
  buildLease('apiserver-x', ageMs, {
    'apiserver.kubernetes.io/identity': 'kube-apiserver',
    'kubernetes.io/hostname': host,
  })

/** A healthy cluster from entries such as `cp-1@a w-1`: a node, and its zone. */
export const buildApiState = (entries: string) => {
  const nodes = entries.split(' ').map((entry, i) => {
    const [name, zone] = entry.split('@')
    const isControlPlane = name.startsWith('cp-')

    return {
      metadata: {
        name,
        labels: {
          'topology.kubernetes.io/zone': zone,
          ...(isControlPlane && { [controlPlaneKey]: '' }),
        },
      },
      spec: { taints: isControlPlane ? [{ key: controlPlaneKey, effect: 'NoSchedule' }] : [] },
      status: {
        conditions: [{ type: 'Ready', status: 'True' }],
        addresses: [{ type: 'InternalIP', address: `192.0.2.${i + 1}` }],
      },
    }
  })

  const nodeLeases = nodes.map(({ metadata }) => buildLease(metadata.name, 9000))
  return { nowMs, nodes, nodeLeases, systemLeases: [], componentPods: [] }
}

export const toCluster = (state, clusterName = 'shop') =>
  buildApiOnlyCluster(
    { clusterName, server: { host: 'api.example', port: 6443 } },
    'v1.35.0',
    state,
  )
