import { addons } from '../../features/addons/operate/scope.js'
import { hardening } from '../../features/hardening/operate.js'
import { takeoverOfKubeadm } from '../../features/takeover/operate/tree.js'
import { hasLoaded } from '../../image/loaded.js'
import { coreStages as core, imagesStage } from '../../plan/phases.js'
import { loadedImagesWork } from '../../steps/loaded-images.js'
import type { Session } from '../access/session.js'
import { type ClaimsWorkOptions, claimsWork, firstAnswer } from '../change/claims-work.js'
import { type Contribution, treeOf } from '../change/contribution.js'
import type { Tree } from '../change/engine.js'
import type { BuildOptions } from './build-options.js'
import { deletedNodes } from './deleted-nodes.js'
import { removedMachines } from './former-machines.js'
import { type LabPart, labMachines } from './lab-machines.js'
import { nodeTrials } from './node-trials.js'
import { isDowngrade } from './possible.js'

/**
 * What `apply` does, from top to bottom, for both its plan and its run. A feature is one line, and adds nothing if the cluster does not use it.
 * Stages overlap where their phases do not wait for each other.
 */
export const applyTree = async (
  session: Session,
  lab: LabPart | undefined,
  claims: ClaimsWorkOptions,
  options: BuildOptions,
): Promise<Tree> => {
  const { former, restore, absent = [] } = options
  const tree = treeOf([
    removedMachines(session, former),
    await takeoverOfKubeadm(session),
    labMachines(lab),
    core.externalEtcd,
    core.hostCluster,
    core.machines,
    loadedImages(session),
    core.balancers,
    core.etcd,
    core.hostedControlPlane,
    controlPlanes(session),
    core.workers,
    await nodeTrials(session),
    core.etcdMembers,
    core.services,
    await deletedNodes(session, options),
    await addons(session, options),
    await hardening(session),
    restore ?? {},
    absent.length === 0 ? healthChecks(session, claims) : {},
  ])

  const leftOut = session.cluster.machines.filter(({ name }) => absent.includes(name) || session.excused?.workers.includes(name))
  return { ...tree, leftOut, isDowngrade: await isDowngrade(session, restore) }
}

const loadedImages = ({ state: { images } }: Session): Contribution =>
  hasLoaded(images) ? { stages: [imagesStage], work: { 'images/load': loadedImagesWork(images) } } : {}

const controlPlanes = (session: Session): Contribution => ({
  stages: [core.controlPlanes],
  work: { 'control-plane/answer': firstAnswer(session) },
})

const healthChecks = (session: Session, claims: ClaimsWorkOptions): Contribution => ({
  stages: [core.healthChecks],
  work: { 'claims/hold': claimsWork(session, claims) },
})
