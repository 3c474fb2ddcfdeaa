import type { NodeClient } from '../drain/access.js'
import type { Node, Taint } from '../drain/cordon.js'
import {
  applicationOf,
  controllerOf,
  isFinished,
  isLeaving,
  type Pod,
  tolerates,
} from '../drain/pods.js'
import { selects, selectsNode } from '../drain/selectors.js'
import type { Cluster, MachineSpec } from '../model/cluster.js'
import { taintsInFile, taintText } from '../model/node.js'
import type { Loss } from '../model/plan.js'
import { problem } from '../model/problem.js'
import { kubeletPartOf } from '../render/kubelet-parts.js'
import { probeNamespace } from '../render/probe.js'
import { corednsName } from './coredns/deployment.js'
import { declaredLabels } from './node-settings.js'

/**
 * Why a pod of a node ends, if it does. `all`: the pods of the node. `template`: that of its
 * DaemonSet, because in the pod itself, the name of the node replaces the affinity.
 */
type Threat = (
  pod: Pod,
  around: { all: readonly Pod[]; template: Pod | undefined },
) => string | undefined

const isSelected = (node: Node, { spec }: Pod): boolean =>
  selects({ matchLabels: spec?.nodeSelector ?? {} }, node.metadata.labels) &&
  selectsNode(spec?.affinity?.nodeAffinity?.requiredDuringSchedulingIgnoredDuringExecution, node)

const daemonTemplates = async (client: NodeClient): Promise<Map<string, Pod>> => {
  const { items } = await client.list('/apis/apps/v1/daemonsets')
  return new Map(
    items.map(({ metadata, spec }) => [
      `DaemonSet ${metadata.namespace}/${metadata.name}`,
      (spec as { template: Pod }).template,
    ]),
  )
}

const isStatic = ({ metadata }: Pod): boolean =>
  metadata.annotations?.['kubernetes.io/config.mirror'] !== undefined

/** A toleration with tolerationSeconds only delays the eviction. */
const staysWith = (pod: Pod, taint: Taint): boolean => {
  const tolerations = (pod.spec?.tolerations ?? []).filter(
    (toleration) => !('tolerationSeconds' in toleration),
  )
  return tolerates({ ...pod, spec: { tolerations } }, taint)
}

const taintThreats = (machine: MachineSpec, node: Node): Threat[] =>
  taintsInFile(machine)
    .filter(
      (taint) =>
        taint.effect === 'NoExecute' &&
        !node.spec?.taints?.some((candidate) => taintText(candidate) === taintText(taint)),
    )
    .map(
      (taint) => (pod) =>
        staysWith(pod, taint) ? undefined : `it does not tolerate the taint ${taintText(taint)}`,
    )

/**
 * Only a DaemonSet ends a pod whose node no longer matches. A new label can exclude a node, too.
 */
const labelThreats = (desired: Record<string, string>, node: Node): Threat[] => {
  const { labels: present = {} } = node.metadata
  const declared = declaredLabels(node)
  const labels = {
    ...Object.fromEntries(Object.entries(present).filter(([key]) => !declared.includes(key))),
    ...desired,
  }
  const changed = Object.keys({ ...present, ...labels }).filter(
    (key) => labels[key] !== present[key],
  )
  if (changed.length === 0) return []

  const next = { ...node, metadata: { ...node.metadata, labels } }
  const cause = `it no longer selects the node after the change of the label ${changed.join(', ')}`
  return [
    (_, { template }) =>
      template && isSelected(node, template) && !isSelected(next, template) ? cause : undefined,
  ]
}

const capacityThreats = (cluster: Cluster, machine: MachineSpec, node: Node): Threat[] => {
  const { config, flags } = kubeletPartOf(cluster, machine)
  const most = Number(flags['max-pods'] ?? config.maxPods) || 110
  const now = Number((node.status as { capacity?: { pods?: string } } | undefined)?.capacity?.pods)

  return most < now
    ? [
        (_, { all }) =>
          all.length > most
            ? `the node has ${all.length} pods, and maxPods becomes ${most}`
            : undefined,
      ]
    : []
}

/** A node with the labels that quorate will declare for it. */
export interface NodeChange {
  machine: MachineSpec
  node: Node
  labels: Record<string, string>
}

/**
 * The applications whose pods end because of the new taints, labels or kubelet settings of their
 * nodes.
 */
export const nodeLosses = async (
  client: NodeClient,
  cluster: Cluster,
  changes: readonly NodeChange[],
): Promise<Loss[]> => {
  const threatened = changes
    .map(({ machine, node, labels }) => ({
      name: machine.name,
      threats: [
        ...taintThreats(machine, node),
        ...labelThreats(labels, node),
        ...capacityThreats(cluster, machine, node),
      ],
    }))
    .filter(({ threats }) => threats.length > 0)

  if (threatened.length === 0) return []

  const pods = (await client.list<Pod>('/api/v1/pods')).items.filter(
    (pod) => !isFinished(pod) && !isLeaving(pod),
  )
  const templates = await daemonTemplates(client)

  const ending = threatened.flatMap(({ name, threats }) => {
    const all = pods.filter((pod) => pod.spec?.nodeName === name)
    return all.flatMap((pod) => {
      const cause = threats
        .map((threat) => threat(pod, { all, template: templates.get(applicationOf(pod)) }))
        .find(Boolean)
      return cause && !isStatic(pod) && pod.metadata.namespace !== probeNamespace
        ? [{ pod, node: name, cause }]
        : []
    })
  })

  const dnsGoesOn = pods.some(
    (pod) =>
      applicationOf(pod) === corednsName &&
      pod.status?.phase === 'Running' &&
      !ending.some((one) => one.pod === pod),
  )

  const losses = new Map<string, Loss>()
  for (const { pod, node, cause } of ending) {
    const application = applicationOf(pod)
    if (application === corednsName && dnsGoesOn) continue

    const refusal = problem(
      'node-setting-ends-pods',
      { application, node, cause },
      { machine: node },
    )

    losses.set(`${application} ${node}`, {
      loses: controllerOf(pod) ? 'replica' : 'pod',
      application,
      problem: refusal,
    })
  }

  return [...losses.values()]
}
