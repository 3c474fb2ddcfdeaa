// Splits a change into parts that keep the cluster available, for example by letting new machines
// join before old ones leave. Each part has its own intermediate cluster spec, and becomes one
// round: a full pass of `apply`.

import { dirname, resolve } from 'node:path'
import { findMissingEtcdMembers } from '../../../config/immutable-fields.js'
import { keptMachines, verifiesKubelets } from '../../../features/takeover/model.js'
import { isTakeoverUnfinished } from '../../../features/takeover/operate/record.js'
import {
  type Cluster,
  etcdMachines,
  getTopology,
  isSameMachine,
  type MachineSpec,
} from '../../../model/cluster.js'
import { hasCoredns } from '../../../model/node.js'
import { setsClusterDns, withoutClusterDns } from '../../../render/cluster-dns.js'
import {
  findNewBalancers,
  findPreviousBalancers,
  withBalancers,
} from '../../access/balancer-changes.js'
import { type Target, withCurrentAccess } from '../../access/cluster-target.js'
import type { ChangeContext } from '../../change/context.js'
import { readApplied, readIntended, readPossibleSpecs } from '../../state/applied.js'
import {
  buildOverlapCluster,
  findMachinesLeavingEarly,
  type PreviousCluster,
} from '../machines/previous-machines.js'
import { buildQuotaOnlyCluster } from './full-etcd.js'
import type { ApplyScope, Round } from './round.js'

/** One part of a change. It ends with a complete cluster that serves users. */
export interface ChangePart {
  cluster: Cluster
  /** What happens in this part, for the plan. Empty if the change has only one. */
  aim: string
  /** Machines that leave in this part. */
  previous?: PreviousCluster
}

/**
 * The running cluster with the etcd members that it needs before its API servers can use them.
 * Everything else stays as it is. Undefined if etcd stays where it is, or if the members have
 * joined.
 */
const withNewMembers = async (
  running: Cluster,
  desired: Cluster,
  previous: PreviousCluster | undefined,
): Promise<Cluster | undefined> => {
  const movesEtcd =
    getTopology(running) !== getTopology(desired) &&
    !running.etcd.external &&
    !desired.etcd.external
  const newMembers = movesEtcd ? findMissingEtcdMembers(running, desired) : []
  if (newMembers.length === 0) return undefined

  const isLost = async (machine: MachineSpec): Promise<boolean> =>
    previous?.machines.some((other) => isSameMachine(machine, other)) === true &&
    !(await previous.responds(machine.name))

  const isMachineLost = await Promise.all(running.machines.map(isLost))
  const survivors = running.machines.filter((_, i) => !isMachineLost[i])

  const machines = survivors.map((machine): MachineSpec => {
    if (etcdMachines(running).includes(machine)) return machine

    const joinsEtcd = newMembers.some((member) => isSameMachine(machine, member))
    return joinsEtcd ? { ...machine, roles: [...machine.roles, 'etcd'] } : machine
  })

  const newMachines = newMembers.filter(
    (member) =>
      !survivors.some(({ name, address }) => name === member.name || address === member.address),
  )

  return {
    ...running,
    machines: [...machines, ...newMachines],
    etcd: { usedFrom: getTopology(running) === 'stacked' ? 'stacked' : 'external-etcd' },
  }
}

const withUnverifiedKubelets = (part: ChangePart): ChangePart => ({
  ...part,
  cluster: { ...part.cluster, keep: { ...part.cluster.keep, unverifiedKubelets: true } },
})

/**
 * Turns on kubelet verification in an extra, final part. API servers change before the workers, and
 * must not verify a kubelet before it has its new certificate.
 */
const deferKubeletVerification = (
  earlyParts: readonly ChangePart[],
  lastPart: ChangePart,
): ChangePart[] => {
  const aim = lastPart.aim || 'the nodes get the containerd and the kubelet of quorate'
  return [
    ...earlyParts.map(withUnverifiedKubelets),
    withUnverifiedKubelets({ ...lastPart, aim }),
    { cluster: lastPart.cluster, aim: 'the API servers verify the kubelets' },
  ]
}

/**
 * Splits a change into parts that run in order. New machines join before others leave. If etcd
 * moves between control planes and separate machines, its new members join first. Then one API
 * server after another uses them, and the previous members leave.
 */
export const splitChange = async (
  target: Target,
  previous: PreviousCluster | undefined,
): Promise<ChangePart[]> => {
  const [recordedSpecs, intended] = await Promise.all([
    readPossibleSpecs(target.state),
    readIntended(target.state),
  ])
  const [running] = recordedSpecs

  // An unfinished restore gives the data to all members, wherever they are, so none has to join
  // first.
  const clusterWithNewMembers =
    running && !intended?.restore
      ? await withNewMembers(withCurrentAccess(target.cluster, running), target.cluster, previous)
      : undefined
  const overlapCluster = previous && (await buildOverlapCluster(target, previous))

  // The members may have joined before an interruption, so compare with every recorded spec.
  const movesEtcd = recordedSpecs.some((spec) => getTopology(spec) !== getTopology(target.cluster))

  // New load balancers join before others lose the role. Otherwise, both would have the virtual IP.
  const oldBalancers = findPreviousBalancers(recordedSpecs, target.cluster)
  const movesBalancers =
    oldBalancers.length > 0 && findNewBalancers(recordedSpecs, target.cluster).length > 0

  const joinParts: ChangePart[] = []
  if (clusterWithNewMembers) {
    joinParts.push({ cluster: clusterWithNewMembers, aim: 'new etcd members join' })
  }
  if (overlapCluster) {
    const aim = movesEtcd ? 'the API servers use the new etcd members' : 'the new machines join'
    joinParts.push({ cluster: overlapCluster, aim })
  } else if (movesBalancers) {
    joinParts.push({ cluster: target.cluster, aim: 'the new load balancers join' })
  }

  const earlyParts = joinParts.map(({ aim, cluster }): ChangePart => {
    const part = { aim, cluster: withBalancers(cluster, oldBalancers) }
    const leavingMachines = previous && findMachinesLeavingEarly(part.cluster, previous)
    return leavingMachines ? { ...part, previous: leavingMachines } : part
  })

  const lastAims: string[] = []
  if (overlapCluster) lastAims.push('the other machines leave')
  else if (movesEtcd) lastAims.push('the API servers use them, and the previous members leave')
  if (movesBalancers) lastAims.push('the previous load balancers stop')

  const lastPart: ChangePart = { cluster: target.cluster, aim: lastAims.join(', ') }
  if (previous) {
    // The machines that have just joined must be serving too before others leave.
    lastPart.previous = { ...previous, before: joinParts.at(-1)?.cluster ?? previous.before }
  }

  if (running && keptMachines(running).length > 0 && verifiesKubelets(target.cluster)) {
    return deferKubeletVerification(earlyParts, lastPart)
  }
  return [...earlyParts, lastPart]
}

/**
 * Whether the add-ons must be ready before the kubelets get their first clusterDNS, because one of
 * them may be that name server. Pods have the DNS Service until then.
 */
const needsAddonsFirst = async ({ cluster, state }: Target): Promise<boolean> => {
  const { manifests = [], charts = [] } = cluster.addons ?? {}
  if (manifests.length + charts.length === 0 || !setsClusterDns(cluster)) return false
  if (!(await readApplied(state))) return false

  const recordedSpecs = await readPossibleSpecs(state)
  return recordedSpecs.every(
    (spec) => !setsClusterDns(spec) && hasCoredns(spec) === hasCoredns(cluster),
  )
}

/** Builds a round for each part of the change. The last round applies the desired cluster. */
export const buildClusterFileRounds = async (
  { target, baseline }: ChangeContext,
  previous: PreviousCluster | undefined,
  scope: ApplyScope,
): Promise<[Round, ...Round[]]> => {
  const { dataLost, absent, restore, replacesData, addons, onAccepted, hasRightNameServers } = scope
  const parts = scope.repair
    ? [{ cluster: target.cluster, aim: '' }]
    : await splitChange(target, previous)

  // A takeover, or a change with several parts, moves roles between live machines. Its outage is
  // measured by default.
  const movesRoles = (): boolean =>
    parts.some(({ aim }) => aim !== '') || isTakeoverUnfinished(baseline.takeover)
  const measure = scope.measure ?? (!scope.repair && movesRoles())

  const rounds = parts.map((part, i): Round => {
    const isLast = i === parts.length - 1
    const roundOptions = isLast
      ? { dataLost, absent, restore, replacesData, hasRightNameServers }
      : { goal: target.cluster }
    const aim = [i === 0 ? scope.aim : '', part.aim].filter(Boolean).join(', ')
    return { ...part, ...roundOptions, aim, addons, measure, onAccepted }
  })

  const isSingleRound = rounds.length === 1 && !previous
  if (addons === 'all' && isSingleRound && (await needsAddonsFirst(target))) {
    const aim = 'the add-ons start before the kubelets get clusterDNS'
    rounds.unshift({ cluster: withoutClusterDns(target.cluster), aim, addons, onAccepted })
  }

  const quotaOnlyCluster = scope.repair ? undefined : buildQuotaOnlyCluster(baseline)
  if (quotaOnlyCluster) {
    const aim = 'etcd accepts writes again'
    rounds.unshift({ cluster: quotaOnlyCluster, goal: target.cluster, aim, addons, onAccepted })
  }

  const directory = dirname(resolve(baseline.intent.file ?? 'cluster.yaml'))
  return rounds.map((round): Round => ({ ...round, directory })) as [Round, ...Round[]]
}
