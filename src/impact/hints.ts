// The change that prevents an outage, or ends it.

import { outOfServiceKey, type Taint } from '../client/kubernetes-node.js'
import { type Pod, tolerates } from '../client/kubernetes-pod.js'
import { formatShellCommand } from '../machine/process.js'
import type { Recovery, RecoveryReason } from './report.js'

export interface HintContext {
  /** The node label whose values are the failure domains. Undefined for any other set of nodes. */
  topologyKey: string | undefined
  /** Whether `quorate machine fence` works for this cluster. */
  isManaged: boolean
}

export interface HintSubject {
  recovery: Recovery
  readyReplicas: number
  losesAllReplicas: boolean
  /** The pod that `recovery` describes. */
  pod: Pod
}

const outOfServiceTaint: Taint = {
  key: outOfServiceKey,
  value: 'nodeshutdown',
  effect: 'NoExecute',
}

const hintsByReason: Readonly<Partial<Record<RecoveryReason, string>>> = {
  'no-controller': 'run it with a Deployment or a StatefulSet',
  'daemon-set': 'let the DaemonSet select further nodes',
  'static-pod': 'run the static pod on further nodes',
  'node-name': 'remove nodeName from the pod template',
  'control-plane': 'spread the control plane, so that it survives this failure',
  'admission-webhook':
    "spread the webhook's replicas, and exclude its own namespace with a namespaceSelector",
  'conditional-webhook': "spread the webhook's replicas",
  'tolerates-unreachable':
    'tolerate node.kubernetes.io/unreachable only with the effect NoExecute and tolerationSeconds',
  'volume-node-affinity':
    'replicate the data in the application, or use a volume that other nodes can reach',
  'node-selector': 'give the selected labels to further nodes, or relax the nodeSelector',
  'node-affinity': 'give the selected labels to further nodes, or relax the node affinity',
  'node-not-ready': 'repair the nodes that are not Ready',
  'node-cordoned': 'uncordon a node',
  taint: 'add a node without that taint, or a toleration for it',
  'host-port': 'add a node, or use a Service instead of the host port',
  'insufficient-resources': 'add capacity on other nodes, or lower the requests',
  'topology-spread':
    'set nodeTaintsPolicy: Honor without minDomains, or whenUnsatisfiable: ScheduleAnyway',
  'pod-affinity': 'make the pod affinity preferred, or spread the pods that it selects',
  'pod-anti-affinity': 'make the pod anti-affinity preferred, or add a node that it allows',
  'no-other-node': 'add a node',
  job: 'allow a retry with backoffLimit, or ignore DisruptionTarget in podFailurePolicy',
  'custom-controller': "see the operator's documentation on node failures",
  'custom-scheduler': 'check that its scheduler can use other nodes',
  'resource-claim': 'check that another node has a free device of that class',
  'replicated-storage': 'check that the volume has a healthy replica on other nodes',
  'not-readable': 'run this with a login that may list these objects',
}

/** The reasons for which more replicas would not help, or cannot be had. */
const withoutReplicas: readonly RecoveryReason[] = [
  'no-controller',
  'daemon-set',
  'static-pod',
  'node-name',
  'job',
]

export const suggestSpreading = (readyReplicas: number, { topologyKey }: HintContext): string => {
  const action =
    readyReplicas < 2 ? 'run two or more replicas, and spread them' : 'spread the replicas'
  return topologyKey ? `${action} over ${topologyKey}` : `${action} over further nodes`
}

const listFencingArguments = (pod: Pod, { isManaged }: HintContext): string[] => {
  const node = pod.spec?.nodeName ?? ''
  if (isManaged) return ['quorate', 'machine', 'fence', node]

  const { key, value, effect } = outOfServiceTaint
  if (!tolerates(pod, outOfServiceTaint))
    return ['kubectl', 'taint', 'node', node, `${key}=${value}:${effect}`]

  const { namespace = '', name } = pod.metadata
  return ['kubectl', '-n', namespace, 'delete', 'pod', name, '--force']
}

const suggestFencing = (pod: Pod, context: HintContext): string => {
  const command = formatShellCommand(listFencingArguments(pod, context))
  return `after a failure, make sure that the machine is off, and run: ${command}`
}

export const getHint = (subject: HintSubject, context: HintContext): string => {
  const { outcome, reason } = subject.recovery
  const specificHint = hintsByReason[reason]

  // Where no other node fits, no other replica does. A local volume is the exception.
  const hasNoRoom = outcome === 'unschedulable' && reason !== 'volume-node-affinity'
  const needsSpreading = subject.losesAllReplicas && !hasNoRoom && !withoutReplicas.includes(reason)

  return [
    ...(specificHint ? [specificHint] : []),
    ...(needsSpreading ? [suggestSpreading(subject.readyReplicas, context)] : []),
    ...(outcome === 'needs-fencing' ? [suggestFencing(subject.pod, context)] : []),
  ].join('; ')
}
