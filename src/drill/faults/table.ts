import { isOlderKernel } from '../../base/kernel.js'
import type { Cluster } from '../../model/cluster.js'
import { lackOf } from '../../model/condition.js'
import { type Problem, problem } from '../../model/problem.js'
import { managers } from '../../virtual-ip/managers.js'
import { fitToManager, isOfOtherManager } from './by-manager.js'
import type { FaultSpec } from './fault.js'
import { type HostsNow, harmOf, obstacleOf } from './on-hosts.js'
import { balancerFaults } from './table/balancer.js'
import { controls } from './table/control.js'
import { controlPlaneFaults } from './table/control-plane.js'
import { etcdFaults } from './table/etcd.js'
import { machineFaults } from './table/machine.js'
import { networkFaults } from './table/network.js'
import { nodeFaults } from './table/node.js'
import { overloadFaults } from './table/overload.js'
import { storageFaults } from './table/storage.js'

/**
 * All faults of a drill, between controls. The first control proves that nothing fails without a
 * fault, the last ones that an outage is detected.
 */
export const faultTable: readonly FaultSpec[] = [
  ...controls.filter((control) => control.control === 'must-hold'),
  ...etcdFaults,
  ...controlPlaneFaults,
  ...balancerFaults,
  ...nodeFaults,
  ...networkFaults,
  ...storageFaults,
  ...overloadFaults,
  ...machineFaults,
  ...controls.filter((control) => control.control === 'must-fail'),
]

/** At least one fault of each kind except overload, in a few minutes. */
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

export interface Selection {
  profile?: 'quick' | 'full'
  /**
   * Ids or categories. The controls are always included, because they prove that the drill detects
   * outages.
   */
  only?: readonly string[]
  /** On hosts, also run the control that takes the quorum of etcd away. */
  loseQuorum?: boolean
}

export interface Chosen {
  faults: FaultSpec[]
  /** Excluded faults and the reasons, so that a report cannot suggest that they were drilled. */
  leftOut: { fault: FaultSpec; because: string }[]
  /** On hosts: the faults that run only because they were named. */
  risks: { id: string; because: string }[]
  problems: Problem[]
}

/** The version of Linux on each machine, as far as it is known. */
export type Kernels = Readonly<Record<string, string>>

/** The reason why the kernel of a machine cannot inject a fault. Undefined if all can. */
const lackOfKernel = (fault: FaultSpec, cluster: Cluster, kernels: Kernels): string | undefined => {
  const least = fault.leastKernel?.(cluster)
  const old = least && Object.entries(kernels).find(([, release]) => isOlderKernel(release, least))
  return old && `it needs Linux ${least.join('.')} on all machines, and ${old[0]} has ${old[1]}`
}

/**
 * On hosts, none of their faults runs unasked, so the name of the category is a request for all of
 * them.
 */
const riskyCategories: readonly string[] = ['storage', 'overload', 'machine']

/** What decides on hosts, beside the cluster itself. */
export interface OnHosts extends HostsNow {
  /** Why the predicted outage is too long for a cluster with users. Undefined if it is not. */
  lasting?: (fault: FaultSpec) => string | undefined
}

const riskOf = (fault: FaultSpec, cluster: Cluster, hosts: OnHosts): string | undefined =>
  fault.control ? undefined : (harmOf(fault, cluster, hosts) ?? hosts.lasting?.(fault))

const reasonOnHosts = (
  fault: FaultSpec,
  cluster: Cluster,
  { only = [], loseQuorum }: Selection,
  hosts: OnHosts,
): string | undefined => {
  const obstacle = obstacleOf(fault, cluster, hosts)
  if (obstacle || only.includes(fault.id)) return obstacle
  if (fault.id === 'quorum-lost') {
    return loseQuorum
      ? undefined
      : 'the API would reject all writes; on hosts, it runs only with --lose-quorum'
  }

  if (only.includes(fault.category) && riskyCategories.includes(fault.category)) return undefined

  const harm = riskOf(fault, cluster, hosts)
  return harm && `${harm}; on hosts, it runs only if --only names it`
}

/**
 * Selects the faults of a drill. `lab` = the machines can be accessed from outside, and have no
 * users. An unknown name is a problem.
 */
export const chooseFaults = (
  cluster: Cluster,
  lab: boolean,
  selection: Selection,
  kernels: Kernels = {},
  hosts: OnHosts = {},
): Chosen => {
  const { profile = 'full', only = [] } = selection
  const problems = only
    .filter((name) => !faultTable.some((fault) => fault.id === name || fault.category === name))
    .map((name) => problem('unknown-fault', { name }))
  const lackFor = (fault: FaultSpec): string | undefined =>
    lackOf([fault.requires, ...(fault.alsoRequires ?? [])], cluster)

  // A lab can afford a real outage as its control, if it has a quorum to lose.
  const losesQuorum =
    lab && controls.some((control) => control.id === 'quorum-lost' && !lackFor(control))

  const isSelected = ({ id, category, control }: FaultSpec): boolean => {
    if (control) return !losesQuorum || id !== 'probe-path-cut' || only.includes(id)
    return only.length > 0
      ? only.includes(id) || only.includes(category)
      : profile === 'full' || quickFaults.includes(id)
  }

  const chosen: Chosen = { faults: [], leftOut: [], risks: [], problems }
  for (const fault of faultTable.filter(isSelected)) {
    const isNamed = only.includes(fault.id)
    if (!isNamed && isOfOtherManager(fault, cluster)) continue

    const because =
      lackFor(fault) ??
      (lab ? undefined : reasonOnHosts(fault, cluster, selection, hosts)) ??
      lackOfKernel(fault, cluster, kernels)
    if (because) chosen.leftOut.push({ fault, because })
    else chosen.faults.push(fitToManager(fault, cluster))

    const risk = lab || because ? undefined : riskOf(fault, cluster, hosts)
    if (risk) chosen.risks.push({ id: fault.id, because: risk })
  }

  return chosen
}
