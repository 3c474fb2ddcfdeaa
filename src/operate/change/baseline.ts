import { isDeepStrictEqual } from 'node:util'
import { confirmCluster } from '../../check/run-checks.js'
import { queryApiServer } from '../../drain/access.js'
import type { Node } from '../../drain/cordon.js'
import { keepsDaemonPodsAway } from '../../drain/daemon-pods.js'
import { isUnfinished } from '../../features/takeover/operate/record.js'
import { isSilence } from '../../machine/ssh-errors.js'
import type { CheckResult } from '../../model/check.js'
import {
  type Cluster,
  controlPlanes,
  type MachineSpec,
  sameMachine,
  withoutMachines,
} from '../../model/cluster.js'
import type { Session } from '../access/session.js'
import { observing } from './claims-work.js'
import { failingFast } from './fail-fast.js'
import { type Identified, unreachableOf } from './identify.js'

/** The state of a cluster before a change. The change must not leave it worse. */
export interface Baseline extends Identified {
  /** Workers of the running cluster that do not respond. The change leaves them out. */
  absent: readonly string[]
  /**
   * The necessary checks of the running cluster, without absent workers. Empty if it does not run.
   */
  checks: readonly CheckResult[]
  /**
   * For a command that stops machines: the nodes that an interrupted one keeps free of pods. Their
   * failures are quorate's own.
   */
  emptied?: readonly string[]
}

export const isOnlyWorker = ({ roles }: MachineSpec): boolean =>
  roles.every((role) => role === 'worker')

/**
 * A host that refuses the login may still serve. A lab machine that is off is started by the
 * commands that apply the file.
 */
const absentWorkers = ({
  cluster,
  files: [running],
  unanswered,
  off,
  intent,
}: Identified): string[] => {
  const startsMachines = intent.kind === 'apply' || intent.kind === 'restore'
  const isGone = (name: string): boolean =>
    isSilence(unanswered.get(name)) || (off.includes(name) && !startsMachines)

  const isMember = (machine: MachineSpec): boolean =>
    running?.machines.some((known) => sameMachine(known, machine)) === true

  return cluster.machines.flatMap((machine) =>
    isOnlyWorker(machine) &&
    isMember(machine) &&
    isGone(machine.name) &&
    !intent.machines?.includes(machine.name)
      ? [machine.name]
      : [],
  )
}

/** A drill has its own baseline. After a restore or a removal, nothing is left to compare with. */
const isCompared = ({ intent: { kind } }: Identified): boolean =>
  kind === 'apply' || kind === 'maintenance' || kind === 'operation'

const mayServe = (running: Cluster, unreachable: readonly string[]): boolean =>
  running.hosted !== undefined ||
  controlPlanes(running).some(({ name }) => !unreachable.includes(name))

/** The necessary checks of a session's cluster. Empty if this computer has no keys for it. */
export const checksWithout = async (
  session: Session,
  absent: readonly string[],
  only?: readonly string[],
): Promise<CheckResult[]> =>
  session.connections
    ? confirmCluster({
        ...(await observing(session)),
        cluster: withoutMachines(session.cluster, absent),
        withAdvice: false,
        ...(only ? { only } : {}),
      })
    : []

/** The checks that hold without anything that quorate installs. */
const ofAnyCluster = ['machines', 'etcd', 'control-plane', 'endpoint/answers', 'nodes/ready']

const emptiedNodes = async ({ ctx }: Session): Promise<string[]> => {
  // Without an API server, the checks have failed for that reason.
  if (!(await ctx.api(1500))) return []
  const { items } = await queryApiServer(ctx, (client) => client.list<Node>('/api/v1/nodes'))
  return items.filter(keepsDaemonPodsAway).map(({ metadata }) => metadata.name)
}

/** `session` opens the running cluster. */
export const observeBaseline = async (
  identified: Identified,
  session: () => Promise<Session>,
): Promise<Baseline> => {
  const [running] = identified.files
  const absent = absentWorkers(identified)
  const isObserved =
    running !== undefined && isCompared(identified) && mayServe(running, unreachableOf(identified))
  if (!isObserved) return { ...identified, absent, checks: [] }

  const opened = await session()
  const only = isUnfinished(identified.takeover) ? ofAnyCluster : undefined
  const checks = await checksWithout(
    { ...opened, fleet: failingFast(opened.fleet, identified) },
    absent,
    only,
  )

  const mayContinue = identified.intent.stops !== undefined && failuresOf({ checks }).length > 0
  return {
    ...identified,
    absent,
    checks,
    ...(mayContinue ? { emptied: await emptiedNodes(opened) } : {}),
  }
}

export const failuresOf = ({ checks }: Pick<Baseline, 'checks'>): CheckResult[] =>
  checks.filter(({ verdict }) => verdict !== 'True')

/** Whether all checks have just passed for exactly this cluster, with all of its machines. */
export const hasPassed = (baseline: Baseline, cluster: Cluster): boolean =>
  baseline.checks.length > 0 &&
  failuresOf(baseline).length === 0 &&
  baseline.absent.length === 0 &&
  !isUnfinished(baseline.takeover) &&
  isDeepStrictEqual(baseline.files, [cluster])

/** Machines that do not respond, or that one of these checks blames. Default: any check. */
export const impairedOf = (baseline: Baseline, checks?: readonly string[]): string[] => [
  ...new Set([
    ...unreachableOf(baseline),
    ...failuresOf(baseline).flatMap(({ id, machines = [] }) =>
      !checks || checks.includes(id) ? machines : [],
    ),
  ]),
]
