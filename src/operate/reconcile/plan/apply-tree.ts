import { lifetimes } from '../../../config/lifetimes.js'
import { addons } from '../../../features/addons/operate/scope.js'
import { withKeysOfSecrets } from '../../../features/encryption/operate/phases.js'
import { hardening } from '../../../features/hardening/operate.js'
import { previousProxyMode } from '../../../features/proxy-mode/operate.js'
import { backupBeforeTakeover } from '../../../features/takeover/operate/backup.js'
import { takeoverOfKubeadm } from '../../../features/takeover/operate/tree.js'
import { hasLoaded } from '../../../image/loaded.js'
import { coreStages as core, imagesStage } from '../../../plan/phases.js'
import { loadedImagesWork } from '../../../steps/loaded-images.js'
import type { Session } from '../../access/session.js'
import { type ChecksWorkOptions, checksWork, firstAnswer } from '../../change/claims-work.js'
import type { Context } from '../../change/context.js'
import { type Contribution, treeOf } from '../../change/contribution.js'
import { finalChecks } from '../../change/dns-placement.js'
import type { Tree } from '../../change/engine.js'
import type { PlanOptions } from '../../options.js'
import { bootMachines, type MachineSource } from '../machines/boot.js'
import { deletedNodes } from '../machines/deleted-nodes.js'
import { trialOfPrograms, trialOfSettings } from '../machines/node-trials.js'
import {
  type PreviousCluster,
  previousMachines,
  removedMachines,
} from '../machines/previous-machines.js'
import { renewalIfDue } from '../renew-expiring-cas.js'
import { isDowngrade } from '../validation/supported-changes.js'
import { backupBeforeEtcdVersion } from '../versions/etcd.js'
import { backupBeforeVersion } from '../versions/kubernetes.js'
import { roundsOfFile } from './parts.js'
import type { BuildOptions, Round, Scope } from './round.js'

// What `apply` does, from top to bottom, for both its plan and its run.

/** The rounds of a change. Most changes have one. */
const buildRounds = async (
  context: Context,
  previous: PreviousCluster | undefined,
  scope: Scope,
): Promise<Round[]> => {
  const { state } = context.target
  const { repair, further: extraRounds = [] } = scope

  // There are several rounds if new machines join before others leave, or if etcd moves.
  const [firstRound, ...otherRounds] = await roundsOfFile(context, previous, scope)

  const backups = [backupBeforeVersion, backupBeforeEtcdVersion, backupBeforeTakeover]
  const preparations = repair ?? backups.flatMap((backup) => backup(context))
  const keyEdits = await renewalIfDue(state.pki, lifetimes.renewMs)

  const rounds = await withKeysOfSecrets(
    [{ ...firstRound, preparations, keyEdits }, ...otherRounds],
    state,
  )
  return [...rounds, ...extraRounds]
}

/**
 * The phases of each round. A feature is one line, and adds nothing if the cluster does not use it.
 * Stages overlap where their phases do not wait for each other.
 */
export const applyTree = async (
  session: Session,
  machineSource: MachineSource,
  checks: ChecksWorkOptions,
  options: BuildOptions,
): Promise<Tree> => {
  const { previous, restore, absent = [] } = options
  const tree = treeOf([
    removedMachines(session, previous), // drain and remove the machines that have left the file
    await takeoverOfKubeadm(session), // set the user's files aside, hand the load balancers over
    bootMachines(machineSource), // create and start them, if the provider can
    core.externalEtcd, // check that it is usable
    core.hostCluster, // for a hosted control plane: reach the host cluster, and give it the images
    core.machines, // upload, drain, install binaries, write configuration and certificates
    loadedImages(session), // upload the images from `quorate image load`
    core.balancers, // start them, and settle the virtual IP
    core.etcd, // create the data directories, add new members as learners
    core.hostedControlPlane, // declare its pods
    controlPlanes(session), // start or restart the static pods, wait for an API server
    core.workers, // start the kubelets, allow pods again
    await trialOfSettings(session), // test each changed node, and roll it back if it fails
    await trialOfPrograms(session, options), // test each upgraded node, and stop if it fails
    core.etcdMembers, // promote learners, remove previous members
    core.services, // nodes, network plugin, kube-proxy, CoreDNS, kubeadm's records
    await previousProxyMode(session), // remove its rules
    await deletedNodes(session, options), // register them again
    await addons(session, options), // built-in ones, manifests, charts
    await hardening(session), // Pod Security for namespaces, file permissions
    restore ?? {}, // only `restore`: replace the data of etcd
    absent.length === 0 ? healthChecks(session, checks) : {}, // wait until all checks pass
  ])

  const leftOut = session.cluster.machines.filter(
    ({ name }) => absent.includes(name) || session.excused?.workers.includes(name),
  )
  return { ...tree, leftOut, isDowngrade: await isDowngrade(session, restore) }
}

/** Calls `work` with the rounds, and closes the connections to the machines that leave. */
export const withRounds = async <T>(
  context: Context<PlanOptions>,
  scope: Scope,
  work: (rounds: Round[]) => Promise<T>,
): Promise<T> => {
  const previous = scope.repair
    ? undefined
    : await previousMachines(context.target, context.options.gone)

  try {
    return await work(await buildRounds(context, previous, scope))
  } finally {
    await previous?.target.fleet.close()
  }
}

const loadedImages = ({ state: { images } }: Session): Contribution =>
  hasLoaded(images)
    ? { stages: [imagesStage], work: { 'images/load': loadedImagesWork(images) } }
    : {}

const controlPlanes = (session: Session): Contribution => ({
  stages: [core.controlPlanes],
  work: { 'control-plane/answer': firstAnswer(session) },
})

const healthChecks = (session: Session, checks: ChecksWorkOptions): Contribution => ({
  stages: [core.healthChecks],
  work: finalChecks(session, checksWork(session, checks)),
})
