// Predicts which applications lose pods because of new taints or labels on their nodes. The user
// must allow such a "loss" with --accept-loss.

import type { DaemonSet } from '../client/kubernetes-controller.js'
import type { Node, Taint } from '../client/kubernetes-node.js'
import type { LiveObject } from '../client/kubernetes-object.js'
import {
  getApplicationName,
  getControllerRef,
  isFinished,
  isMirrorPod,
  isNodeSelected,
  isPodTerminating,
  type Pod,
  tolerates,
} from '../client/kubernetes-pod.js'
import type { PodTemplateSpec } from '../client/kubernetes-pod-spec.js'
import type { NodeClient } from '../drain/access.js'
import { corednsName } from '../drain/pods.js'
import type { MachineSpec } from '../model/cluster.js'
import { formatTaint, listDeclaredTaints } from '../model/node.js'
import type { Loss } from '../model/plan.js'
import { problem } from '../model/problem.js'
import { probeNamespace } from '../render/probe.js'
import { listDeclaredLabels } from './node-settings.js'

interface PodContext {
  /** The pod template of its DaemonSet. In the pod itself, the node name replaces the affinity. */
  template: PodTemplateSpec | undefined
}

/** Returns why a change to a node terminates one of its pods, or undefined if the pod stays. */
type EvictionRule = (pod: Pod, context: PodContext) => string | undefined

const readDaemonSetTemplates = async (
  client: NodeClient,
): Promise<Map<string, PodTemplateSpec>> => {
  const { items } = await client.list<LiveObject<DaemonSet>>('/apis/apps/v1/daemonsets')
  return new Map(
    items.map(({ metadata, spec }) => [
      `DaemonSet ${metadata.namespace}/${metadata.name}`,
      spec.template,
    ]),
  )
}

/** A toleration with tolerationSeconds only delays the eviction. */
const toleratesForever = (pod: Pod, taint: Taint): boolean => {
  const tolerations = (pod.spec?.tolerations ?? []).filter(
    (toleration) => !('tolerationSeconds' in toleration),
  )
  return tolerates({ ...pod, spec: { tolerations } }, taint)
}

const buildTaintRules = (machine: MachineSpec, node: Node): EvictionRule[] => {
  const liveTaints = (node.spec?.taints ?? []).map(formatTaint)
  const newTaints = listDeclaredTaints(machine).filter(
    (taint) => taint.effect === 'NoExecute' && !liveTaints.includes(formatTaint(taint)),
  )

  return newTaints.map((taint) => {
    const cause = `it does not tolerate the taint ${formatTaint(taint)}`
    return (pod) => (toleratesForever(pod, taint) ? undefined : cause)
  })
}

/** All labels of a node after quorate has applied `desiredLabels`. */
export const predictLabels = (
  node: Node,
  desiredLabels: Record<string, string> = {},
): Record<string, string> => {
  const declaredKeys = listDeclaredLabels(node)
  const liveLabels = Object.entries(node.metadata.labels ?? {})
  const otherLabels = liveLabels.filter(([key]) => !declaredKeys.includes(key))

  return { ...Object.fromEntries(otherLabels), ...desiredLabels }
}

/**
 * Only a DaemonSet deletes a pod whose node no longer matches. Adding a label can exclude a node,
 * too.
 */
const buildLabelRules = (desiredLabels: Record<string, string>, node: Node): EvictionRule[] => {
  const { labels: liveLabels = {} } = node.metadata
  const labels = predictLabels(node, desiredLabels)

  const allKeys = Object.keys({ ...liveLabels, ...labels })
  const changedKeys = allKeys.filter((key) => labels[key] !== liveLabels[key])
  if (changedKeys.length === 0) return []

  const changedNode = { ...node, metadata: { ...node.metadata, labels } }
  const rule: EvictionRule = (_, { template }) => {
    if (!template || !isNodeSelected(node, template)) return undefined
    if (isNodeSelected(changedNode, template)) return undefined

    return `it no longer selects the node after the change of the label ${changedKeys.join(', ')}`
  }

  return [rule]
}

/** A node with the labels that quorate will declare for it. */
export interface NodeChange {
  machine: MachineSpec
  node: Node
  labels: Record<string, string>
}

export interface Eviction {
  pod: Pod
  node: string
  cause: string
}

const predictEvictions = (
  node: string,
  rules: readonly EvictionRule[],
  pods: readonly Pod[],
  templates: ReadonlyMap<string, PodTemplateSpec>,
): Eviction[] => {
  const nodePods = pods.filter((pod) => pod.spec?.nodeName === node)
  const evictions: Eviction[] = []

  for (const pod of nodePods) {
    if (isMirrorPod(pod) || pod.metadata.namespace === probeNamespace) continue

    const template = templates.get(getApplicationName(pod))
    const cause = rules.map((rule) => rule(pod, { template })).find(Boolean)
    if (cause) evictions.push({ pod, node, cause })
  }

  return evictions
}

/**
 * One loss for each application and node. CoreDNS counts only if none of its running pods stays.
 */
export const toLosses = (evictions: readonly Eviction[], pods: readonly Pod[]): Loss[] => {
  const dnsSurvives = pods.some(
    (pod) =>
      getApplicationName(pod) === corednsName &&
      pod.status?.phase === 'Running' &&
      !evictions.some((eviction) => eviction.pod === pod),
  )

  const losses = new Map<string, Loss>()
  for (const { pod, node, cause } of evictions) {
    const application = getApplicationName(pod)
    if (application === corednsName && dnsSurvives) continue

    losses.set(`${application} ${node}`, {
      loses: getControllerRef(pod) ? 'replica' : 'pod',
      application,
      problem: problem('node-setting-ends-pods', { application, node, cause }, { machine: node }),
    })
  }

  return [...losses.values()]
}

export const findNodeSettingLosses = async (
  client: NodeClient,
  changes: readonly NodeChange[],
): Promise<Loss[]> => {
  const affectedNodes = changes
    .map(({ machine, node, labels }) => ({
      name: machine.name,
      rules: [...buildTaintRules(machine, node), ...buildLabelRules(labels, node)],
    }))
    .filter(({ rules }) => rules.length > 0)
  if (affectedNodes.length === 0) return []

  const { items } = await client.list<Pod>('/api/v1/pods')
  const pods = items.filter((pod) => !isFinished(pod) && !isPodTerminating(pod))
  const templates = await readDaemonSetTemplates(client)
  const evictions = affectedNodes.flatMap(({ name, rules }) =>
    predictEvictions(name, rules, pods, templates),
  )

  return toLosses(evictions, pods)
}
