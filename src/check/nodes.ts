import { podCidrsOf } from '../config/pod-cidr.js'
import { parseVersion } from '../config/versions.js'
import { type Cluster, type MachineSpec, nodes } from '../model/cluster.js'
import { hasCloud, hasKubeProxy, uninitializedTaint } from '../model/node.js'
import type { NodeFacts, Observed } from '../model/observed.js'
import {
  type Check,
  defineCheck,
  evaluateAll,
  type Finding,
  fine,
  listed,
  notSeen,
  withNote,
  wrong,
} from './claim.js'
import { withClusterFile } from './requirements.js'

const perNode = (
  machines: readonly MachineSpec[],
  observed: Observed,
  look: (facts: NodeFacts, machine: MachineSpec) => Finding,
): Finding[] =>
  machines.map((machine) => {
    const facts = observed.nodes.find((node) => node.name === machine.name)
    return facts ? look(facts, machine) : wrong(machine.name, 'is not registered as a node')
  })

const awaitsCloud = ({ taints }: NodeFacts): boolean =>
  taints?.includes(uninitializedTaint.key) === true

/** Says which nodes still have the taint of the cloud controller. */
const cloudNote = (observed: Observed): string | undefined => {
  const waiting = observed.nodes.filter(awaitsCloud).map(({ name }) => name)
  return waiting.length > 0
    ? `no ordinary pod runs on ${listed(waiting)} until your cloud controller manager has initialised them`
    : undefined
}

const ready = defineCheck({
  id: 'nodes/ready',
  claim: 'every machine that runs pods is a Ready node',
  needs: ['nodes'],
  judge: (cluster, observed) =>
    withNote(
      evaluateAll(
        perNode(nodes(cluster), observed, (one) =>
          one.ready
            ? fine(one.name)
            : wrong(one.name, `node is not Ready (${one.reason || 'no reason'})`),
        ),
        'node-not-ready',
        (all) => `${all.length} of ${all.length} Ready`,
      ),
      cloudNote(observed),
    ),
})

/** Only advice, because the controller can be installed only after the cluster is up. */
const initialised = defineCheck({
  id: 'nodes/cloud',
  claim: 'the cloud controller manager has initialised every node',
  needs: ['nodes'],
  advice: true,
  applies: hasCloud,
  judge: (cluster, observed) =>
    evaluateAll(
      perNode(nodes(cluster), observed, (one) => {
        if (awaitsCloud(one)) return wrong(one.name, 'waits for the cloud controller manager')
        return one.providerId ? fine(one.name) : wrong(one.name, 'has no provider ID')
      }),
      'node-not-initialised',
      (all) => `${all.length} of ${all.length} nodes`,
    ),
})

const zoned = (cluster: Cluster): MachineSpec[] => nodes(cluster).filter((node) => node.zone)

const zones = defineCheck({
  id: 'nodes/zones',
  claim: 'every node has the zone in the file',
  needs: ['nodes'],
  steady: true,
  applies: (cluster) => zoned(cluster).length > 0,
  requires: [withClusterFile],
  judge: (cluster, observed) =>
    evaluateAll(
      perNode(zoned(cluster), observed, (one, { zone = '' }) =>
        one.zone === zone
          ? fine(one.name)
          : wrong(one.name, `zone ${one.zone ?? 'missing'} instead of ${zone}`),
      ),
      'node-zone-differs',
      () => listed([...new Set(zoned(cluster).map((m) => m.zone ?? ''))].sort()),
    ),
})

const podSubnets = defineCheck({
  id: 'nodes/pod-subnets',
  claim: 'every node has the pod subnet to which the routes point',
  needs: ['nodes'],
  steady: true,
  applies: (cluster) => cluster.network.plugin.kind === 'routed',
  judge: (cluster, observed) =>
    evaluateAll(
      perNode(nodes(cluster), observed, (one, machine) => {
        const desired = podCidrsOf(cluster, machine).join(' and ')
        const found = [one.podCidr ?? 'missing', one.ipv6PodCidr ?? []].flat().join(' and ')
        return found === desired
          ? fine(one.name)
          : wrong(one.name, `pod subnet ${found}, routes lead to ${desired}`)
      }),
      'node-pod-subnet-differs',
      () => `${nodes(cluster).length} subnets of ${cluster.network.podSubnet}`,
    ),
})

const versions = defineCheck({
  id: 'nodes/versions',
  claim: 'kubelet and kube-proxy of every node run the version in the file',
  needs: ['nodes', 'pods'],
  after: ['nodes/ready'],
  steady: true,
  requires: [withClusterFile],
  judge: (cluster, observed) => {
    const { kubernetesVersion: desired } = cluster
    const proxies = observed.pods.filter(
      (pod) => pod.namespace === 'kube-system' && pod.labels['k8s-app'] === 'kube-proxy',
    )

    const findings = perNode(nodes(cluster), observed, ({ name, kubeletVersion }) => {
      const { keep } = cluster.machines.find((machine) => machine.name === name) ?? {}
      const isKept =
        keep &&
        parseVersion(kubeletVersion).minor === parseVersion(keep.kubeletVersion ?? desired).minor
      if (kubeletVersion !== desired && !isKept) {
        return wrong(
          name,
          `kubelet runs ${kubeletVersion || 'an unknown version'} instead of ${desired}`,
        )
      }

      const isCurrent = proxies.some(
        (pod) =>
          pod.node === name &&
          pod.ready &&
          pod.images.some((image) => image.endsWith(`:${desired}`)),
      )

      return isCurrent || !hasKubeProxy(cluster)
        ? fine(name)
        : wrong(name, `kube-proxy ${desired} is not ready`)
    })

    return evaluateAll(
      findings,
      'node-version-differs',
      hasKubeProxy(cluster) ? desired : `${desired}; kube-proxy is not enabled`,
    )
  },
})

const pressure = defineCheck({
  id: 'nodes/pressure',
  claim: 'no node lacks disk space, memory or process IDs',
  needs: ['nodes'],
  advice: true,
  judge: (cluster, observed) =>
    evaluateAll(
      perNode(nodes(cluster), observed, (one) => {
        if (!one.pressure) return notSeen(one.name)
        return one.pressure.length > 0 ? wrong(one.name, listed(one.pressure)) : fine(one.name)
      }),
      'node-under-pressure',
      (all) => `on ${all.length} nodes`,
    ),
})

export const nodeChecks: readonly Check[] = [
  ready,
  initialised,
  zones,
  podSubnets,
  versions,
  pressure,
]
