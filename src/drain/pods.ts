import {
  getApplicationName,
  getControllerRef,
  getPodPath,
  isFinished,
  isMirrorPod,
  isPodTerminating,
  type Pod,
} from '../client/kubernetes-pod.js'
import { matchesLabelSelector } from '../client/kubernetes-selector.js'
import { type ApiAccess, type NodeClient, queryApiServer } from './access.js'

/** The application name of the CoreDNS pods. */
export const corednsName = 'Deployment kube-system/coredns'

/** Marks the pods with which quorate tests whether a node can pull an image. */
export const pullTestLabel = 'quorate.dev/pull-test'

/** Mark the pods with which quorate tests a node after a change. */
export const smokeTestLabels = {
  'app.kubernetes.io/name': 'smoke-test',
  'app.kubernetes.io/managed-by': 'quorate',
}

/** A killed run leaves these behind. They serve nobody, and terminate by themselves. */
const isTestPod = ({ metadata: { labels = {} } }: Pod): boolean =>
  labels[pullTestLabel] !== undefined ||
  matchesLabelSelector({ matchLabels: smokeTestLabels }, labels)

/** Whether the pod can be evicted regardless of its budget (Kubernetes: canIgnorePDB). */
export const canIgnoreBudget = ({ status }: Pod): boolean =>
  ['Pending', 'Succeeded', 'Failed'].includes(status?.phase ?? '')

/**
 * Whether a drain has to move the pod. A DaemonSet would recreate its pod on the same node, a
 * mirror pod only represents a static pod, and a finished pod no longer runs.
 */
export const isMovable = (pod: Pod): boolean =>
  !isMirrorPod(pod) &&
  !isTestPod(pod) &&
  getControllerRef(pod)?.kind !== 'DaemonSet' &&
  !isFinished(pod)

export const listPodsOnNode = async (client: NodeClient, node: string): Promise<Pod[]> =>
  (await client.list<Pod>('/api/v1/pods', { fieldSelector: `spec.nodeName=${node}` })).items

/** Deletes pods without the eviction API. Skips those that are already terminating. */
export const deletePodsInSequence = async (
  access: ApiAccess,
  pods: readonly Pod[],
): Promise<void> => {
  for (const pod of pods) {
    if (isPodTerminating(pod)) continue

    await queryApiServer(access, (client) => client.delete(getPodPath(pod)))
  }
}

export const getNodeName = ({ spec }: Pod): string => spec?.nodeName ?? ''

/** A reboot has its own checks for kube-proxy. */
export const isApplicationDaemonPod = (pod: Pod): boolean =>
  getControllerRef(pod)?.kind === 'DaemonSet' &&
  getApplicationName(pod) !== 'DaemonSet kube-system/kube-proxy'
