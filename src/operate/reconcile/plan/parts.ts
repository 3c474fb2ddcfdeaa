import { missingMembers } from '../../../config/fixed-fields.js'
import { keptMachines, verifiesKubelets } from '../../../features/takeover/model.js'
import { isUnfinished } from '../../../features/takeover/operate/record.js'
import {
  type Cluster,
  etcdMachines,
  getTopology,
  type MachineSpec,
  sameMachine,
} from '../../../model/cluster.js'
import { newBalancers, previousBalancers, withBalancers } from '../../access/former-balancers.js'
import { reachedAs, type Target } from '../../access/place.js'
import type { Context } from '../../change/context.js'
import { possibleFiles, readIntended } from '../../state/applied.js'
import {
  clusterWithBoth,
  leavingBefore,
  type PreviousCluster,
} from '../machines/previous-machines.js'
import type { Round, Scope } from './round.js'

/** One part of a change. It ends with a complete cluster that serves users. */
export interface Part {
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
  const isMove =
    getTopology(running) !== getTopology(desired) &&
    !running.etcd.external &&
    !desired.etcd.external
  const missing = isMove ? missingMembers(running, desired) : []
  if (missing.length === 0) return undefined

  const isGone = async (machine: MachineSpec): Promise<boolean> =>
    previous?.machines.some((other) => sameMachine(machine, other)) === true &&
    !(await previous.responds(machine.name))

  const gone = await Promise.all(running.machines.map(isGone))
  const staying = running.machines.filter((_, i) => !gone[i])
  const machines = staying.map((one): MachineSpec => {
    const joins =
      !etcdMachines(running).includes(one) && missing.some((other) => sameMachine(one, other))
    return joins ? { ...one, roles: [...one.roles, 'etcd'] } : one
  })

  const added = missing.filter(
    (one) => !staying.some((other) => other.name === one.name || other.address === one.address),
  )

  return {
    ...running,
    machines: [...machines, ...added],
    etcd: { usedFrom: getTopology(running) === 'stacked' ? 'stacked' : 'external-etcd' },
  }
}

/**
 * The parts of a change, in their order. New machines join before others leave. If etcd moves
 * between control planes and separate machines, its new members join first. Then one API server
 * after another uses them, and the previous members leave.
 */
export const partsOf = async (
  target: Target,
  previous: PreviousCluster | undefined,
): Promise<Part[]> => {
  const [files, intended] = await Promise.all([
    possibleFiles(target.state),
    readIntended(target.state),
  ])
  const [running] = files

  // An unfinished restore gives the data to all members, wherever they are.
  const joined =
    running && !intended?.restore
      ? await withNewMembers(reachedAs(target.cluster, running), target.cluster, previous)
      : undefined
  const both = previous && (await clusterWithBoth(target, previous))

  // The members may have joined before an interruption.
  const isMove = files.some((file) => getTopology(file) !== getTopology(target.cluster))
  // New load balancers join before others lose the role. Otherwise, both would have the virtual IP.
  const moved = previousBalancers(files, target.cluster)
  const entryMoves = moved.length > 0 && newBalancers(files, target.cluster).length > 0

  const before: Part[] = [
    ...(joined ? [{ cluster: joined, aim: 'new etcd members join' }] : []),
    ...(both
      ? [
          {
            cluster: both,
            aim: isMove ? 'the API servers use the new etcd members' : 'the new machines join',
          },
        ]
      : []),
    ...(entryMoves && !both
      ? [{ cluster: target.cluster, aim: 'the new load balancers join' }]
      : []),
  ]

  const early = before
    .map(({ cluster, ...part }): Part => ({ ...part, cluster: withBalancers(cluster, moved) }))
    .map((part): Part => {
      const leaving = previous && leavingBefore(part.cluster, previous)
      return leaving ? { ...part, previous: leaving } : part
    })

  const aims = [
    ...(both
      ? ['the other machines leave']
      : isMove
        ? ['the API servers use them, and the previous members leave']
        : []),
    ...(entryMoves ? ['the previous load balancers stop'] : []),
  ]

  // The machines that have joined serve, too, before others leave.
  const last = previous && {
    previous: { ...previous, before: before.at(-1)?.cluster ?? previous.before },
  }
  const aim = aims.join(', ')

  // API servers change before the workers, and must not verify a kubelet before it has its new
  // certificate.
  if (!running || keptMachines(running).length === 0 || !verifiesKubelets(target.cluster)) {
    return [...early, { cluster: target.cluster, aim, ...last }]
  }

  const unverified = (cluster: Cluster): Cluster => ({
    ...cluster,
    keep: { ...cluster.keep, unverifiedKubelets: true },
  })

  return [
    ...early.map((part) => ({ ...part, cluster: unverified(part.cluster) })),
    {
      cluster: unverified(target.cluster),
      aim: aim || 'the nodes get the containerd and the kubelet of quorate',
      ...last,
    },
    { cluster: target.cluster, aim: 'the API servers verify the kubelets' },
  ]
}

/** A round for each part. The last one has the cluster of the command. */
export const roundsOfFile = async (
  { target, baseline }: Context,
  previous: PreviousCluster | undefined,
  scope: Scope,
): Promise<[Round, ...Round[]]> => {
  const { dataLost, absent, restore, beginsAgain, addons, onAccepted } = scope
  const parts = scope.repair
    ? [{ cluster: target.cluster, aim: '' }]
    : await partsOf(target, previous)

  // A takeover, or a change with several parts, moves functions between machines that serve.
  const measure =
    scope.measure ??
    (!scope.repair && (parts.some(({ aim }) => aim !== '') || isUnfinished(baseline.takeover)))

  const rounds = parts.map((part, i): Round => {
    const own =
      i === parts.length - 1 ? { dataLost, absent, restore, beginsAgain } : { goal: target.cluster }
    const aim = [i === 0 ? scope.aim : '', part.aim].filter(Boolean).join(', ')
    return { ...part, ...own, aim, addons, measure, onAccepted }
  })

  return rounds as [Round, ...Round[]]
}
