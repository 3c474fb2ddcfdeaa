// Decides which machines a drill may take away from a cluster with users.

import {
  balancers,
  type Cluster,
  controlPlanes,
  etcdMachines,
  hasAnyVirtualIp,
  type MachineSpec,
  quorumSize,
} from '../../model/cluster.js'
import type { FaultSpec } from './fault.js'
import { listVictimCandidates } from './host-safety.js'

/** Empty unless the fault runs once per zone or machine. */
export interface FaultLocation {
  zone?: string
  machine?: string
}

export interface LossPermissions {
  /** The machines that quorate itself runs on. */
  localMachines?: readonly string[] | undefined
  /** The operator accepts that the API stops. */
  loseQuorum?: boolean | undefined
}

export const isMachineLoss = ({ mechanism, replacesPowerLoss }: FaultSpec): boolean =>
  mechanism.kind === 'power' || replacesPowerLoss === true

/** The names of the machines that a fault takes away, for each choice that it can make. */
export const listVictimSets = (
  fault: FaultSpec,
  cluster: Cluster,
  { zone, machine }: FaultLocation,
): string[][] => {
  if (machine !== undefined) return [[machine]]

  const names = listVictimCandidates(fault, cluster)
    .filter((candidate) => zone === undefined || candidate.zone === zone)
    .map(({ name }) => name)
  const losesAll = zone !== undefined || fault.victim === 'every control plane'

  return losesAll ? [names] : names.map((name) => [name])
}

/** What the API would lack without these machines. */
const findLostRedundancy = (victims: readonly string[], cluster: Cluster): string | undefined => {
  const keepsFewer = (
    machines: readonly MachineSpec[],
    needed = quorumSize(machines.length),
  ): boolean => {
    const remaining = machines.filter(({ name }) => !victims.includes(name))
    return machines.length > 0 && remaining.length < needed
  }

  if (keepsFewer(controlPlanes(cluster))) return 'no majority of the control planes'
  if (keepsFewer(etcdMachines(cluster))) return 'no majority of the etcd members'
  if (hasAnyVirtualIp(cluster) && keepsFewer(balancers(cluster), 1)) return 'no load balancer'

  return cluster.hosted && findLostRedundancy(victims, cluster.hosted.host)
}

/** Why these machines must not be lost together. Undefined if they may. */
export const findLossRefusal = (
  victims: readonly string[],
  cluster: Cluster,
  { localMachines = [], loseQuorum }: LossPermissions,
): string | undefined => {
  const localMachine = victims.find((name) => localMachines.includes(name))
  if (localMachine) return `quorate itself runs on ${localMachine}`

  const lostRedundancy = findLostRedundancy(victims, cluster)
  if (!lostRedundancy || loseQuorum) return undefined

  return `without ${victims.join(', ')}, ${lostRedundancy} is left; it runs only with --lose-quorum`
}
