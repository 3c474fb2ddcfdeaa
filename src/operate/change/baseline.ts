// Records the baseline: the health of a cluster just before a change. Guards use it to refuse
// unsafe changes, and later checks use it to tell existing failures from new ones.

import { isDeepStrictEqual } from 'node:util'
import { checkUntilStable } from '../../check/run-checks.js'
import type { Node } from '../../client/kubernetes-node.js'
import { queryApiServer } from '../../drain/access.js'
import { hasAwayTaint } from '../../drain/daemon-pods.js'
import { isTakeoverUnfinished } from '../../features/takeover/operate/record.js'
import { isUnreachableError } from '../../machine/ssh-errors.js'
import type { CheckResult } from '../../model/check.js'
import {
  type Cluster,
  controlPlanes,
  isSameMachine,
  type MachineSpec,
  withoutMachines,
} from '../../model/cluster.js'
import { problemCodes } from '../../model/problem-codes.js'
import type { Session } from '../access/session.js'
import { getObserveOptions } from './check-steps.js'
import { createFailFastFleet } from './fail-fast.js'
import { type IdentifiedCluster, listUnreachableMachines } from './identify.js'

/** The state of a cluster before a change. The change must not leave it worse. */
export interface Baseline extends IdentifiedCluster {
  /** Workers of the running cluster that do not respond. The change skips them. */
  absent: readonly string[]
  /**
   * Results of the required checks, ignoring those workers. Empty if the cluster is not running.
   */
  checks: readonly CheckResult[]
  /**
   * Nodes that an interrupted command still keeps free of pods, so that their failures are caused
   * by quorate itself. Set only for commands that stop machines.
   */
  drainedNodes?: readonly string[]
}

export const isWorkerOnly = ({ roles }: MachineSpec): boolean =>
  roles.every((role) => role === 'worker')

/**
 * Finds the workers that the change skips. A host that refuses the SSH login does not count,
 * because it may still run pods. Neither does a powered-off lab machine that the command will
 * start, or a machine that the user named.
 */
const findUnreachableWorkers = ({
  cluster,
  files: [running],
  connectionErrors,
  off: poweredOff,
  intent,
}: IdentifiedCluster): string[] => {
  const startsMachines = intent.kind === 'apply' || intent.kind === 'restore'
  const isUnreachable = (name: string): boolean =>
    isUnreachableError(connectionErrors.get(name)) || (poweredOff.includes(name) && !startsMachines)

  const isMember = (machine: MachineSpec): boolean =>
    running?.machines.some((other) => isSameMachine(other, machine)) === true

  return cluster.machines
    .filter((machine) => isWorkerOnly(machine) && isMember(machine))
    .map(({ name }) => name)
    .filter((name) => isUnreachable(name) && !intent.machines?.includes(name))
}

/** A drill has its own baseline. After a restore or a removal, nothing is left to compare with. */
const needsBaselineChecks = ({ intent: { kind } }: IdentifiedCluster): boolean =>
  kind === 'apply' || kind === 'maintenance' || kind === 'operation'

const mayHaveApiServer = (running: Cluster, unreachable: readonly string[]): boolean =>
  running.hosted !== undefined ||
  controlPlanes(running).some(({ name }) => !unreachable.includes(name))

/**
 * Runs the required checks as if the `excludedMachines` were not in the cluster. Returns no results
 * if this computer has no keys for it.
 */
export const runChecksWithout = async (
  session: Session,
  excludedMachines: readonly string[],
  checkIds?: readonly string[],
): Promise<CheckResult[]> => {
  if (!session.connections) return []

  return checkUntilStable({
    ...(await getObserveOptions(session)),
    cluster: withoutMachines(session.cluster, excludedMachines),
    withAdvice: false,
    ...(checkIds ? { only: checkIds } : {}),
  })
}

/**
 * The checks that can pass without anything that quorate installs. Only these run while the
 * takeover of a kubeadm cluster is unfinished.
 */
const installerIndependentChecks = [
  'machines',
  'etcd',
  'control-plane',
  'endpoint/answers',
  'nodes/ready',
]

const listDrainedNodes = async ({ ctx }: Session): Promise<string[]> => {
  // Without an API server, skip the lookup: the outage already explains the failed checks.
  if (!(await ctx.api(1500))) return []

  const { items } = await queryApiServer(ctx, (client) => client.list<Node>('/api/v1/nodes'))
  return items.filter(hasAwayTaint).map(({ metadata }) => metadata.name)
}

/**
 * Records the health of the cluster before a change. `getSession` opens the running cluster, and is
 * called only if there is something to check.
 */
export const observeBaseline = async (
  identified: IdentifiedCluster,
  getSession: () => Promise<Session>,
): Promise<Baseline> => {
  const [running] = identified.files
  const unreachableWorkers = findUnreachableWorkers(identified)
  const shouldCheck =
    running !== undefined &&
    needsBaselineChecks(identified) &&
    mayHaveApiServer(running, listUnreachableMachines(identified))
  if (!shouldCheck) return { ...identified, absent: unreachableWorkers, checks: [] }

  const session = await getSession()
  const checkIds = isTakeoverUnfinished(identified.takeover)
    ? installerIndependentChecks
    : undefined
  const fleet = createFailFastFleet(session.fleet, identified)
  const checks = await runChecksWithout({ ...session, fleet }, unreachableWorkers, checkIds)
  const baseline = { ...identified, absent: unreachableWorkers, checks }

  const mayBeResuming =
    identified.intent.stoppedMachines !== undefined && listFailedChecks(baseline).length > 0
  if (!mayBeResuming) return baseline

  return { ...baseline, drainedNodes: await listDrainedNodes(session) }
}

export const listFailedChecks = ({ checks }: Pick<Baseline, 'checks'>): CheckResult[] =>
  checks.filter(({ verdict }) => verdict !== 'True')

/** Whether the etcd members that quorate manages reject writes with the alarm NOSPACE. */
export const isEtcdFull = ({ cluster, checks }: Baseline): boolean =>
  !cluster.etcd.external &&
  checks.some(({ problem }) => problem?.code === problemCodes['etcd-alarm'])

/** Whether all checks have just passed for exactly this cluster, with all of its machines. */
export const hasPassedAllChecks = (baseline: Baseline, cluster: Cluster): boolean =>
  baseline.checks.length > 0 &&
  listFailedChecks(baseline).length === 0 &&
  baseline.absent.length === 0 &&
  !isTakeoverUnfinished(baseline.takeover) &&
  isDeepStrictEqual(baseline.files, [cluster])

/**
 * Lists the machines that are unreachable, or fail one of the given checks (default: any check).
 */
export const listImpairedMachines = (
  baseline: Baseline,
  checkIds?: readonly string[],
): string[] => {
  const failingMachines = listFailedChecks(baseline)
    .filter(({ id }) => !checkIds || checkIds.includes(id))
    .flatMap(({ machines = [] }) => machines)

  return [...new Set([...listUnreachableMachines(baseline), ...failingMachines])]
}
