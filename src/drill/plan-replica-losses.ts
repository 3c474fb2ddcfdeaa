// Aims the power faults of a drill at the probed applications, and adds them to a quick drill.

import type { ClusterObjects } from '../impact/objects.js'
import { type Cluster, type MachineSpec, nodes, workers } from '../model/cluster.js'
import type { FaultSpec } from './faults/fault.js'
import type { HostsState } from './faults/host-safety.js'
import { findLossRefusal } from './faults/machine-loss.js'
import { chooseFaults, type FaultSelection, faultTable } from './faults/table.js'
import { chooseReplicaLosses, type ReplicaLoss } from './replica-losses.js'
import { listReplicaMachines } from './report/application-hits.js'
import type { ApplicationFacts } from './report/application-report.js'

export const workerPowerId = 'worker-power'

/** Where the probed applications and all other pods run. */
export interface Placement {
  applications: readonly ApplicationFacts[]
  objects: ClusterObjects
  /** The losses that the user has confirmed. No others are chosen, even if replicas have moved. */
  confirmedLosses?: readonly ReplicaLoss[] | undefined
}

export interface ReplicaLossContext {
  cluster: Cluster
  isLab: boolean
  selection: FaultSelection
  hostsState: HostsState
  /** The faults that the drill runs in any case. */
  faults: readonly FaultSpec[]
}

export interface PlannedReplicaLoss extends ReplicaLoss {
  spec: FaultSpec
  /** Why it must not run. */
  refusal?: string | undefined
}

/** Returns a function that gives the fault which turns a node off, and any reason against it. */
const createFaultFinder = ({
  cluster,
  isLab,
  selection,
  hostsState,
  faults,
}: ReplicaLossContext) => {
  const { localMachines, hasPowerSwitch } = hostsState
  const fullDrill = chooseFaults(cluster, isLab, {}, {}, { ...hostsState, hasPowerSwitch: true })

  const findRefusal = (name: string, id: string): string | undefined => {
    if (!isLab && !hasPowerSwitch) return 'it needs --power-off and --power-on'
    if (!nodes(cluster).some((node) => node.name === name)) return `${name} is no longer a node`

    const isSelected = faults.some((fault) => fault.id === id)
    const exclusion = fullDrill.leftOut.find(({ fault }) => fault.id === id)?.because
    if (exclusion && !isSelected) return exclusion

    const permissions = { localMachines, loseQuorum: selection.loseQuorum }
    return isLab ? undefined : findLossRefusal([name], cluster, permissions)
  }

  return (name: string): Pick<PlannedReplicaLoss, 'spec' | 'refusal'> => {
    const isReserved = cluster.machines.some(
      (machine) => machine.name === name && !machine.roles.includes('worker'),
    )
    const id = isReserved ? 'machine-power' : workerPowerId
    const spec = [...faults, ...fullDrill.faults, ...faultTable].find((fault) => fault.id === id)
    if (!spec) throw new Error(`the table has no fault ${id}`)

    return { spec, refusal: findRefusal(name, id) }
  }
}

/**
 * The losses with which each application loses a replica. A quick drill takes any node, and one
 * that selects `worker-power` takes workers. `impossible` has a refused loss for each application
 * of whose nodes none may be lost.
 */
export const planReplicaLosses = (
  context: ReplicaLossContext,
  { applications, objects, confirmedLosses }: Placement,
): { chosen: PlannedReplicaLoss[]; impossible: PlannedReplicaLoss[] } => {
  const { cluster, faults, selection } = context
  const hasNamedFaults = (selection.only ?? []).length > 0
  const isQuick = selection.profile === 'quick' && !hasNamedFaults
  if (!isQuick && !faults.some(({ id }) => id === workerPowerId))
    return { chosen: [], impossible: [] }

  const findFault = createFaultFinder(context)
  const candidates = isQuick ? nodes(cluster) : workers(cluster)
  const isAllowed = ({ name }: MachineSpec): boolean => findFault(name).refusal === undefined
  const allowedNodes = candidates.filter(isAllowed)

  const chosenLosses = confirmedLosses ?? chooseReplicaLosses(allowedNodes, applications, objects)
  // The whole drill loses every machine later, so one aimed loss is enough.
  const losses = isQuick || hasNamedFaults ? chosenLosses : chosenLosses.slice(0, 1)

  const unreachedApplications = applications.filter(
    (facts) => !allowedNodes.some(({ name }) => listReplicaMachines(facts).includes(name)),
  )
  const withFault = (loss: ReplicaLoss): PlannedReplicaLoss => ({
    ...loss,
    ...findFault(loss.machine),
  })

  return {
    chosen: losses.map(withFault),
    impossible: chooseReplicaLosses(candidates, unreachedApplications, {}).map(withFault),
  }
}
