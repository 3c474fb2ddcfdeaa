// Plans (`planCluster`) or runs (`buildCluster`) one round of `apply`: a single pass through the
// phases in apply-tree.ts. A run is recorded as "intended" before its first step, and as "applied"
// after its last.

import { fallBackTo } from '../../../base/trace.js'
import { checkUntilStable } from '../../../check/run-checks.js'
import { findMissingEtcdMembers } from '../../../config/immutable-fields.js'
import {
  expectAddons,
  recordAddonOutcome,
  reportAddons,
} from '../../../features/addons/operate/scope.js'
import { endTakeover, withAdopted } from '../../../features/takeover/operate/tree.js'
import type { CheckResult } from '../../../model/check.js'
import { type Cluster, withoutMachines } from '../../../model/cluster.js'
import type { Plan, PlannedStep } from '../../../model/plan.js'
import type { RunOutcome } from '../../../run/runner.js'
import type { StepWork } from '../../../steps/step.js'
import { writeKubeconfig } from '../../access/admin-kubeconfig.js'
import type { Session } from '../../access/session.js'
import { getObserveOptions } from '../../change/check-steps.js'
import { buildStepTree } from '../../change/contribution.js'
import { warnOfNameServers } from '../../change/dns-warnings.js'
import { planTree, runTree, type StepTree } from '../../change/engine.js'
import type { Provider } from '../../provider/provider.js'
import { recordApplied, recordIntended } from '../../state/applied.js'
import type { Bundles } from '../install/bundles-by-architecture.js'
import type { MachineSource } from '../machines/boot.js'
import type { PreviousCluster } from '../machines/previous-machines.js'
import { requireSupportedChange } from '../validation/supported-changes.js'
import { buildApplyTree } from './apply-tree.js'
import type { BuildOptions, Round } from './round.js'

export interface ClusterBuildResult {
  outcome: RunOutcome
  checks: CheckResult[]
  kubeconfigPath: string
}

const isPassedHealthCheck = ({ step, problem }: RunOutcome['results'][number]): boolean =>
  step === 'claims/hold' && !problem

export const buildPreparationTree = (
  session: Session,
  { preparations = [] }: Round,
  bundles: Bundles,
): StepTree => buildStepTree(preparations.map((prepare) => prepare(session, bundles)))

const pendingStep = (reason: string): StepWork => ({
  observe: async () => ({ state: 'todo', reason }),
  run: async () => {},
})

/**
 * Predicts which etcd members leave after an earlier round. The members that it adds do not exist
 * yet, so they cannot be queried.
 */
const predictMemberRemovals = (
  running: Cluster,
  desired: Cluster,
  previous: PreviousCluster | undefined,
): Readonly<Record<string, StepWork>> => {
  const staleMembers = findMissingEtcdMembers(desired, running).filter(
    (member) => !previous?.machines.some(({ name }) => name === member.name),
  )
  const names = staleMembers.map((member) => member.name).join(', ')

  return {
    'leave/retire': pendingStep('no longer in the file'),
    'etcd/retire': names
      ? pendingStep(`${names} no longer in the file`)
      : { observe: async () => ({ state: 'done' }), run: async () => {} },
  }
}

export interface PlanAssumptions {
  /** The cluster after an earlier round. */
  running?: Cluster | undefined
  /** Health check results from just before the change, to reuse instead of checking again. */
  before?: readonly CheckResult[]
  /** No component runs the version in the file yet, so the checks of versions are bound to fail. */
  isNewVersion?: boolean
  /** The steps that prepare the round. */
  prepared?: readonly PlannedStep[]
}

/** Returns the missing steps without running them. */
export const planCluster = async (
  baseSession: Session,
  provider: Provider,
  options: BuildOptions = {},
  {
    running,
    before: baselineChecks = [],
    isNewVersion,
    prepared: preparationSteps,
  }: PlanAssumptions = {},
): Promise<Plan> => {
  const session = await withAdopted(baseSession)

  const getImage = (): never => {
    throw new Error('a plan starts no machines')
  }

  await requireSupportedChange(session, options.restore, running)
  const tree = await buildApplyTree(
    session,
    { provider, getImage },
    { changed: () => false, onResults: () => {}, before: baselineChecks },
    options,
  )

  const predictedWork = running && predictMemberRemovals(running, session.cluster, options.previous)
  const checksWork = isNewVersion && {
    'claims/hold': pendingStep(`the cluster does not run ${session.cluster.kubernetesVersion} yet`),
  }

  const work = { ...tree.work, ...predictedWork, ...checksWork }
  return planTree(session, { ...tree, work }, preparationSteps)
}

interface AcceptedPlan {
  plan?: Pick<Plan, 'steps'> | undefined
  /**
   * The checks that have just passed, if the plan has no work. Then only the records are written.
   */
  settled?: readonly CheckResult[] | undefined
  /**
   * The digest of the Kubernetes binaries, if their version is not pinned. The cluster later
   * rejects binaries with another digest.
   */
  kubernetesDigest?: string | undefined
  /** The same for the other downloads whose digests are not pinned. */
  downloadDigests?: Record<string, string>
}

/**
 * Runs the missing steps until the checks pass. `hasChanged` tells whether a step of this run
 * changed anything.
 */
export const buildCluster = async (
  baseSession: Session,
  machineSource: MachineSource,
  hasChanged: () => boolean,
  options: BuildOptions & AcceptedPlan = {},
): Promise<ClusterBuildResult> => {
  const {
    absent: unreachableMachines = [],
    restore,
    goal,
    kubernetesDigest,
    downloadDigests,
    onAccepted,
    addons,
    settled: passedChecks,
  } = options
  const session = await withAdopted(baseSession)
  let checks = [...(passedChecks ?? [])]

  const recordChecks = (results: CheckResult[]): void => {
    checks = results
  }

  await requireSupportedChange(session, restore)
  const tree = await buildApplyTree(
    session,
    machineSource,
    { changed: hasChanged, onResults: recordChecks },
    options,
  )
  await onAccepted?.()

  // Start rendering each machine's files now, so that certificates are created while the machines
  // boot, because the CPU is idle then.
  if (!passedChecks) {
    const { machines } = withoutMachines(session.cluster, session.toleratedFailures?.workers ?? [])
    for (const { name } of machines) session.ctx.desired(name).catch(fallBackTo(undefined))
  }

  const record = { ...session, kubernetesDigest, downloadDigests, ...(goal ? { goal } : {}) }
  if (addons === 'none') await expectAddons(session)
  await recordIntended(record)

  const outcome = await runTree(
    session,
    { ...tree, isSettled: passedChecks !== undefined },
    options.plan,
  )

  // With unreachable machines, the tree has no health check step, so run the checks once here.
  if (unreachableMachines.length > 0) {
    checks = await checkUntilStable(await getObserveOptions(session))
  }
  await recordAddonOutcome(session, outcome, options)
  await recordApplied(record)
  if (outcome.results.some(isPassedHealthCheck)) await endTakeover(session)

  const relayPort = await machineSource.provider.getRelayPort()
  const kubeconfigPath = await writeKubeconfig(session, relayPort)
  reportAddons(session, outcome, addons === 'all')
  const isDnsChecked = passedChecks !== undefined && options.hasRightNameServers
  if (addons === 'all' && !goal && !isDnsChecked) await warnOfNameServers(session)

  return { outcome, checks, kubeconfigPath }
}
