// Adds the takeover of an adopted kubeadm cluster to the steps of `apply`, and records its end.

import { type Cluster, controlPlanes, isSameMachine, nodes } from '../../../model/cluster.js'
import type { Session } from '../../../operate/access/session.js'
import type { Contribution } from '../../../operate/change/contribution.js'
import { findPreviousEndpointMachine } from '../../../operate/reconcile/machines/pinned-clients.js'
import { readPossibleSpecs } from '../../../operate/state/applied.js'
import { isColocated } from '../../../render/endpoint.js'
import type { AdoptedState } from '../../../steps/context.js'
import { takeoverStage } from '../plan.js'
import { listensEverywhere } from '../render.js'
import { serveNewNames } from '../steps/api-names.js'
import { takeOverBalancers } from '../steps/balancers.js'
import { unsetKubeletExtraArgs } from '../steps/kubelet-flags.js'
import { withKubernetesService, withoutSpareSlice } from '../steps/kubernetes-service.js'
import { setOriginalFilesAside } from '../steps/original-files.js'
import { readyPodsWork } from '../steps/ready-pods.js'
import { readTakeover, saveTakeover, type Takeover } from './record.js'

/** A machine with another address is a different host, which was never adopted. */
const listAdoptedMachines = (cluster: Cluster, { machines }: Takeover): Takeover['machines'] =>
  machines.filter((adoptedMachine) =>
    cluster.machines.some((machine) => isSameMachine(adoptedMachine, machine)),
  )

export const toAdoptedState = (cluster: Cluster, takeover: Takeover): AdoptedState => ({
  machines: new Map(listAdoptedMachines(cluster, takeover).map(({ name, files }) => [name, files])),
  objects: takeover.objects,
})

/** The session, whose steps also know what `quorate adopt` has found. */
export const withAdopted = async (session: Session): Promise<Session> => {
  const takeover = await readTakeover(session.state)
  return takeover
    ? { ...session, ctx: { ...session.ctx, adopted: toAdoptedState(session.cluster, takeover) } }
    : session
}

/** Whether an API server must stop listening on all addresses, to free its port for a proxy. */
const releasesPort = (running: Cluster, desired: Cluster): boolean =>
  desired.machines.some(
    (machine) =>
      isColocated(desired, machine) &&
      !listensEverywhere(desired, machine) &&
      running.machines.some(
        (previous) => isSameMachine(previous, machine) && listensEverywhere(running, previous),
      ),
  )

/**
 * The phases that take over a kubeadm cluster, and those needed when `keep` settings are removed.
 */
export const buildTakeoverContribution = async (session: Session): Promise<Contribution> => {
  const { cluster, ctx, connections, state } = session
  const recordedSpecs = await readPossibleSpecs(state)
  const needs = {
    machines: [...(ctx.adopted?.machines.keys() ?? [])],
    renamed:
      ctx.adopted && recordedSpecs[0] && findPreviousEndpointMachine(recordedSpecs[0], cluster)
        ? controlPlanes(recordedSpecs[0]).map(({ name }) => name)
        : [],
    releasesPort: recordedSpecs.some((running) => releasesPort(running, cluster)),
  }

  const pods = readyPodsWork(
    nodes(cluster)
      .map(({ name }) => name)
      .filter((name) => needs.machines.includes(name)),
  )
  const hasStage = needs.machines.length > 0 || needs.renamed.length > 0 || needs.releasesPort

  return {
    stages: hasStage ? [takeoverStage(needs)] : [],
    around: {
      'machines/configure': pods.withReadyPodsRecorded,
      'control-plane/start': (start) =>
        pods.withReadyPodsRecorded(
          withKubernetesService(start, connections?.apiServers ?? new Map()),
        ),
      'cluster/objects': withoutSpareSlice,
    },
    work: {
      'takeover/names': serveNewNames,
      'takeover/files': setOriginalFilesAside,
      'takeover/balancers': takeOverBalancers,
      'takeover/flags': pods.withReadyPodsRecorded(unsetKubeletExtraArgs),
      'takeover/pods': pods.waitUntilReadyAgain,
    },
  }
}

/**
 * Call this when all checks have passed. Workers that were left out are taken over by a later
 * change.
 */
export const endTakeover = async ({
  cluster,
  state,
  toleratedFailures,
}: Session): Promise<void> => {
  const takeover = await readTakeover(state)
  if (!takeover) return

  const machines = listAdoptedMachines(cluster, takeover).filter(({ name }) =>
    toleratedFailures?.workers.includes(name),
  )
  await saveTakeover(state, { ...takeover, machines, objects: [], ended: true })
}
