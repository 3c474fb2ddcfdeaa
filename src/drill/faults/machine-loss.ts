// Decides which machines a drill may take away from a cluster with users.

import { isLoopback, parseLenientUrl } from '../../doctor/formats/url.js'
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

/** Whether a control plane without the role `etcd` may still run a member. */
const mayHideMembers = (cluster: Cluster): boolean => {
  const { etcd, observed } = cluster
  if (etcd.external) {
    const hosts = etcd.external.endpoints.map((url) => parseLenientUrl(url)?.host ?? '')
    return controlPlanes(cluster).some(({ address }) =>
      hosts.some((host) => host === address || isLoopback(host)),
    )
  }
  if (!observed || observed.etcdMemberCount !== undefined) return false

  const members = etcdMachines(cluster)
  return members.length === 0 || members.some(({ roles }) => roles.includes('control-plane'))
}

/** The names of the machines that run an etcd member, or may. */
export const listPossibleMembers = (cluster: Cluster): string[] =>
  [...etcdMachines(cluster), ...(mayHideMembers(cluster) ? controlPlanes(cluster) : [])].map(
    ({ name }) => name,
  )

/** What the API would lack without these machines. */
const findLostRedundancy = (victims: readonly string[], cluster: Cluster): string | undefined => {
  const countLost = (machines: readonly MachineSpec[]): number =>
    machines.filter(({ name }) => victims.includes(name)).length
  const losesAll = (machines: readonly MachineSpec[]): boolean =>
    machines.length > 0 && countLost(machines) === machines.length
  const losesMajority = (machines: readonly MachineSpec[], total = machines.length): boolean =>
    total > 0 && total - countLost(machines) < quorumSize(total)

  const losesQuorum = losesMajority(etcdMachines(cluster), cluster.observed?.etcdMemberCount)
  if (losesMajority(controlPlanes(cluster))) {
    if (losesQuorum) return 'no majority of the control planes'
    if (losesAll(controlPlanes(cluster))) return 'no control plane'
    if (mayHideMembers(cluster)) return 'no majority of the control planes, which may run etcd,'
  }

  if (losesQuorum) return 'no majority of the etcd members'
  if (hasAnyVirtualIp(cluster) && losesAll(balancers(cluster))) return 'no load balancer'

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
