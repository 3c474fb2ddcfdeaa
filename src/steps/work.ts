import { reconcileCharts } from '../features/addons/steps/charts.js'
import { reconcileBuiltIn, reconcileManifests } from '../features/addons/steps/sets.js'
import { withSwitchedOff } from '../features/addons/steps/switched-off.js'
import { declareHosted, findHost, leadToGuest } from '../features/hosted/steps/declare.js'
import { sendHostedImages } from '../features/hosted/steps/images.js'
import { changeHostedVersion } from '../features/hosted/steps/version.js'
import { withMetrics } from '../features/metrics/steps.js'
import { withEndOfPods, withKeptKubelet } from '../features/takeover/steps/kept-programs.js'
import type { Slot } from '../plan/expand.js'
import { retireBalancer, startBalancer } from './balancer.js'
import { declareObjects, declarePlugin } from './cluster.js'
import type { StepContext } from './context.js'
import { startControlPlane, waitForApi } from './control-plane.js'
import { drainForUpgrade, uncordonAfterUpgrade } from './drain.js'
import { initialiseEtcd, promoteEtcd, removePreviousMember, retireEtcd, startEtcd } from './etcd.js'
import { withEtcdDisk } from './etcd-disk.js'
import { waitForExternalBalancer } from './external-balancer.js'
import { recordKubeadm } from './kubeadm-records.js'
import { withKubeletFlags } from './kubelet-flags.js'
import { configureMachine, reachMachine } from './machines.js'
import { declareNodes, withDeclaredNode } from './nodes.js'
import { installBundle, uploadBundle } from './removed-parts.js'
import { renewExpired } from './renew-expired.js'
import type { Step, StepWork } from './step.js'
import { checkUserEtcd } from './user-etcd.js'
import { introduceBalancers, releaseVirtualIp, settleVirtualIp } from './virtual-ip.js'
import { startWorker } from './worker.js'

/** Maps every phase ID in plan/phases.ts to its implementation. A test verifies that both match. */
export const stepWork: Readonly<Record<string, StepWork>> = {
  'machines/reach': reachMachine,
  'machines/renew': renewExpired,
  'machines/upload': withKeptKubelet(withEtcdDisk(withKubeletFlags(uploadBundle))),
  'machines/install': withEndOfPods(installBundle),
  'machines/configure': withMetrics(configureMachine),
  'balancer/peers': introduceBalancers,
  'balancer/release': releaseVirtualIp,
  'balancer/start': startBalancer,
  'balancer/settle': settleVirtualIp,
  'balancer/retire': retireBalancer,
  'balancer/external': waitForExternalBalancer,
  'etcd/usable': checkUserEtcd,
  'etcd/initialise': initialiseEtcd,
  'etcd/start': startEtcd,
  'etcd/promote': promoteEtcd,
  'etcd/retire': retireEtcd,
  'etcd/remove': removePreviousMember,
  'control-plane/start': withDeclaredNode(startControlPlane),
  'control-plane/answer': waitForApi,
  'hosted/host': findHost,
  'hosted/images': sendHostedImages,
  'hosted/version': changeHostedVersion,
  'hosted/routes': leadToGuest,
  'hosted/declare': declareHosted,
  'worker/start': withDeclaredNode(startWorker),
  'nodes/drain': drainForUpgrade,
  'nodes/uncordon': uncordonAfterUpgrade,
  'cluster/nodes': declareNodes,
  'cluster/nodes-first': declareNodes,
  'cluster/kubeadm': recordKubeadm,
  'cluster/objects': withSwitchedOff(declareObjects),
  'cluster/plugin': declarePlugin,
  'addons/built-in': reconcileBuiltIn,
  'addons/manifests': reconcileManifests,
  'addons/charts': reconcileCharts,
}

/**
 * Converts the slots of a plan to runnable steps. `findCallerWork` returns work that only the
 * caller can provide, such as creating machines or waiting for checks.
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
      run: () => work.run(ctx, machine),
    }
  })
