// The step that "declares" the Node objects: it sets their labels, taints and pod subnets from the
// cluster file with server-side apply. The entry point is `declareNodes`.

import { mapWithConcurrency } from '../base/concurrency.js'
import type { Node } from '../client/kubernetes-node.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { getNodePodCidr, listPodCidrs } from '../config/pod-cidr.js'
import { type NodeClient, queryApiServer } from '../drain/access.js'
import { getCordonReason, nodePath, uncordon } from '../drain/cordon.js'
import { admitDaemonPods, hasAwayTaint } from '../drain/daemon-pods.js'
import { getMachineByName } from '../machine/ssh-fleet.js'
import { type MachineSpec, nodes } from '../model/cluster.js'
import { formatTaint } from '../model/node.js'
import type { Difference, Loss } from '../model/plan.js'
import { ProblemError } from '../model/problem.js'
import { controlPlaneTaint, getRoleTaints } from '../render/kubeadm.js'
import { observeThroughApi, requireApi } from './api-access.js'
import type { StepContext } from './context.js'
import { collectEffects, diffLines } from './edits/compare.js'
import { formatObjectName } from './edits/object-record.js'
import { createFlannelAnnotator } from './flannel-address.js'
import { removalReason } from './leave.js'
import { hasPodSubnetMoved, listUnfinishedNodeMoves, replaceMovedNodes } from './moved-nodes.js'
import { findNodeSettingLosses, type NodeChange, predictLabels } from './node-losses.js'
import { listDeclaredLabels } from './node-settings.js'
import { computeDesiredTaints, taintsAnnotation } from './node-taints.js'
import { rebootReason } from './reboot.js'
import type { StepStatus, StepWork } from './step.js'

const excludeFromBalancersLabel = 'node.kubernetes.io/exclude-from-external-load-balancers'

const buildControlPlaneLabels = (
  { cluster }: StepContext,
  machine: MachineSpec,
  liveNode: Node | undefined,
): Record<string, string> => {
  if (!machine.roles.includes('control-plane')) return {}

  // MetalLB respects the exclusion label, too. If pods run on control planes, these must also
  // announce addresses.
  const runsWorkloads = getRoleTaints(cluster, machine).length === 0

  // In an adopted cluster, the user may have removed the label, so that a control plane announces
  // addresses.
  const liveLabels = liveNode?.metadata.labels ?? {}
  const wasRemovedByUser =
    cluster.keep &&
    liveLabels[controlPlaneTaint.key] === '' &&
    !(excludeFromBalancersLabel in liveLabels)

  const roleLabel = { 'node-role.kubernetes.io/control-plane': '' }
  return runsWorkloads || wasRemovedByUser
    ? roleLabel
    : { ...roleLabel, [excludeFromBalancersLabel]: '' }
}

/**
 * With the user's plugin, a Node keeps the subnets that it has. If they date from the plugin
 * `routed`, omitting them would ask the API server to remove them, which it rejects.
 */
const buildPodSubnets = (
  { cluster }: StepContext,
  machine: MachineSpec,
  liveNode: Node | undefined,
): Node['spec'] => {
  if (cluster.network.plugin.kind === 'routed') {
    return { podCIDR: getNodePodCidr(cluster, machine), podCIDRs: listPodCidrs(cluster, machine) }
  }

  const { podCIDR, podCIDRs } = liveNode?.spec ?? {}
  return podCIDR && podCIDRs ? { podCIDR, podCIDRs } : {}
}

/**
 * The Node that quorate applies for a machine. Applying replaces the whole list of taints, so it
 * includes those that users and Kubernetes have set on `liveNode`.
 */
const buildNode = (
  ctx: StepContext,
  machine: MachineSpec,
  pluginAnnotations: Record<string, string>,
  liveNode?: Node,
): Node => {
  const { cluster } = ctx
  const { taints, added } = computeDesiredTaints(cluster, machine, liveNode)
  const annotations = { ...pluginAnnotations, ...(added ? { [taintsAnnotation]: added } : {}) }

  return {
    apiVersion: 'v1',
    kind: 'Node',
    metadata: {
      name: machine.name,
      ...(Object.keys(annotations).length > 0 ? { annotations } : {}),
      labels: {
        'kubernetes.io/hostname': machine.name,
        // kubelet sets this label some seconds later. Until then, pods that require it would see
        // only one node.
        'kubernetes.io/os': 'linux',
        ...buildControlPlaneLabels(ctx, machine, liveNode),
        ...(machine.zone ? { 'topology.kubernetes.io/zone': machine.zone } : {}),
        ...machine.labels,
      },
    },
    spec: {
      ...buildPodSubnets(ctx, machine, liveNode),
      ...(taints.length > 0 || liveNode?.spec?.taints ? { taints } : {}),
    },
  }
}

/**
 * Reasons for a cordon that an interrupted command may have left: the removal of a machine that
 * stays after all, or a reboot.
 */
const staleCordonReasons: readonly string[] = [removalReason, rebootReason]

const hasStaleCordon = (node: Node | undefined): boolean =>
  node !== undefined &&
  (staleCordonReasons.includes(getCordonReason(node) ?? '') || hasAwayTaint(node))

/** The values that `source` has for the settings that quorate manages, one on each line. */
const formatSettings = (desired: Node, liveNode: Node, source: Node): string => {
  const formatField = (field: 'labels' | 'annotations', extraKeys: readonly string[]): string[] => {
    const keys = new Set([...Object.keys(desired.metadata[field] ?? {}), ...extraKeys])
    const values = source.metadata[field] ?? {}
    const kind = field === 'labels' ? 'label' : 'annotation'

    return [...keys]
      .filter((key) => values[key] !== undefined)
      .map((key) => `${kind} ${key}=${values[key]}`)
  }

  return [
    ...formatField('labels', listDeclaredLabels(liveNode)),
    ...formatField('annotations', [taintsAnnotation]),
    ...(source.spec?.taints ?? []).map((taint) => `taint ${formatTaint(taint)}`),
    ...(desired.spec?.podCIDR ? [`podCIDR ${source.spec?.podCIDR}`] : []),
    '',
  ].join('\n')
}

const diffNode = (desired: Node, liveNode: Node | undefined): Difference | undefined => {
  const name = formatObjectName(desired)
  if (!liveNode) return { of: name, action: 'create', lines: [] }

  const liveText = formatSettings(desired, liveNode, liveNode)
  const desiredText = formatSettings(desired, liveNode, desired)
  if (liveText === desiredText) return undefined

  return { of: name, action: 'update', lines: diffLines(liveText, desiredText) }
}

/**
 * Applies a machine's Node. The resource version keeps this from overwriting a taint that has
 * changed since the Node was read.
 */
const declareNode = (
  ctx: StepContext,
  machine: MachineSpec,
  annotations: Record<string, string>,
): Promise<void> =>
  queryApiServer(ctx, async (client) => {
    const liveNode = await client.find<Node>(nodePath(machine.name))
    const desired = buildNode(ctx, machine, annotations, liveNode)
    if (diffNode(desired, liveNode)) {
      await client.apply(desired, {
        deadlineMs: 15_000,
        ifVersion: liveNode?.metadata.resourceVersion,
      })
    }
  })

const predictLosses = (
  ctx: StepContext,
  client: NodeClient,
  liveNodes: ReadonlyMap<string, Node>,
): Promise<Loss[]> => {
  const changes: NodeChange[] = []
  for (const machine of nodes(ctx.cluster)) {
    const node = liveNodes.get(machine.name)
    if (!node) continue

    const labels = buildNode(ctx, machine, {}).metadata.labels ?? {}
    changes.push({ machine, node, labels })
  }

  return findNodeSettingLosses(client, changes)
}

const readNodes = async (client: {
  list: (path: string) => Promise<{ items: KubernetesObject[] }>
}): Promise<Map<string, Node>> => {
  const { items } = await client.list('/api/v1/nodes')
  return new Map(items.map((node) => [node.metadata.name, node as Node]))
}

/** The names of the Nodes that must be recreated with a different pod subnet. */
const listMovedNodes = async (
  { cluster }: StepContext,
  client: NodeClient,
  liveNodes: ReadonlyMap<string, Node>,
): Promise<string[]> => {
  const movedNames = nodes(cluster)
    .filter((machine) => hasPodSubnetMoved(cluster, machine, liveNodes.get(machine.name)))
    .map(({ name }) => name)
  const unfinishedNames = (await listUnfinishedNodeMoves(client)).map(
    ({ metadata }) => metadata.name,
  )

  return [...new Set([...movedNames, ...unfinishedNames])]
}

const compareNodes = (ctx: StepContext, liveNodes: ReadonlyMap<string, Node>): StepStatus => {
  const getAnnotations = createFlannelAnnotator(ctx.cluster, liveNodes)
  const outdatedNames: string[] = []
  const comparisons: { difference: Difference }[] = []

  for (const machine of nodes(ctx.cluster)) {
    const liveNode = liveNodes.get(machine.name)
    const desired = buildNode(ctx, machine, getAnnotations(machine), liveNode)
    const difference = diffNode(desired, liveNode)

    if (difference) comparisons.push({ difference })
    if (difference || hasStaleCordon(liveNode)) outdatedNames.push(machine.name)
  }
  if (outdatedNames.length === 0) return { state: 'done' }

  const reason = `${outdatedNames.join(', ')} not as declared`
  return { state: 'todo', reason, ...collectEffects(comparisons) }
}

/**
 * Applies the Node objects before kubelets register them. So the pod subnet, labels and taints
 * exist when the first pod is scheduled, and no controller has to assign a subnet later. Labels and
 * taints that users have set stay.
 */
export const declareNodes: StepWork = {
  observe: (ctx) =>
    observeThroughApi(ctx, async (client) => {
      const liveNodes = await readNodes(client)
      const movedNames = await listMovedNodes(ctx, client, liveNodes)
      const losses = await predictLosses(ctx, client, liveNodes)
      const lossEffects = losses.length > 0 ? { losses } : {}

      if (movedNames.length > 0) {
        const reason = `${movedNames.join(', ')} created again, with another pod subnet`
        return { state: 'todo', reason, ...lossEffects }
      }

      return { ...compareNodes(ctx, liveNodes), ...lossEffects }
    }),
  run: async (ctx) => {
    await requireApi(ctx)
    await replaceMovedNodes(ctx, await queryApiServer(ctx, readNodes))

    const liveNodes = await queryApiServer(ctx, readNodes)
    if (!ctx.acceptLoss) {
      const [loss] = await queryApiServer(ctx, (client) => predictLosses(ctx, client, liveNodes))
      if (loss) throw new ProblemError(loss.problem)
    }

    const getAnnotations = createFlannelAnnotator(ctx.cluster, liveNodes)
    await mapWithConcurrency(nodes(ctx.cluster), 32, (machine) =>
      declareNode(ctx, machine, getAnnotations(machine)),
    )

    const cordonedNodes = nodes(ctx.cluster).filter(({ name }) =>
      hasStaleCordon(liveNodes.get(name)),
    )
    for (const { name } of cordonedNodes) {
      await admitDaemonPods(ctx, name)
      for (const reason of staleCordonReasons) await uncordon(ctx, name, reason)
    }
  },
}

/** A Node with the labels and taints that it has once the cluster file is applied. */
export const predictDeclaredNode = (ctx: StepContext, liveNode: Node): Node => {
  const machine = getMachineByName(ctx.cluster.machines, liveNode.metadata.name)
  const { metadata, spec } = buildNode(ctx, machine, {}, liveNode)

  return {
    ...liveNode,
    metadata: { ...liveNode.metadata, labels: predictLabels(liveNode, metadata.labels) },
    spec: { ...liveNode.spec, ...spec },
  }
}

/** Applies one Node ahead of `declareNodes`, unless that has to create it again. */
export const declareOneNode = async (ctx: StepContext, name: string): Promise<void> => {
  const machine = getMachineByName(ctx.cluster.machines, name)
  const liveNodes = await queryApiServer(ctx, readNodes)
  if (hasPodSubnetMoved(ctx.cluster, machine, liveNodes.get(name))) return

  await declareNode(ctx, machine, createFlannelAnnotator(ctx.cluster, liveNodes)(machine))
}

/**
 * Applies a machine's Node before `start` starts its kubelet. Otherwise a node that joins a running
 * cluster could get pods before it has its labels and taints.
 */
export const withDeclaredNode = (start: StepWork): StepWork => ({
  observe: start.observe,
  run: async (ctx, name) => {
    const machine = getMachineByName(ctx.cluster.machines, name)
    const isJoiningWithSettings =
      (machine.labels || machine.taints) &&
      (await ctx.facts(name)).units['kubelet.service'] !== 'active'

    // Without an API server, no pod is scheduled, and this machine may be the one that brings it
    // back.
    if (isJoiningWithSettings && (await ctx.inService()) && (await ctx.api(2000))) {
      await declareOneNode(ctx, name)
    }

    await start.run(ctx, name)
  },
})
