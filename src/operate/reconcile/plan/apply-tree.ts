// What `apply` does, from top to bottom, for both its plan and its run. A change has one or more
// rounds. Each round is a pass through the stages in `buildApplyTree`, and each stage is a group of
// phases (plan/phases.ts).

import { lifetimes } from '../../../config/lifetimes.js'
import { contributeAddons } from '../../../features/addons/operate/scope.js'
import { withEncryptionRounds } from '../../../features/encryption/operate/phases.js'
import { contributeFastFailover } from '../../../features/fast-failover/operate.js'
import { contributeHardening } from '../../../features/hardening/operate.js'
import { contributePodNetworkChange } from '../../../features/pod-network/operate/change.js'
import { contributeRoutesToNewNodes } from '../../../features/pod-network/operate/routes.js'
import { contributeProxyCleanup } from '../../../features/proxy-mode/operate.js'
import { backupBeforeTakeover } from '../../../features/takeover/operate/backup.js'
import { buildTakeoverContribution } from '../../../features/takeover/operate/tree.js'
import { hasLoadedImages } from '../../../image/loaded.js'
import { coreStages as core, imagesStage } from '../../../plan/phases.js'
import { buildLoadedImagesWork } from '../../../steps/loaded-images.js'
import type { Session } from '../../access/session.js'
import {
  type ChecksWorkOptions,
  createChecksWork,
  createFirstResponseWork,
} from '../../change/check-steps.js'
import type { ChangeContext } from '../../change/context.js'
import { buildStepTree, type Contribution } from '../../change/contribution.js'
import { createFinalChecks } from '../../change/dns-placement.js'
import type { StepTree } from '../../change/engine.js'
import type { PlanOptions } from '../../options.js'
import { bootMachines, type MachineSource } from '../machines/boot.js'
import { reregisterDeletedNodes } from '../machines/deleted-nodes.js'
import { smokeTestNewBinaries, smokeTestNewSettings } from '../machines/node-smoke-tests.js'
import {
  findPreviousMachines,
  type PreviousCluster,
  removePreviousMachines,
} from '../machines/previous-machines.js'
import { planCARenewal } from '../renew-expiring-cas.js'
import { isDowngrade } from '../validation/supported-changes.js'
import { backupBeforeEtcdVersion } from '../versions/etcd.js'
import { backupBeforeVersion } from '../versions/kubernetes.js'
import { postponeUpgradeRefusals } from '../versions/unfinished-upgrade.js'
import { contributeEtcdSpace } from './full-etcd.js'
import type { ApplyScope, BuildOptions, Round } from './round.js'
import { buildClusterFileRounds } from './split-change.js'

/** The rounds of a change. Most changes have one. */
const buildRounds = async (
  context: ChangeContext,
  previous: PreviousCluster | undefined,
  scope: ApplyScope,
): Promise<Round[]> => {
  const { state } = context.target
  const { repair, extraRounds = [] } = scope

  // There are several rounds if new machines join before others leave, or if etcd moves.
  const [firstRound, ...otherRounds] = await buildClusterFileRounds(context, previous, scope)

  const backups = [backupBeforeVersion, backupBeforeEtcdVersion, backupBeforeTakeover]
  const preparations = repair ?? backups.flatMap((backup) => backup(context))
  const keyEdits = await planCARenewal(state.pki, lifetimes.renewMs)

  const rounds = await withEncryptionRounds(
    [{ ...firstRound, preparations, keyEdits }, ...otherRounds],
    state,
  )
  return [...rounds, ...extraRounds]
}

/**
 * The phases of each round. Stages overlap where their phases do not wait for each other.
 *
 * A feature's line adds only its own phases, and none if the cluster does not use it. For its
 * files, objects and other effects, see "What else a feature changes" in CONTRIBUTING.md.
 */
export const buildApplyTree = async (
  session: Session,
  machineSource: MachineSource,
  checks: ChecksWorkOptions,
  options: BuildOptions,
): Promise<StepTree> => {
  const { previous, restore, absent: unreachableMachines = [] } = options
  const tree = buildStepTree([
    removePreviousMachines(session, previous), // drain and remove the machines that have left the file
    await buildTakeoverContribution(session), // set the user's files aside, hand the load balancers over
    bootMachines(machineSource), // create and start them, if the provider can
    core.externalEtcd, // check that it is usable
    core.hostCluster, // for a hosted control plane: reach the host cluster, and give it the images
    core.machines, // upload, drain, install binaries, write configuration and certificates
    await contributeRoutesToNewNodes(session, options), // on the running nodes, all at once
    loadedImages(session), // upload the images from `quorate image load`
    core.balancers, // start them, and settle the virtual IP
    core.etcd, // create the data directories, add new members as learners
    core.hostedControlPlane, // declare its pods
    controlPlanes(session), // start or restart the static pods, wait for an API server
    await contributeEtcdSpace(session, options), // disarm NOSPACE if the members have room
    core.workers, // start the kubelets, allow pods again
    await smokeTestNewSettings(session), // test each changed node, and roll it back if it fails
    await smokeTestNewBinaries(session, options), // test each upgraded node, and stop if it fails
    await postponeUpgradeRefusals(session, options), // so that a failed machine can always leave
    core.etcdMembers, // promote learners, remove previous members
    core.services, // nodes, network plugin, kube-proxy, CoreDNS, kubeadm's records
    await contributePodNetworkChange(session, options), // remove the previous one, recreate pods
    await contributeProxyCleanup(session), // remove kube-proxy's leftover rules
    await reregisterDeletedNodes(session, options), // register them again
    await contributeFastFailover(session), // start or remove its service on the control planes
    await contributeAddons(session, options), // built-in ones, manifests, charts
    await contributeHardening(session), // Pod Security for namespaces, file permissions
    restore ?? {}, // only `restore`: replace the data of etcd
    unreachableMachines.length === 0 ? healthChecks(session, checks, options) : {}, // wait until all checks pass
  ])

  const skippedMachines = session.cluster.machines.filter(
    ({ name }) =>
      unreachableMachines.includes(name) || session.toleratedFailures?.workers.includes(name),
  )
  return { ...tree, leftOut: skippedMachines, isDowngrade: await isDowngrade(session, options) }
}

/** Calls `work` with the rounds, and closes the connections to the machines that leave. */
export const withRounds = async <T>(
  context: ChangeContext<PlanOptions>,
  scope: ApplyScope,
  work: (rounds: Round[]) => Promise<T>,
): Promise<T> => {
  const previous = scope.repair
    ? undefined
    : await findPreviousMachines(context.target, context.options.gone)

  try {
    return await work(await buildRounds(context, previous, scope))
  } finally {
    await previous?.target.fleet.close()
  }
}

const loadedImages = ({ state: { images } }: Session): Contribution =>
  hasLoadedImages(images)
    ? { stages: [imagesStage], work: { 'images/load': buildLoadedImagesWork(images) } }
    : {}

const controlPlanes = (session: Session): Contribution => ({
  stages: [core.controlPlanes],
  work: { 'control-plane/answer': createFirstResponseWork(session) },
})

const healthChecks = (
  session: Session,
  checks: ChecksWorkOptions,
  { addons, dataLost = [] }: BuildOptions,
): Contribution => {
  // Only `up` and `apply` cover everything. A renewal must not fail for an unrelated component.
  const repairs = (machine: string): boolean => addons === 'all' || dataLost.includes(machine)

  return {
    stages: [core.healthChecks],
    work: createFinalChecks(session, createChecksWork(session, { ...checks, repairs }), {
      updatesNameServers: addons === 'all',
    }),
  }
}
