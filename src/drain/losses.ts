import { isReady } from '../client/kubernetes-object.js'
import type { Loss } from '../model/plan.js'
import { problem } from '../model/problem.js'
import type { ApiAccess } from './access.js'
import { cordonTaint, isSilent, type Node } from './cordon.js'
import { Placement } from './placement.js'
import {
  applicationOf,
  isLeaving,
  isMovable,
  isStandalone,
  listVolumeClaims,
  type Pod,
  podName,
  tolerates,
} from './pods.js'
import { requestsOf } from './requests.js'
import { selectsNode } from './selectors.js'
import { recentWorkloads, type Workloads } from './workloads.js'

/**
 * Why pods leave a node. After a reboot or an upgrade of its kubelet, the node takes pods again.
 */
export type How = 'drain' | 'reboot' | 'upgrade' | 'remove'

type Objects = Omit<Workloads, 'budgets'>

/** An application that has no ready replica on the nodes that stay, and no place there. */
export interface Stranded {
  application: string
  /** Its pods on the nodes that leave, the ready ones first. */
  pods: [Pod, ...Pod[]]
  why: string
}

const consequences: Readonly<Record<How, { replica: string; pod: string }>> = {
  drain: { replica: 'stops until a node fits', pod: 'is deleted' },
  remove: { replica: 'stops until a node fits', pod: 'is deleted' },
  reboot: {
    replica: 'stops until the machine is back',
    pod: 'stops, and Kubernetes deletes it if the machine is away for long',
  },
  upgrade: {
    replica: 'stays there, and the new kubelet may restart it',
    pod: 'stays there, and the new kubelet may stop it',
  },
}

const nodeOf = ({ spec }: Pod): string => spec?.nodeName ?? ''

const hasRegistered = ({ status }: Node): boolean =>
  status?.conditions?.some(
    ({ type, reason }) => type === 'Ready' && reason !== 'NodeStatusNeverUpdated',
  ) === true

const bySize = (a: Pod, b: Pod): number =>
  ['memory', 'cpu']
    .map((name) => (requestsOf(b).get(name) ?? 0) - (requestsOf(a).get(name) ?? 0))
    .find(Boolean) ?? 0

/**
 * Applications compete for the room on other nodes. The largest pods get it first, which leaves the
 * fewest without a place.
 */
export const strandedIn = (
  objects: Objects,
  leaving: readonly string[],
  staying: readonly string[] = [],
): Stranded[] => {
  const { nodes, volumes } = objects
  const pods = objects.pods.filter((pod) => isMovable(pod) && !isLeaving(pod) && !isStandalone(pod))
  const moving = new Map<string, [Pod, ...Pod[]]>()

  for (const pod of pods
    .filter((candidate) => leaving.includes(nodeOf(candidate)))
    .sort((a, b) => Number(isReady(b)) - Number(isReady(a)) || bySize(a, b))) {
    moving.set(applicationOf(pod), [...(moving.get(applicationOf(pod)) ?? []), pod] as [
      Pod,
      ...Pod[],
    ])
  }

  const serving = new Set(
    nodes
      .filter((node) => isReady(node) && !leaving.includes(node.metadata.name))
      .map(({ metadata }) => metadata.name),
  )

  for (const pod of pods) {
    if (serving.has(nodeOf(pod)) && isReady(pod)) moving.delete(applicationOf(pod))
  }

  // Nothing is known about a node that has yet to join, except that it has none of the local
  // volumes.
  const isJoining = staying.some(
    (name) => !nodes.some((node) => node.metadata.name === name && hasRegistered(node)),
  )
  const hasLocalVolume = (pod: Pod): boolean =>
    volumes.some(({ claim, isLocal }) => isLocal && listVolumeClaims(pod).includes(claim))

  const placement = new Placement(objects, leaving)
  return [...moving].flatMap(([application, own]) => {
    if (own.some((pod) => placement.place(pod) || (isJoining && !hasLocalVolume(pod)))) return []

    const returns = tolerates(own[0], cordonTaint)
      ? `; it tolerates the taint ${cordonTaint.key}, so it would return to ${nodeOf(own[0])}`
      : ''
    return [{ application, pods: own, why: placement.explain(own[0]) + returns }]
  })
}

/** A new host of the same machine has the name of its node, but not its disk. */
const lostVolumes = ({ nodes, pods, volumes }: Objects, leaving: readonly string[]): Loss[] =>
  volumes.flatMap((volume): Loss[] => {
    const holders = volume.isLocal
      ? nodes.filter((node) => selectsNode(volume.nodes, node)).map(({ metadata }) => metadata.name)
      : []
    const [node] = holders
    if (node === undefined || !holders.every((name) => leaving.includes(name))) return []

    const user = pods.find((pod) => listVolumeClaims(pod).includes(volume.claim))
    const application = user ? applicationOf(user) : `PersistentVolumeClaim ${volume.claim}`
    const [namespace = '', claim = ''] = volume.claim.split('/')
    const data = { application, node, namespace, claim, ...(user ? { pod: podName(user) } : {}) }

    return [
      {
        loses: 'volume',
        application,
        problem: problem('volume-leaves-with-node', data, { machine: node }),
      },
    ]
  })

/**
 * What applications lose if the nodes `leaving` go at the same time. `staying` may name nodes that
 * join before that. The machine of each problem is the node with the pod or the volume. A pod that
 * does not serve now loses nothing. Where the scheduler might find a place, there is no loss.
 */
export const lossesIn = (
  objects: Objects,
  leaving: readonly string[],
  how: How,
  staying: readonly string[] = [],
): Loss[] => {
  const alive = objects.nodes
    .filter((node) => !isSilent(node) && leaving.includes(node.metadata.name))
    .map(({ metadata }) => metadata.name)
  const volumes = how === 'remove' ? lostVolumes(objects, leaving) : []

  const replicas = strandedIn(objects, leaving, staying).flatMap(
    ({ application, pods, why }): Loss[] => {
      const pod = pods.find((candidate) => isReady(candidate) && alive.includes(nodeOf(candidate)))
      if (!pod || volumes.some((loss) => loss.application === application)) return []

      const data = { application, node: nodeOf(pod), why, consequence: consequences[how].replica }
      return [
        {
          loses: 'replica',
          application,
          problem: problem('last-replica-without-place', data, { machine: nodeOf(pod) }),
        },
      ]
    },
  )

  const standalone = objects.pods
    .filter(
      (pod) =>
        alive.includes(nodeOf(pod)) && isMovable(pod) && isStandalone(pod) && !isLeaving(pod),
    )
    .map((pod): Loss => {
      const data = {
        pods: podName(pod),
        namespace: pod.metadata.namespace ?? '',
        pod: pod.metadata.name,
        consequence: consequences[how].pod,
      }

      return {
        loses: 'pod',
        application: applicationOf(pod),
        problem: problem('pods-without-controller', data, { machine: nodeOf(pod) }),
      }
    })

  return [...volumes, ...replicas, ...standalone]
}

/** `lossesIn` for the cluster as it is now. Changes nothing. */
export const lossesOf = async (
  access: ApiAccess,
  leaving: readonly string[],
  how: How,
  staying: readonly string[] = [],
): Promise<Loss[]> => lossesIn(await recentWorkloads(access), leaving, how, staying)
