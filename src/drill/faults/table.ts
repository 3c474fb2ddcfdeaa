import { isOlderVersion } from '../../base/version.js'
import type { Cluster } from '../../model/cluster.js'
import { findUnmetReason } from '../../model/condition.js'
import { type Problem, problem } from '../../model/problem.js'
import { managers } from '../../virtual-ip/managers.js'
import type { FaultSpec } from './fault.js'
import { findHostBlocker, findHostRisk, type HostsState } from './host-safety.js'
import { adaptToPowerSwitch, apiOnlyFaults } from './power/adapt-fault.js'
import { balancerFaults } from './table/balancer.js'
import { controlFaults } from './table/control.js'
import { controlPlaneFaults } from './table/control-plane.js'
import { etcdFaults } from './table/etcd.js'
import { machineFaults } from './table/machine.js'
import { networkFaults } from './table/network.js'
import { nodeFaults } from './table/node.js'
import { overloadFaults } from './table/overload.js'
import { storageFaults } from './table/storage.js'
import { adaptToVipManager, targetsOtherVipManager } from './vip-manager.js'

/**
 * All faults in drill order. The first and last entries are experimental controls: the first
 * verifies that nothing fails without a fault, the last ones that the drill detects an outage.
 */
export const faultTable: readonly FaultSpec[] = [
  ...controlFaults.filter((control) => control.control === 'must-hold'),
  ...etcdFaults,
  ...controlPlaneFaults,
  ...balancerFaults,
  ...nodeFaults,
  ...networkFaults,
  ...storageFaults,
  ...overloadFaults,
  ...machineFaults,
  ...controlFaults.filter((control) => control.control === 'must-fail'),
]

/** The quick profile: at least one fault of each category except overload, in a few minutes. */
export const quickFaults: readonly string[] = [
  'no-fault',
  'etcd-leader-kill',
  'apiserver-freeze',
  'proxy-kill',
  ...managers.map(({ faults }) => faults.quick),
  'control-plane-isolated',
  'etcd-wiped',
  'holder-power',
  'quorum-lost',
]

export interface FaultSelection {
  profile?: 'quick' | 'full'
  /**
   * Ids or categories. The controls are always included, because they verify that the drill detects
   * outages.
   */
  only?: readonly string[]
  /** On hosts, also run the control and the machine losses that break the quorum. */
  loseQuorum?: boolean
}

export interface ChosenFaults {
  faults: FaultSpec[]
  /** Excluded faults and the reasons, so that a report cannot suggest that they were drilled. */
  leftOut: { fault: FaultSpec; because: string }[]
  /** On hosts: the faults that run only because they were named. */
  risks: { id: string; because: string }[]
  problems: Problem[]
}

/** The kernel release by machine name, where known. */
export type KernelReleases = Readonly<Record<string, string>>

/** The reason why the kernel of a machine cannot inject a fault. Undefined if all can. */
const describeOutdatedKernel = (
  fault: FaultSpec,
  cluster: Cluster,
  kernels: KernelReleases,
): string | undefined => {
  const minimum = fault.minKernel?.(cluster)
  if (!minimum) return undefined

  const outdatedEntry = Object.entries(kernels).find(([, release]) =>
    isOlderVersion(release, minimum),
  )
  if (!outdatedEntry) return undefined

  const [machine, release] = outdatedEntry
  return `it needs Linux ${minimum} on all machines, and ${machine} has ${release}`
}

/**
 * On hosts, no fault in these categories runs by default, so naming the category counts as
 * requesting all its faults.
 */
const riskyCategories: readonly string[] = ['storage', 'overload', 'machine']

/** What limits the choice of faults on hosts, in addition to the cluster's configuration. */
export interface HostConstraints extends HostsState {
  /** Why the predicted outage is too long for a cluster with users. Undefined if it is not. */
  describeLongOutage?: (fault: FaultSpec) => string | undefined
}

const findRisk = (
  fault: FaultSpec,
  cluster: Cluster,
  hosts: HostConstraints,
): string | undefined => {
  if (fault.control) return undefined

  // Whoever supplies a power switch asks for the outage of a power loss.
  const longOutage =
    fault.mechanism.kind === 'power' ? undefined : hosts.describeLongOutage?.(fault)
  return findHostRisk(fault, cluster, hosts) ?? longOutage
}

const findExclusionOnHosts = (
  fault: FaultSpec,
  cluster: Cluster,
  { only = [], loseQuorum }: FaultSelection,
  hosts: HostConstraints,
): string | undefined => {
  const blocker = findHostBlocker(fault, cluster, hosts)
  if (blocker) return blocker
  if (only.includes(fault.id)) return undefined

  if (fault.id === 'quorum-lost') {
    return loseQuorum
      ? undefined
      : 'the API would reject all writes; on hosts, it runs only with --lose-quorum'
  }

  if (fault.id === 'control-planes-lost') {
    return 'the API would be gone for minutes; on hosts, it runs only if --only names it, with --lose-quorum'
  }

  if (only.includes(fault.category) && riskyCategories.includes(fault.category)) return undefined

  const risk = findRisk(fault, cluster, hosts)
  return risk && `${risk}; on hosts, it runs only if --only names it`
}

/** Whether the fault needs more than the kubeconfig, and quorate has nothing else. */
const lacksAccess = ({ id, victim }: FaultSpec, { observed }: Cluster): boolean =>
  observed?.apiOnly === true && victim !== 'nothing' && !apiOnlyFaults.full.includes(id)

const findUnmetRequirement = (fault: FaultSpec, cluster: Cluster): string | undefined =>
  findUnmetReason([fault.requires, ...(fault.alsoRequires ?? [])], cluster)

/**
 * Selects the faults of a drill. A lab allows more of them, because its machines can be controlled
 * from outside and have no users. Unknown names in the selection are returned as problems.
 */
export const chooseFaults = (
  cluster: Cluster,
  isLab: boolean,
  selection: FaultSelection,
  kernels: KernelReleases = {},
  hosts: HostConstraints = {},
): ChosenFaults => {
  const { profile = 'full', only = [] } = selection
  const problems = only
    .filter((name) => !faultTable.some((fault) => fault.id === name || fault.category === name))
    .map((name) => problem('unknown-fault', { name }))

  // One control must cause an outage, to show that the drill detects it. A lab with an etcd quorum
  // to lose uses `quorum-lost`. Otherwise, `probe-path-cut` disconnects only the drill's clients.
  const usesQuorumLossControl =
    isLab &&
    controlFaults.some(
      (control) => control.id === 'quorum-lost' && !findUnmetRequirement(control, cluster),
    )

  const quickIds = cluster.observed?.apiOnly ? apiOnlyFaults.quick : quickFaults

  const isSelected = ({ id, category, control }: FaultSpec): boolean => {
    if (only.includes(id)) return true
    if (id === 'probe-path-cut') return !usesQuorumLossControl
    if (control) return true
    if (only.length > 0) return only.includes(category)
    return profile === 'full' || quickIds.includes(id)
  }

  const isIrrelevant = (fault: FaultSpec): boolean => {
    if (fault.replacesPowerLoss && (isLab || hosts.hasPowerSwitch)) return true
    return targetsOtherVipManager(fault, cluster) || lacksAccess(fault, cluster)
  }

  const result: ChosenFaults = { faults: [], leftOut: [], risks: [], problems }
  for (const entry of faultTable.filter(isSelected)) {
    const fault = hosts.hasPowerSwitch ? adaptToPowerSwitch(entry, cluster) : entry
    if (!only.includes(fault.id) && isIrrelevant(fault)) continue

    const exclusion =
      (lacksAccess(fault, cluster) ? 'it needs SSH access to the machines' : undefined) ??
      findUnmetRequirement(fault, cluster) ??
      (isLab ? undefined : findExclusionOnHosts(fault, cluster, selection, hosts)) ??
      describeOutdatedKernel(fault, cluster, kernels)
    if (exclusion) {
      result.leftOut.push({ fault, because: exclusion })
      continue
    }

    result.faults.push(adaptToVipManager(fault, cluster))

    const risk = isLab ? undefined : findRisk(fault, cluster, hosts)
    if (risk) result.risks.push({ id: fault.id, because: risk })
  }

  return result
}
