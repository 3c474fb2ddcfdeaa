// A new pod is the test of a node's new binaries. While the network changes, a new pod may work
// only when the whole change has ended. So the two changes must not start together.

import { isDeepStrictEqual } from 'node:util'
import { getPodNetworkMode } from '../../../features/pod-network/model.js'
import { releasedMachines } from '../../../features/takeover/model.js'
import type { Cluster } from '../../../model/cluster.js'
import { hasCoredns, hasKubeProxy } from '../../../model/node.js'
import { type Problem, problem } from '../../../model/problem.js'
import type { Baseline } from '../../change/baseline.js'
import { findPreviousHosts } from '../../change/previous-hosts.js'
import { hasComponentDown } from '../../change/tolerated-failures.js'

const networkSettings: Readonly<Record<string, (cluster: Cluster) => unknown>> = {
  'spec.balancer': ({ balancer }) => balancer,
  'spec.endpoint.address': ({ endpoint }) => endpoint.address,
  'spec.endpoint.port': ({ endpoint }) => endpoint.port,
  'spec.network.plugin': ({ network }) => network.plugin.kind,
  'spec.network.encapsulation': (cluster) => getPodNetworkMode(cluster) === 'vxlan',
  'spec.dns.enabled': hasCoredns,
  'spec.kubeProxy.enabled': hasKubeProxy,
}

/** The fields in which two clusters differ, of those that interrupt new pods while they change. */
export const listNetworkChanges = (from: Cluster, to: Cluster): string[] =>
  Object.entries(networkSettings)
    .filter(([, getValue]) => !isDeepStrictEqual(getValue(from), getValue(to)))
    .map(([field]) => field)

/** Whether the nodes get another version, or give up the binaries that they kept in a takeover. */
export const changesBinaries = (from: Cluster, to: Cluster): boolean =>
  from.kubernetesVersion !== to.kubernetesVersion || releasedMachines(from, to).length > 0

/** During an unfinished upgrade, another network may be the way to do without a failed machine. */
const mayReplaceFailedMachine = (baseline: Baseline): boolean => {
  const { cluster, applied, intended, intent } = baseline
  return Boolean(intent.machines) || findPreviousHosts(cluster, applied, intended).length > 0
}

/**
 * Refuses to change the network and the binaries together. A change that has begun may continue or
 * go back, and a repair is never refused.
 */
export const validateNetworkChange = (baseline: Baseline): Problem[] => {
  const { cluster, applied, files: recordedSpecs } = baseline
  if (!applied || hasComponentDown(baseline)) return []

  const running = applied.cluster
  const upgradeSpec = recordedSpecs.findLast((spec) => changesBinaries(running, spec))
  if (!upgradeSpec && !changesBinaries(running, cluster)) return []

  const changes = recordedSpecs.map((spec) => listNetworkChanges(spec, cluster))
  const isRecorded = changes.some((fields) => fields.length === 0)
  if (upgradeSpec && (isRecorded || mayReplaceFailedMachine(baseline))) return []

  const fields = [...new Set(changes.flat())].join(', ')
  if (!fields) return []

  const advice = upgradeSpec
    ? `undo the edit of ${fields}, and finish the upgrade`
    : `change the network first, with the binaries of ${running.kubernetesVersion} as they are`
  const next = upgradeSpec ? 'edit the file again' : 'upgrade'
  return [problem('network-change-in-upgrade', { fields, advice, next })]
}
