import { mapFewAtOnce } from '../base/few-at-once.js'
import type { KubernetesObject } from '../client/kubernetes-object.js'
import { podCidrOf, podCidrsOf } from '../config/pod-cidr.js'
import { type NodeClient, queryApiServer } from '../drain/access.js'
import { cordonedFor, type Node, nodePath, uncordon } from '../drain/cordon.js'
import { admitDaemonPods, keepsDaemonPodsAway } from '../drain/daemon-pods.js'
import { pick } from '../machine/ssh-fleet.js'
import { type MachineSpec, nodes } from '../model/cluster.js'
import { taintText } from '../model/node.js'
import type { Difference, Loss } from '../model/plan.js'
import { ProblemError } from '../model/problem.js'
import { controlPlaneTaint, taintsOf } from '../render/kubeadm.js'
import { queryApi, requireApi } from './ask-api.js'
import type { StepContext } from './context.js'
import { diffLines, effectsOf } from './edits/compare.js'
import { nameOf } from './edits/object-record.js'
import { flannelAnnotations } from './flannel-address.js'
import { removalReason } from './leave.js'
import { hasMoved, replaceMovedNodes, unfinishedMoves } from './moved-nodes.js'
import { nodeLosses } from './node-losses.js'
import { declaredLabels } from './node-settings.js'
import { desiredTaints, taintsAnnotation } from './node-taints.js'
import { rebootReason } from './reboot.js'
import type { StepWork } from './step.js'

const excludedLabel = 'node.kubernetes.io/exclude-from-external-load-balancers'

/**
 * `have` is the node as it is now. A declaration replaces the whole list of taints, so it includes
 * those of users and of Kubernetes.
 */
const nodeOf = (
  { cluster }: StepContext,
  machine: MachineSpec,
  ofPlugin: Record<string, string>,
  have?: Node,
): Node => {
  const isControlPlane = machine.roles.includes('control-plane')
  const own = taintsOf(cluster, machine)

  // The owner of an adopted cluster may have removed the label, so that a control plane announces
  // addresses.
  const announces =
    own.length === 0 ||
    (cluster.keep &&
      have?.metadata.labels?.[controlPlaneTaint.key] === '' &&
      !(excludedLabel in have.metadata.labels))

  const { taints, added } = desiredTaints(cluster, machine, have)
  const annotations = { ...ofPlugin, ...(added ? { [taintsAnnotation]: added } : {}) }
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
        ...(isControlPlane
          ? {
              'node-role.kubernetes.io/control-plane': '',
              // MetalLB respects this label, too. If pods run on control planes, these must also
              // announce addresses.
              ...(announces ? {} : { [excludedLabel]: '' }),
            }
          : {}),
        ...(machine.zone ? { 'topology.kubernetes.io/zone': machine.zone } : {}),
        ...machine.labels,
      },
    },
    spec: {
      ...(cluster.network.plugin.kind === 'routed'
        ? { podCIDR: podCidrOf(cluster, machine), podCIDRs: podCidrsOf(cluster, machine) }
        : {}),
      ...(taints.length > 0 || have?.spec?.taints ? { taints } : {}),
    },
  }
}

/**
 * Reasons for a cordon that an interrupted command may have left: the removal of a machine that
 * stays after all, or a reboot.
 */
const leftReasons: readonly string[] = [removalReason, rebootReason]

const isLeftClosed = (node: Node | undefined): boolean =>
  node !== undefined && (leftReasons.includes(cordonedFor(node) ?? '') || keepsDaemonPodsAway(node))

/** What quorate declares of a node, one setting on each line. `of` has the values. */
const settingsText = (desired: Node, have: Node, of: Node): string => {
  const lines = (field: 'labels' | 'annotations', keys: readonly string[]): string[] =>
    [...new Set([...Object.keys(desired.metadata[field] ?? {}), ...keys])].flatMap((key) => {
      const value = of.metadata[field]?.[key]
      return value === undefined ? [] : [`${field.slice(0, -1)} ${key}=${value}`]
    })

  return [
    ...lines('labels', declaredLabels(have)),
    ...lines('annotations', [taintsAnnotation]),
    ...(of.spec?.taints ?? []).map((taint) => `taint ${taintText(taint)}`),
    ...(desired.spec?.podCIDR ? [`podCIDR ${of.spec?.podCIDR}`] : []),
    '',
  ].join('\n')
}

const differenceOf = (desired: Node, have: Node | undefined): Difference | undefined => {
  const of = nameOf(desired)
  if (!have) return { of, action: 'create', lines: [] }
  const [now, next] = [settingsText(desired, have, have), settingsText(desired, have, desired)]
  return now === next ? undefined : { of, action: 'update', lines: diffLines(now, next) }
}

/**
 * The resource version keeps the declaration from overwriting a taint that has changed since the
 * node was read.
 */
const declareNode = (
  ctx: StepContext,
  machine: MachineSpec,
  annotations: Record<string, string>,
): Promise<void> =>
  queryApiServer(ctx, async (client) => {
    const have = await client.find<Node>(nodePath(machine.name))
    const desired = nodeOf(ctx, machine, annotations, have)
    if (differenceOf(desired, have)) {
      await client.apply(desired, { deadlineMs: 15_000, ifVersion: have?.metadata.resourceVersion })
    }
  })

const lossesOf = (
  ctx: StepContext,
  client: NodeClient,
  seen: ReadonlyMap<string, Node>,
): Promise<Loss[]> =>
  nodeLosses(
    client,
    ctx.cluster,
    nodes(ctx.cluster).flatMap((machine) => {
      const node = seen.get(machine.name)
      return node ? [{ machine, node, labels: nodeOf(ctx, machine, {}).metadata.labels ?? {} }] : []
    }),
  )

const readNodes = async (client: {
  list: (path: string) => Promise<{ items: KubernetesObject[] }>
}): Promise<Map<string, Node>> =>
  new Map(
    (await client.list('/api/v1/nodes')).items.map((item) => [item.metadata.name, item as Node]),
  )

/**
 * Node objects are declared before kubelets register them. So pod subnet, labels and taints exist
 * when the first pod is scheduled, and no controller has to assign a subnet later. Labels and
 * taints of users stay.
 */
export const declareNodes: StepWork = {
  observe: (ctx) =>
    queryApi(ctx, async (client) => {
      const seen = await readNodes(client)
      const moved = new Set([
        ...nodes(ctx.cluster).flatMap((node) =>
          hasMoved(ctx.cluster, node, seen.get(node.name)) ? [node.name] : [],
        ),
        ...(await unfinishedMoves(client)).map(({ metadata }) => metadata.name),
      ])

      const losses = await lossesOf(ctx, client, seen)
      const lost = losses.length > 0 ? { losses } : {}
      if (moved.size > 0) {
        return {
          state: 'todo',
          reason: `${[...moved].join(', ')} created again, with another pod subnet`,
          ...lost,
        }
      }

      const annotationsOf = flannelAnnotations(ctx.cluster, seen)
      const found = nodes(ctx.cluster).map((machine) => {
        const have = seen.get(machine.name)
        return {
          name: machine.name,
          difference: differenceOf(nodeOf(ctx, machine, annotationsOf(machine), have), have),
        }
      })

      const differs = found.filter(
        ({ name, difference }) => difference || isLeftClosed(seen.get(name)),
      )
      if (differs.length === 0) return { state: 'done', ...lost }

      return {
        state: 'todo',
        reason: `${differs.map(({ name }) => name).join(', ')} not as declared`,
        ...effectsOf(differs.flatMap(({ difference }) => (difference ? [{ difference }] : []))),
        ...lost,
      }
    }),
  run: async (ctx) => {
    await requireApi(ctx)
    await replaceMovedNodes(ctx, await queryApiServer(ctx, readNodes))

    const seen = await queryApiServer(ctx, readNodes)
    const [loss] = ctx.acceptLoss
      ? []
      : await queryApiServer(ctx, (client) => lossesOf(ctx, client, seen))
    if (loss) throw new ProblemError(loss.problem)

    const annotationsOf = flannelAnnotations(ctx.cluster, seen)
    await mapFewAtOnce(nodes(ctx.cluster), 32, (machine) =>
      declareNode(ctx, machine, annotationsOf(machine)),
    )

    const closed = nodes(ctx.cluster).filter(({ name }) => isLeftClosed(seen.get(name)))
    for (const { name } of closed) {
      await admitDaemonPods(ctx, name)
      for (const reason of leftReasons) await uncordon(ctx, name, reason)
    }
  },
}

/**
 * A node that joins a running cluster can get pods before all nodes are declared. So `start` starts
 * its kubelet only after its declaration.
 */
export const withDeclaredNode = (start: StepWork): StepWork => ({
  observe: start.observe,
  run: async (ctx, name) => {
    const machine = pick(ctx.cluster.machines, name)
    const joins =
      (machine.labels || machine.taints) &&
      (await ctx.facts(name)).units['kubelet.service'] !== 'active'

    // Without an API server, no pod is scheduled, and this machine may be the one that brings it
    // back.
    if (joins && (await ctx.inService()) && (await ctx.api(2000))) {
      const seen = await queryApiServer(ctx, readNodes)
      if (!hasMoved(ctx.cluster, machine, seen.get(name))) {
        await declareNode(ctx, machine, flannelAnnotations(ctx.cluster, seen)(machine))
      }
    }

    await start.run(ctx, name)
  },
})
