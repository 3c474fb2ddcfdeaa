// Warns if the pod subnet has too few CIDRs for the nodes, or a node's CIDR too few addresses for
// its pods.

import { parseCidr } from '../../base/ipv4.js'
import { type Cluster, nodes } from '../../model/cluster.js'
import { type FieldPath, type Finding, formatConfigPath, warningAt } from '../finding.js'
import { machinePath, type Rule } from './rule.js'

const unlessOwnAddresses = 'unless your network plugin assigns addresses by itself'

/** The prefix length of a node's part of the pod subnet. Undefined if nodes get none. */
const getNodeMaskSize = ({ network, extraArgs }: Cluster): number | undefined => {
  if (network.plugin.kind === 'routed') return 24

  const flags = extraArgs?.controllerManager ?? {}
  if (/^(false|f|0)$/i.test(flags['allocate-node-cidrs'] ?? '')) return undefined

  return (
    Number(flags['node-cidr-mask-size-ipv4'] ?? flags['node-cidr-mask-size'] ?? 24) || undefined
  )
}

/**
 * With the user's plugin, the controller manager divides the subnet. Only a warning, because
 * Calico, for example, ignores the nodes' pod CIDRs.
 */
export const podCidrForEachNode: Rule = ({ cluster }) => {
  const { podSubnet: subnet, plugin } = cluster.network
  const pods = parseCidr(subnet)
  const size = getNodeMaskSize(cluster)
  const clusterNodes = nodes(cluster)
  if (plugin.kind === 'routed' || !pods || !size) return []

  const cidrCount = Math.floor(2 ** (size - pods.length))
  const nodeWithoutCidr = clusterNodes[cidrCount]
  if (!nodeWithoutCidr) return []

  const consequence =
    size < pods.length
      ? 'the controller manager will not start'
      : `pods will not start on such a node, ${unlessOwnAddresses}`
  const length = size - Math.ceil(Math.log2(clusterNodes.length))
  const alternative =
    'raise node-cidr-mask-size-ipv4 in spec.controlPlane.extraArgs.controllerManager'

  return [
    warningAt('pod-subnet-too-small', ['spec', 'network', 'podSubnet'], {
      subnet,
      size,
      name: nodeWithoutCidr.name,
      why: consequence,
      length,
      instead: alternative,
    }),
  ]
}

/**
 * The scheduler fills a node up to maxPods, whether or not addresses are left, so maxPods must fit
 * in the node's CIDR.
 */
export const addressForEachPod: Rule = ({ cluster }) => {
  const size = getNodeMaskSize(cluster)
  if (!size) return []

  // host-local reserves the network, gateway and broadcast addresses.
  const addressCount = 2 ** (32 - size) - 3
  const exception = cluster.network.plugin.kind === 'routed' ? '' : `, ${unlessOwnAddresses}`
  const expected = `at most ${addressCount}: further pods get no address in the /${size} of their node and will not start${exception}`

  const findings = new Map<string, Finding>()
  for (const machine of nodes(cluster)) {
    const kubeletPath = machinePath(cluster.machines.indexOf(machine), 'kubelet')
    const byPrecedence: [FieldPath, unknown][] = [
      [[...kubeletPath, 'extraArgs', 'max-pods'], machine.kubelet?.extraArgs?.['max-pods']],
      [['spec', 'kubelet', 'extraArgs', 'max-pods'], cluster.kubelet?.extraArgs?.['max-pods']],
      [[...kubeletPath, 'config', 'maxPods'], machine.kubelet?.config?.maxPods],
      [['spec', 'kubelet', 'config', 'maxPods'], cluster.kubelet?.config?.maxPods],
    ]

    const [path = [], value] = byPrecedence.find(([, setting]) => setting !== undefined) ?? []
    const field = formatConfigPath(path)
    const maxPods = Number(value)
    if (maxPods > addressCount) {
      findings.set(
        field,
        warningAt('invalid-node-setting', path, { field, found: maxPods, expected }),
      )
    }
  }

  return [...findings.values()]
}
