// Health checks that compare the Node objects with the machines in the cluster file.

import { listPodCidrs } from '../config/pod-cidr.js'
import { parseVersion } from '../config/versions.js'
import { type Cluster, type MachineSpec, nodes } from '../model/cluster.js'
import { hasCloudProvider, hasKubeProxy, uninitializedTaint } from '../model/node.js'
import type { NodeFacts, Observed } from '../model/observed.js'
import {
  type Check,
  defineCheck,
  evaluateFindings,
  type Finding,
  findingFailed,
  findingOk,
  findingUnknown,
  formatNameList,
  withNote,
} from './check.js'
import { needsClusterFile } from './requirements.js'

const inspectNodes = (
  machines: readonly MachineSpec[],
  observed: Observed,
  inspect: (facts: NodeFacts, machine: MachineSpec) => Finding,
): Finding[] =>
  machines.map((machine) => {
    const facts = observed.nodes.find((node) => node.name === machine.name)
    return facts
      ? inspect(facts, machine)
      : findingFailed(machine.name, 'is not registered as a node')
  })

const isUninitialised = ({ taints }: NodeFacts): boolean =>
  taints?.includes(uninitializedTaint.key) === true

/** Says which nodes still have the taint of the cloud controller. */
const describeUninitialisedNodes = (observed: Observed): string | undefined => {
  const names = observed.nodes.filter(isUninitialised).map(({ name }) => name)
  return names.length > 0
    ? `no ordinary pod runs on ${formatNameList(names)} until your cloud controller manager has initialised them`
    : undefined
}

const readyCheck = defineCheck({
  id: 'nodes/ready',
  description: 'every machine that runs pods is a Ready node',
  needs: ['nodes'],
  evaluate: (cluster, observed) => {
    const findings = inspectNodes(nodes(cluster), observed, (node) => {
      if (node.ready) return findingOk(node.name)
      return findingFailed(node.name, `node is not Ready (${node.reason || 'no reason'})`, {
        data: { component: 'kubelet' },
      })
    })

    const evidence = `${findings.length} of ${findings.length} Ready`
    const evaluation = evaluateFindings(findings, 'node-not-ready', evidence)
    return withNote(evaluation, describeUninitialisedNodes(observed))
  },
})

/** Only advisory, because the controller can be installed only after the cluster is up. */
const cloudCheck = defineCheck({
  id: 'nodes/cloud',
  description: 'the cloud controller manager has initialised every node',
  needs: ['nodes'],
  isAdvisory: true,
  applies: hasCloudProvider,
  evaluate: (cluster, observed) => {
    const findings = inspectNodes(nodes(cluster), observed, (node) => {
      if (isUninitialised(node)) {
        return findingFailed(node.name, 'waits for the cloud controller manager')
      }
      return node.providerId ? findingOk(node.name) : findingFailed(node.name, 'has no provider ID')
    })

    const evidence = `${findings.length} of ${findings.length} nodes`
    return evaluateFindings(findings, 'node-not-initialised', evidence)
  },
})

const listZonedNodes = (cluster: Cluster): MachineSpec[] =>
  nodes(cluster).filter((node) => node.zone)

const zonesCheck = defineCheck({
  id: 'nodes/zones',
  description: 'every node has the zone in the file',
  needs: ['nodes'],
  steady: true,
  applies: (cluster) => listZonedNodes(cluster).length > 0,
  requires: [needsClusterFile],
  evaluate: (cluster, observed) => {
    const machines = listZonedNodes(cluster)
    const findings = inspectNodes(machines, observed, (node, { zone = '' }) => {
      if (node.zone === zone) return findingOk(node.name)
      return findingFailed(node.name, `zone ${node.zone ?? 'missing'} instead of ${zone}`)
    })

    const zoneNames = [...new Set(machines.map(({ zone }) => zone ?? ''))].sort()
    return evaluateFindings(findings, 'node-zone-differs', formatNameList(zoneNames))
  },
})

const podSubnetsCheck = defineCheck({
  id: 'nodes/pod-subnets',
  description: 'every node has the pod subnet to which the routes point',
  needs: ['nodes'],
  steady: true,
  applies: (cluster) => cluster.network.plugin.kind === 'routed',
  evaluate: (cluster, observed) => {
    const findings = inspectNodes(nodes(cluster), observed, (node, machine) => {
      const desiredCidrs = listPodCidrs(cluster, machine).join(' and ')
      const actualCidrs = [node.podCidr ?? 'missing', node.ipv6PodCidr ?? []].flat().join(' and ')
      if (actualCidrs === desiredCidrs) return findingOk(node.name)

      return findingFailed(node.name, `pod subnet ${actualCidrs}, routes lead to ${desiredCidrs}`)
    })

    const evidence = `${findings.length} subnets of ${cluster.network.podSubnet}`
    return evaluateFindings(findings, 'node-pod-subnet-differs', evidence)
  },
})

const versionsCheck = defineCheck({
  id: 'nodes/versions',
  description: 'kubelet and kube-proxy of every node run the version in the file',
  needs: ['nodes', 'pods'],
  after: ['nodes/ready'],
  steady: true,
  requires: [needsClusterFile],
  evaluate: (cluster, observed) => {
    const { kubernetesVersion: desiredVersion } = cluster
    const proxyPods = observed.pods.filter(
      (pod) => pod.namespace === 'kube-system' && pod.labels['k8s-app'] === 'kube-proxy',
    )

    const findings = inspectNodes(
      nodes(cluster),
      observed,
      ({ name, kubeletVersion }, { keep }) => {
        // A node taken over from kubeadm may keep its kubelet (`keep`). Then only the minor version
        // has to match.
        const isKeptVersion =
          keep &&
          parseVersion(kubeletVersion).minor ===
            parseVersion(keep.kubeletVersion ?? desiredVersion).minor
        if (kubeletVersion !== desiredVersion && !isKeptVersion) {
          return findingFailed(
            name,
            `kubelet runs ${kubeletVersion || 'an unknown version'} instead of ${desiredVersion}`,
          )
        }

        const hasCurrentProxy = proxyPods.some(
          (pod) =>
            pod.node === name &&
            pod.ready &&
            pod.images.some((image) => image.endsWith(`:${desiredVersion}`)),
        )

        return hasCurrentProxy || !hasKubeProxy(cluster)
          ? findingOk(name)
          : findingFailed(name, `kube-proxy ${desiredVersion} is not ready`)
      },
    )

    return evaluateFindings(
      findings,
      'node-version-differs',
      hasKubeProxy(cluster) ? desiredVersion : `${desiredVersion}; kube-proxy is not enabled`,
    )
  },
})

const pressureCheck = defineCheck({
  id: 'nodes/pressure',
  description: 'no node lacks disk space, memory or process IDs',
  needs: ['nodes'],
  isAdvisory: true,
  evaluate: (cluster, observed) => {
    const findings = inspectNodes(nodes(cluster), observed, (node) => {
      if (!node.pressure) return findingUnknown(node.name)

      const conditions = node.pressure.map((type) => {
        const message = node.pressureMessages?.[type]
        return message ? `${type} (${message})` : type
      })
      return conditions.length > 0
        ? findingFailed(node.name, formatNameList(conditions))
        : findingOk(node.name)
    })

    return evaluateFindings(findings, 'node-under-pressure', `on ${findings.length} nodes`)
  },
})

export const nodeChecks: readonly Check[] = [
  readyCheck,
  cloudCheck,
  zonesCheck,
  podSubnetsCheck,
  versionsCheck,
  pressureCheck,
]
