import { fieldManager } from '../client/kubernetes.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import type { Node } from '../drain/cordon.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import { taintText } from '../model/node.js'
import { controlPlaneTaint, taintsOf } from '../render/kubeadm.js'
import { addedTaints, taintsOfNewNode } from './node-taints.js'

interface FieldsOfManager {
  manager?: string
  operation?: string
  fieldsV1?: { 'f:metadata'?: Partial<Record<`f:${Field}`, Record<string, unknown>>> }
}

type Field = 'labels' | 'annotations'

const keysSetBy = (
  field: Field,
  { metadata }: KubernetesObject,
  isSetter: (one: FieldsOfManager) => boolean,
): string[] =>
  ((metadata.managedFields ?? []) as FieldsOfManager[])
    .filter(isSetter)
    .flatMap(({ fieldsV1 }) => Object.keys(fieldsV1?.['f:metadata']?.[`f:${field}`] ?? {}))
    .map((key) => key.replace('f:', ''))

const isDeclaration = ({ manager, operation }: FieldsOfManager): boolean =>
  manager === fieldManager && operation === 'Apply'

/** Labels that quorate has declared. Those of users do not count. */
export const declaredLabels = (node: KubernetesObject): string[] =>
  keysSetBy('labels', node, isDeclaration)

export const declaredAnnotations = (node: KubernetesObject): string[] =>
  keysSetBy('annotations', node, isDeclaration)

/**
 * People use kubectl. Network plugins and other programs describe the host in their annotations,
 * and write them again on the next one. The second replacement of a machine finds the annotations
 * that quorate has copied in the first one.
 */
const isOfUsers = ({ manager = '', operation }: FieldsOfManager): boolean =>
  manager.startsWith('kubectl') || (manager === fieldManager && operation === 'Update')

/** Taints and annotations of Kubernetes and quorate describe the state of a host. */
const ofHost = /^(node\.kubernetes\.io|node\.cloudprovider\.kubernetes\.io|quorate\.dev)\//

/**
 * The node for the next host of a machine, with the labels, annotations and taints that users have
 * set. It is created before the kubelet starts, so that they exist when the first pod is scheduled.
 * Undefined if there are none.
 */
export const nodeOfNextHost = (
  cluster: Cluster,
  machine: MachineSpec,
  before: Node,
): KubernetesObject | undefined => {
  const others = keysSetBy(
    'labels',
    before,
    (one) => isDeclaration(one) || one.manager === 'kubelet',
  )

  const labels = Object.entries(before.metadata.labels ?? {}).filter(
    ([key]) => !others.includes(key),
  )
  const own = keysSetBy('annotations', before, isOfUsers)
  const annotations = Object.entries(before.metadata.annotations ?? {}).filter(
    ([key]) => own.includes(key) && !ofHost.test(key),
  )

  const taints = (before.spec?.taints ?? []).filter(
    (taint) =>
      !ofHost.test(taint.key) &&
      taint.key !== controlPlaneTaint.key &&
      !addedTaints(before).includes(taintText(taint)),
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
    spec: { taints: [...taints, ...taintsOf(cluster, machine), ...taintsOfNewNode(cluster)] },
  }
}
