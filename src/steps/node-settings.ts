// Uses a Node's managedFields to tell quorate's labels and annotations from those of users, so that
// a replacement host inherits the users' settings.

import { fieldManager } from '../client/kubernetes.js'
import type { Node } from '../client/kubernetes-node.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import type { ManagedFieldsEntry } from '../model/kubernetes-object.js'
import { formatTaint } from '../model/node.js'
import { controlPlaneTaint, getRoleTaints } from '../render/kubeadm.js'
import { listAddedTaints, listInitialTaints } from './node-taints.js'

type MetadataField = 'labels' | 'annotations'

const listManagedKeys = (
  field: MetadataField,
  { metadata }: KubernetesObject,
  matchesEntry: (entry: ManagedFieldsEntry) => boolean,
): string[] =>
  (metadata.managedFields ?? [])
    .filter(matchesEntry)
    .flatMap(({ fieldsV1 }) => Object.keys(fieldsV1?.['f:metadata']?.[`f:${field}`] ?? {}))
    .map((key) => key.replace('f:', ''))

const isAppliedByQuorate = ({ manager, operation }: ManagedFieldsEntry): boolean =>
  manager === fieldManager && operation === 'Apply'

/** The keys of the labels that quorate has applied, without those that users have set. */
export const listDeclaredLabels = (node: KubernetesObject): string[] =>
  listManagedKeys('labels', node, isAppliedByQuorate)

export const listDeclaredAnnotations = (node: KubernetesObject): string[] =>
  listManagedKeys('annotations', node, isAppliedByQuorate)

/**
 * Users set annotations with kubectl. Network plugins and other controllers describe the host in
 * theirs, and write them again on the new host. quorate's own updates count too: they are the user
 * annotations that it copied in an earlier replacement.
 */
const isSetByUser = ({ manager = '', operation }: ManagedFieldsEntry): boolean =>
  manager.startsWith('kubectl') || (manager === fieldManager && operation === 'Update')

/** Taints and annotations of Kubernetes and quorate describe the state of a host. */
const hostStateKey = /^(node\.kubernetes\.io|node\.cloudprovider\.kubernetes\.io|quorate\.dev)\//

/**
 * The Node for a machine's replacement host, with the labels, annotations and taints that users
 * have set. It is created before the kubelet starts, so that they exist when the first pod is
 * scheduled. Undefined if there are none.
 */
export const buildSuccessorNode = (
  cluster: Cluster,
  machine: MachineSpec,
  previousNode: Node,
): KubernetesObject | undefined => {
  const systemLabelKeys = listManagedKeys(
    'labels',
    previousNode,
    (entry) => isAppliedByQuorate(entry) || entry.manager === 'kubelet',
  )

  const labels = Object.entries(previousNode.metadata.labels ?? {}).filter(
    ([key]) => !systemLabelKeys.includes(key),
  )

  const userAnnotationKeys = listManagedKeys('annotations', previousNode, isSetByUser)
  const annotations = Object.entries(previousNode.metadata.annotations ?? {}).filter(
    ([key]) => userAnnotationKeys.includes(key) && !hostStateKey.test(key),
  )

  const taints = (previousNode.spec?.taints ?? []).filter(
    (taint) =>
      !hostStateKey.test(taint.key) &&
      taint.key !== controlPlaneTaint.key &&
      !listAddedTaints(previousNode).includes(formatTaint(taint)),
  )
  if (labels.length + annotations.length + taints.length === 0) return undefined

  return {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: {
      name: machine.name,
      labels: Object.fromEntries(labels),
      annotations: Object.fromEntries(annotations),
    },
    // The kubelet adds its own taints only to a node that it creates.
    spec: {
      taints: [...taints, ...getRoleTaints(cluster, machine), ...listInitialTaints(cluster)],
    },
  }
}
