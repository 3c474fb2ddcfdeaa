import { replaceFile } from '../../../base/atomic-file.js'
import { fallBackTo } from '../../../base/trace.js'
import { confirmCluster } from '../../../check/run-checks.js'
import { missingMembers } from '../../../config/fixed-fields.js'
import { expectAddons, noteAddons, reportAddons } from '../../../features/addons/operate/scope.js'
import { endTakeover, withAdopted } from '../../../features/takeover/operate/tree.js'
import type { CheckResult } from '../../../model/check.js'
import { type Cluster, withoutMachines } from '../../../model/cluster.js'
import type { Plan, PlannedStep } from '../../../model/plan.js'
import { userEndpointUrl } from '../../../render/endpoint.js'
import type { RunOutcome } from '../../../run/runner.js'
import type { StepWork } from '../../../steps/step.js'
import type { Session } from '../../access/session.js'
import { observing } from '../../change/claims-work.js'
import { treeOf } from '../../change/contribution.js'
import { planTree, runTree, type Tree } from '../../change/engine.js'
import type { Provider } from '../../provider/provider.js'
import { recordApplied, recordIntended } from '../../state/applied.js'
import type { Bundles } from '../install/bundles-by-architecture.js'
import type { MachineSource } from '../machines/boot.js'
import type { PreviousCluster } from '../machines/previous-machines.js'
import { requirePossible } from '../validation/supported-changes.js'
import { applyTree } from './apply-tree.js'
import type { BuildOptions, Round } from './round.js'

export interface Built {
  outcome: RunOutcome
  checks: CheckResult[]
  kubeconfigPath: string
}

const isVerified = ({ step, problem }: RunOutcome['results'][number]): boolean =>
  step === 'claims/hold' && !problem

export const preparationTree = (
  session: Session,
  { preparations = [] }: Round,
  bundles: Bundles,
): Tree => treeOf(preparations.map((prepare) => prepare(session, bundles)))

/** Which etcd members leave after an earlier round. Its new members cannot be asked yet. */
const membersAfter = (
  running: Cluster,
  desired: Cluster,
  previous: PreviousCluster | undefined,
): Readonly<Record<string, StepWork>> => {
  const leaves = (reason: string): StepWork => ({
    observe: async () => ({ state: 'todo', reason }),
    run: async () => {},
  })

  const stale = missingMembers(desired, running).filter(
    (member) => !previous?.machines.some(({ name }) => name === member.name),
  )
  const names = stale.map((one) => one.name).join(', ')

  return {
    'leave/retire': leaves('no longer in the file'),
    'etcd/retire': names
      ? leaves(`${names} no longer in the file`)
      : { observe: async () => ({ state: 'done' }), run: async () => {} },
  }
}

/** What a plan assumes. */
export interface Assumed {
  /** The cluster after an earlier round. */
  running?: Cluster | undefined
  /** The checks of the baseline. */
  before?: readonly CheckResult[]
  /** The steps that prepare the round. */
  prepared?: readonly PlannedStep[]
}

/** Returns the missing steps without running them. */
export const planCluster = async (
  opened: Session,
  provider: Provider,
  options: BuildOptions = {},
  { running, before = [], prepared }: Assumed = {},
): Promise<Plan> => {
  const session = await withAdopted(opened)

  const getImage = (): never => {
    throw new Error('a plan starts no machines')
  }

  await requirePossible(session, options.restore, running)
  const tree = await applyTree(
    session,
    { provider, getImage },
    { changed: () => false, hold: () => {}, before },
    options,
  )

  const assumed = running && membersAfter(running, session.cluster, options.previous)
  return planTree(session, { ...tree, work: { ...tree.work, ...assumed } }, prepared)
}

interface Accepted {
  plan?: Pick<Plan, 'steps'> | undefined
  /**
   * The checks that have just passed, if the plan has no work. Then only the records are written.
   */
  settled?: readonly CheckResult[] | undefined
  /**
   * Of the programs of Kubernetes, if their version is not pinned. The cluster accepts no others
   * later.
   */
  kubernetesDigest?: string | undefined
}

/**
 * Runs the missing steps until the checks pass. `changed` shows whether a step of this run changed
 * anything.
 */
export const buildCluster = async (
  opened: Session,
  machineSource: MachineSource,
  changed: () => boolean,
  options: BuildOptions & Accepted = {},
): Promise<Built> => {
  const { absent = [], restore, goal, kubernetesDigest, onAccepted, addons, settled } = options
  const session = await withAdopted(opened)
  let checks = [...(settled ?? [])]

  const hold = (results: CheckResult[]): void => {
    checks = results
  }

  await requirePossible(session, restore)
  const tree = await applyTree(session, machineSource, { changed, hold }, options)
  await onAccepted?.()

  // Certificates are created while the machines boot, because the CPU is idle then.
  for (const { name } of settled
    ? []
    : withoutMachines(session.cluster, session.excused?.workers ?? []).machines) {
    session.ctx.desired(name).catch(fallBackTo(undefined))
  }

  const recorded = { ...session, kubernetesDigest, ...(goal ? { goal } : {}) }
  if (addons === 'none') await expectAddons(session)
  await recordIntended(recorded)

  const outcome = await runTree(
    session,
    { ...tree, isSettled: settled !== undefined },
    options.plan,
  )

  if (absent.length > 0) checks = await confirmCluster(await observing(session))
  await noteAddons(session, outcome)
  await recordApplied(recorded)
  if (outcome.results.some(isVerified)) await endTakeover(session)

  const kubeconfigPath = await writeKubeconfig(session, await machineSource.provider.getRelayPort())
  reportAddons(session, outcome, addons === 'all')
  return { outcome, checks, kubeconfigPath }
}

/**
 * Writes the kubeconfig for users of this computer: through the relay for a lab, directly to the
 * endpoint for hosts.
 */
export const writeKubeconfig = async (
  session: Session,
  relayPort: number | undefined,
): Promise<string> => {
  const server =
    relayPort === undefined ? userEndpointUrl(session.cluster) : `https://127.0.0.1:${relayPort}`
  const text = await session.pki?.adminKubeconfig(session.cluster, server)
  if (text !== undefined) await replaceFile(session.state.kubeconfig, text)

  return session.state.kubeconfig
}
