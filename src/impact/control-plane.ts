// The control plane, as far as it runs in pods with kubeadm's labels.

import { groupBy } from '../base/group-by.js'
import type { Pod } from '../client/kubernetes-pod.js'
import { quorumSize } from '../model/cluster.js'

export const componentNames = [
  'etcd',
  'kube-apiserver',
  'kube-controller-manager',
  'kube-scheduler',
] as const

export type ComponentName = (typeof componentNames)[number]

export interface Component {
  name: ComponentName
  replicas: number
  /** How many have to work. */
  needed: number
  readyPods: readonly Pod[]
}

export const getComponentName = ({ metadata }: Pod): ComponentName | undefined =>
  metadata.namespace === 'kube-system'
    ? componentNames.find((name) => name === metadata.labels?.component)
    : undefined

export const listComponents = (pods: readonly Pod[], readyPods: ReadonlySet<Pod>): Component[] => {
  const podsByComponent = groupBy(pods, getComponentName)

  return componentNames.flatMap((name) => {
    const replicas = podsByComponent.get(name)
    if (!replicas) return []

    return {
      name,
      replicas: replicas.length,
      needed: name === 'etcd' ? quorumSize(replicas.length) : 1,
      readyPods: replicas.filter((pod) => readyPods.has(pod)),
    }
  })
}

/** The components that lose pods, and keep too few. */
export const listFailedComponents = (
  components: readonly Component[],
  isLost: (pod: Pod) => boolean,
): Component[] =>
  components.filter(
    ({ readyPods, needed }) =>
      readyPods.some(isLost) && readyPods.filter((pod) => !isLost(pod)).length < needed,
  )
