import { reconcileCharts } from '../features/addons/steps/charts.js'
import { withComponentRemoval } from '../features/addons/steps/disabled-components.js'
import { afterPolicySetting } from '../features/addons/steps/network-policies.js'
import { reconcileBuiltIn, reconcileManifests } from '../features/addons/steps/sets.js'
import { closeVolumesDirectory } from '../features/addons/steps/volumes-directory.js'
import { declareHosted, findHost, installGuestRoutes } from '../features/hosted/steps/declare.js'
import { sendHostedImages } from '../features/hosted/steps/images.js'
import { changeHostedVersion } from '../features/hosted/steps/version.js'
import { withMetrics } from '../features/metrics/steps.js'
import { withKeptKubelet, withPodTermination } from '../features/takeover/steps/kept-binaries.js'
import type { Slot } from '../plan/expand.js'
import { retireBalancer, startBalancer } from './balancer.js'
import { applyNetworkPlugin, declareObjects } from './cluster-objects.js'
import type { StepContext } from './context.js'
import { startControlPlane, waitForApi } from './control-plane.js'
import { explainStepError } from './diagnosis/explain.js'
import { drainForUpgrade, uncordonAfterUpgrade } from './drain.js'
import { initialiseEtcd, promoteEtcd, removePreviousMember, retireEtcd, startEtcd } from './etcd.js'
import { withEtcdDisk } from './etcd-disk.js'
import { waitForExternalBalancer } from './external-balancer.js'
import { uploadKubeadmConfig } from './kubeadm-records.js'
import {
  reconfiguresKubelet,
  replacesKubelet,
  withAdmissionGuard,
} from './kubelet-admission/guard.js'
import { withKubeletFlagCheck } from './kubelet-flags.js'
import { configureMachine, reachMachine } from './machines.js'
import { declareNodes, withDeclaredNode } from './nodes.js'
import { renewExpiredCertificates } from './renew-expired.js'
import { installBundle, uploadBundle } from './repair-bundle.js'
import { withNodeDataReset } from './reset-node-data.js'
import { withRestartOfFailed } from './restart-failed.js'
import type { Step, StepWork } from './step.js'
import { checkUserEtcd } from './user-etcd.js'
import { introduceBalancers, releaseVirtualIp, settleVirtualIp } from './virtual-ip.js'
import { startWorker } from './worker.js'

/** Maps every phase ID in plan/phases.ts to its implementation. A test verifies that both match. */
export const stepWork: Readonly<Record<string, StepWork>> = {
  'machines/reach': reachMachine,
  'machines/renew': renewExpiredCertificates,
  'machines/upload': withKeptKubelet(
    withEtcdDisk(withKubeletFlagCheck(withNodeDataReset(uploadBundle))),
  ),
  'machines/install': withAdmissionGuard(withPodTermination(installBundle), {
    when: replacesKubelet,
  }),
  'machines/configure': withAdmissionGuard(withMetrics(configureMachine), {
    when: reconfiguresKubelet,
  }),
  'balancer/peers': introduceBalancers,
  'balancer/release': releaseVirtualIp,
  'balancer/start': withRestartOfFailed(startBalancer, { isBalancerStep: true }),
  'balancer/settle': settleVirtualIp,
  'balancer/retire': retireBalancer,
  'balancer/external': waitForExternalBalancer,
  'etcd/usable': checkUserEtcd,
  'etcd/initialise': initialiseEtcd,
  'etcd/start': withRestartOfFailed(startEtcd),
  'etcd/promote': promoteEtcd,
  'etcd/retire': retireEtcd,
  'etcd/remove': removePreviousMember,
  'control-plane/start': withDeclaredNode(
    withAdmissionGuard(withRestartOfFailed(startControlPlane)),
  ),
  'control-plane/answer': waitForApi,
  'hosted/host': findHost,
  'hosted/images': sendHostedImages,
  'hosted/version': changeHostedVersion,
  'hosted/routes': installGuestRoutes,
  'hosted/declare': declareHosted,
  'worker/start': withDeclaredNode(withAdmissionGuard(withRestartOfFailed(startWorker))),
  'nodes/drain': drainForUpgrade,
  'nodes/uncordon': uncordonAfterUpgrade,
  'cluster/nodes': declareNodes,
  'cluster/nodes-first': declareNodes,
  'cluster/kubeadm': uploadKubeadmConfig,
  'cluster/objects': withComponentRemoval(declareObjects),
  'cluster/plugin': applyNetworkPlugin,
  'addons/built-in': reconcileBuiltIn,
  'addons/volumes': closeVolumesDirectory({ repairs: true }),
  'addons/manifests': afterPolicySetting(reconcileManifests),
  'addons/charts': afterPolicySetting(reconcileCharts),
}

/**
 * Converts the slots of a plan (a phase on a machine, as plain data) to runnable steps.
 * `findCallerWork` returns implementations that only the caller can provide, such as creating
 * machines or waiting for checks.
 */
export const bindSteps = (
  slots: readonly Slot[],
  ctx: StepContext,
  findCallerWork: (slot: Slot) => StepWork | undefined = () => undefined,
): Step[] =>
  slots.map((slot) => {
    const work = findCallerWork(slot) ?? stepWork[slot.phase]
    if (!work) throw new Error(`phase ${slot.phase} has no work`)

    const machine = slot.machine ?? ''
    return {
      id: slot.id,
      stage: slot.stage,
      title: slot.title,
      ...(slot.machine === undefined ? {} : { machine: slot.machine }),
      needs: slot.needs,
      lane: slot.lane,
      risk: slot.risk,
      awaits: slot.awaits,
      observe: () => work.observe(ctx, machine),
      run: () =>
        work.run(ctx, machine).catch(async (error: unknown) => {
          throw await explainStepError(ctx, machine, error)
        }),
    }
  })
