import { type Cluster, controlPlanes, nodes, sameMachine } from '../../../model/cluster.js'
import { hasKubeProxy } from '../../../model/node.js'
import { withTakeover } from '../../../plan/takeover-phases.js'
import { isColocated } from '../../../render/endpoint.js'
import { listensEverywhere } from '../../../render/kept.js'
import { takeOverBalancers } from '../../../steps/balancer-takeover.js'
import type { Adopted } from '../../../steps/context.js'
import type { StepWork } from '../../../steps/step.js'
import { serveNewNames } from '../../../steps/takeover/api-names.js'
import { withKubernetesService, withoutSpareSlice } from '../../../steps/takeover/kubernetes-service.js'
import { setOwnersFilesAside } from '../../../steps/takeover/owners-files.js'
import { removeFormerProxyRules } from '../../../steps/takeover/proxy-rules.js'
import { readyPodsWork } from '../../../steps/takeover/ready-pods.js'
import { stepWork } from '../../../steps/work.js'
import type { Session } from '../../access/session.js'
import type { Tree } from '../../change/engine.js'
import { possibleFiles } from '../../state/applied.js'
import { keepTakeover, readTakeover, type Takeover } from '../../state/takeover.js'
import { formerEntry } from '../pinned-clients.js'
import { backupWork } from './backup.js'

/** A machine with another address is another host, which the owner never had. */
const machinesIn = (cluster: Cluster, { machines }: Takeover): Takeover['machines'] =>
  machines.filter((found) => cluster.machines.some((machine) => sameMachine(found, machine)))

export const adoptedIn = (cluster: Cluster, takeover: Takeover): Adopted => ({
  machines: new Map(machinesIn(cluster, takeover).map(({ name, files }) => [name, files])),
  objects: takeover.objects,
})

/** The session, whose steps also know what `quorate adopt` has found. */
export const withAdopted = async (session: Session): Promise<Session> => {
  const takeover = await readTakeover(session.state)
  return takeover ? { ...session, ctx: { ...session.ctx, adopted: adoptedIn(session.cluster, takeover) } } : session
}

const releasesPort = (running: Cluster, wanted: Cluster): boolean =>
  wanted.machines.some(
    (machine) =>
      isColocated(wanted, machine) &&
      !listensEverywhere(wanted, machine) &&
      running.machines.some((before) => sameMachine(before, machine) && listensEverywhere(running, before)),
  )

/** Adds the phases of the takeover, and of the end of what was kept, to the tree of a cluster that kubeadm built. */
export const takeoverTree = async (session: Session, tree: Tree): Promise<Tree> => {
  const { cluster, ctx, connections, state } = session
  const files = await possibleFiles(state)
  const needs = {
    machines: [...(ctx.adopted?.machines.keys() ?? [])],
    changesProxyMode: hasKubeProxy(cluster) && !cluster.keep?.kubeProxy && files.some(({ keep }) => keep?.kubeProxy),
    renamed: ctx.adopted && files[0] && formerEntry(files[0], cluster) ? controlPlanes(files[0]).map(({ name }) => name) : [],
    releasesPort: files.some((running) => releasesPort(running, cluster)),
  }
  const pods = readyPodsWork(nodes(cluster).flatMap(({ name }) => (needs.machines.includes(name) ? [name] : [])))
  const usual = (phase: string): StepWork => stepWork[phase] as StepWork
  return {
    ...tree,
    stages: withTakeover(tree.stages, needs),
    work: {
      'machines/configure': pods.noting(usual('machines/configure')),
      'control-plane/start': pods.noting(withKubernetesService(usual('control-plane/start'), connections?.apiServers ?? new Map())),
      'cluster/objects': withoutSpareSlice(usual('cluster/objects')),
      ...tree.work,
      'takeover/backup': backupWork(session),
      'takeover/names': serveNewNames,
      'takeover/files': setOwnersFilesAside,
      'takeover/balancers': takeOverBalancers,
      'takeover/pods': pods.awaiting,
      'takeover/proxy-rules': removeFormerProxyRules,
    },
  }
}

/** Call this when all checks have passed. Workers that were left out are taken over by a later change. */
export const endTakeover = async ({ cluster, state, excused }: Session): Promise<void> => {
  const takeover = await readTakeover(state)
  if (!takeover) return
  const machines = machinesIn(cluster, takeover).filter(({ name }) => excused?.workers.includes(name))
  await keepTakeover(state, { ...takeover, machines, objects: [], ended: true })
}
