import type { Cluster } from '../../../model/cluster.js'
import type { Discovery } from '../../../model/discovery.js'
import type { Problem } from '../../../model/problem.js'
import { hasKubelet, listUnmanagedNodes, toStaleNodeProblem } from '../../../observe/stale-nodes.js'
import {
  findStrayManifests,
  listStaticPods,
  toStrayManifestProblem,
} from '../../../observe/stray-manifests.js'

/** Warnings of the stray manifests and stale Nodes that the takeover of `cluster` would meet. */
export const findLeftovers = ({ hosts, api }: Discovery, cluster: Cluster): Problem[] => {
  const warnings = cluster.machines.flatMap((machine) => {
    const files = hosts.find(({ name }) => name === machine.name)?.files ?? []
    const strays = findStrayManifests(files, listStaticPods(machine))
    return strays ? [toStrayManifestProblem(cluster, machine.name, strays, 'warning')] : []
  })

  const unmanagedNodes = listUnmanagedNodes(api?.nodes ?? [], [cluster])
  const staleNodes = unmanagedNodes.filter((node) => !hasKubelet(node))
  if (staleNodes.length > 0) warnings.push(toStaleNodeProblem(cluster, staleNodes))

  return warnings
}
