// Removes CoreDNS, kube-proxy, MetalLB or fast failover when the cluster file disables them. Objects
// that an add-on now declares are handed over to it instead of deleted (see moves.ts).

import { describeError } from '../../../base/describe-error.js'
import { fieldManager, type KubernetesClient } from '../../../client/kubernetes.js'
import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import { queryApiServer } from '../../../drain/access.js'
import { guestScript } from '../../../machine/guest-script.js'
import { type Cluster, nodes } from '../../../model/cluster.js'
import { hasCoredns, hasKubeProxy } from '../../../model/node.js'
import type { Difference, Loss } from '../../../model/plan.js'
import { type Problem, ProblemError, problem } from '../../../model/problem.js'
import { corednsObjects } from '../../../render/coredns.js'
import { kubeProxyObjects } from '../../../render/kube-proxy-objects.js'
import { observeThroughApi } from '../../../steps/api-access.js'
import { buildClusterObjectSet } from '../../../steps/cluster-objects.js'
import type { StepContext } from '../../../steps/context.js'
import { findLiveObject } from '../../../steps/edits/managed-objects.js'
import {
  buildRecordSecret,
  formatObjectName,
  getObjectKey,
  readRecord,
} from '../../../steps/edits/object-record.js'
import type { StepWork } from '../../../steps/step.js'
import { hasFastFailover } from '../../fast-failover/model.js'
import { fastFailoverObjects } from '../../fast-failover/render/access.js'
import { addonLabel } from '../render/built-in.js'
import { memberlistSecret, metallbNamespace, metallbObjects } from '../render/metallb.js'
import { formatKubectlCommand } from './apply.js'
import { findRemovalLosses } from './losses.js'
import { type Departure, isDeclarationOf, planDeparture, prepareDeparture } from './moves.js'
import { findMetallbLosses, formerTestServer } from './pool-losses.js'
import { describeConflict, findServiceWithoutPods, listDeclaredObjects } from './replacements.js'

const timeoutSeconds = 45

/**
 * Removes kube-proxy's rules from the nodes. An unreachable node only causes a warning, because it
 * must not block the removal.
 */
const removeServiceRules = async ({ cluster, fleet, emit }: StepContext): Promise<void> => {
  const script =
    guestScript('steps/remove-service-rules.sh', { patience: timeoutSeconds }) +
    guestScript('steps/old-proxy-rules.sh', { verb: 'clear', patience: timeoutSeconds })

  const remove = async (machine: string): Promise<void> => {
    const reason = await fleet
      .machine(machine)
      .sh(script, { timeoutMs: (timeoutSeconds + 30) * 1000, allowFailure: true })
      .then(({ exit, stderr }) => {
        if (exit === 0) return undefined
        return exit === 3 ? 'a kube-proxy still runs there' : stderr.trim()
      }, describeError)

    if (reason !== undefined) {
      emit({
        type: 'note',
        level: 'warning',
        text: `the rules of kube-proxy stay until a reboot: ${reason}`,
        machine,
      })
    }
  }

  await Promise.all(nodes(cluster).map(({ name }) => remove(name)))
}

const isNamespace = ({ kind }: KubernetesObject): boolean => kind === 'Namespace'

const runsPods = ({ kind }: KubernetesObject): boolean =>
  kind === 'Deployment' || kind === 'DaemonSet'

interface Component {
  title: string
  isOn: (cluster: Cluster) => boolean
  objects: (cluster: Cluster) => KubernetesObject[]
  /** The component's namespace. If neither it nor a record exists, no objects are looked up. */
  namespace?: string
  /** What quorate has created in that namespace without declaring it. */
  generated?: KubernetesObject
  /** Whether an add-on can take its place. */
  isReplaceable: boolean
  /** What applications lose with the component. Each loss needs --accept-loss. */
  losses: (
    client: KubernetesClient,
    remainingObjects: readonly KubernetesObject[],
  ) => Promise<Loss[]>
  /**
   * Runs when its pods are deleted. Its other objects still exist then, so an interrupted run
   * continues.
   */
  cleanUp?: (ctx: StepContext) => Promise<void>
}

/** A component that every application depends on. */
const essentialComponent = (
  component: string,
  field: string,
  consequence: string,
): Pick<Component, 'title' | 'isReplaceable' | 'losses'> => ({
  title: component,
  isReplaceable: true,
  losses: async (_, remainingObjects) =>
    remainingObjects.filter(runsPods).map((object) => ({
      loses: 'replica',
      application: formatObjectName(object),
      problem: problem('component-switched-off', { component, field, consequence }),
    })),
})

/**
 * What `loadBalancer` declares. Its CustomResourceDefinitions stay, because the user's objects
 * would be deleted with them.
 */
const removableMetallb = (cluster: Cluster): KubernetesObject[] => {
  const clusterWithPool = { ...cluster, loadBalancer: { addressPool: [] } }
  return metallbObjects(clusterWithPool).filter(({ kind }) => kind !== 'CustomResourceDefinition')
}

const components: readonly Component[] = [
  {
    ...essentialComponent(
      'CoreDNS',
      'spec.dns.enabled',
      'pods resolve no names until another cluster DNS responds',
    ),
    isOn: hasCoredns,
    objects: corednsObjects,
  },
  {
    ...essentialComponent(
      'kube-proxy',
      'spec.kubeProxy.enabled',
      'no Service works until another component provides them',
    ),
    isOn: hasKubeProxy,
    objects: kubeProxyObjects,
    cleanUp: removeServiceRules,
  },
  {
    title: 'MetalLB',
    isReplaceable: true,
    isOn: ({ loadBalancer }) => loadBalancer !== undefined,
    objects: removableMetallb,
    namespace: metallbNamespace,
    generated: {
      apiVersion: 'v1',
      kind: 'Secret',
      metadata: { name: memberlistSecret, namespace: metallbNamespace },
    },
    losses: findMetallbLosses,
  },
  {
    title: "quorate's test server",
    isReplaceable: false,
    isOn: () => false,
    objects: () => formerTestServer,
    losses: async () => [],
  },
  {
    title: 'fast failover',
    isReplaceable: false,
    isOn: hasFastFailover,
    objects: fastFailoverObjects,
    losses: async () => [],
  },
]

const listDisabledComponents = (cluster: Cluster): Component[] =>
  components.filter(({ isOn }) => !isOn(cluster))

/**
 * The objects of a component that quorate has declared and that still exist. A replacement may have
 * the same names, also as an add-on.
 */
const findRemainingObjects = async (
  ctx: StepContext,
  client: KubernetesClient,
  component: Component,
  record: ReadonlyMap<string, unknown>,
): Promise<KubernetesObject[]> => {
  const { objects, namespace, generated } = component
  if (record.size === 0 && namespace && !(await client.find(`/api/v1/namespaces/${namespace}`))) {
    return []
  }

  const findIfManaged = async (object: KubernetesObject): Promise<KubernetesObject[]> => {
    // Earlier versions of quorate kept no record.
    if (record.size > 0 && !record.has(getObjectKey(object))) return []

    const live = await findLiveObject(client, object)
    if (!live || live.metadata.labels?.[addonLabel]) return []

    const managers = (live.metadata.managedFields ?? []).map(({ manager }) => manager)

    // An object without fields, such as a ServiceAccount, has no manager. In a shared namespace, a
    // replacement may use it.
    const isBare =
      managers.length === 0 && namespace !== undefined && live.metadata.namespace === namespace
    return isBare || managers.includes(fieldManager) ? [live] : []
  }

  const remainingObjects = (await Promise.all(objects(ctx.cluster).map(findIfManaged))).flat()
  const generatedObject =
    generated && remainingObjects.some(isNamespace)
      ? await findLiveObject(client, generated)
      : undefined
  return generatedObject ? [...remainingObjects, generatedObject] : remainingObjects
}

const listReplaceableComponents = (cluster: Cluster): Component[] =>
  listDisabledComponents(cluster).filter(({ isReplaceable }) => isReplaceable)

export const disablesReplaceableComponent = (from: Cluster, to: Cluster): boolean =>
  listReplaceableComponents(to).some(({ isOn }) => isOn(from))

/** Whether a disabled component that an add-on can replace still has objects. */
export const hasReplaceableLeftovers = async (
  ctx: StepContext,
  client: KubernetesClient,
): Promise<boolean> => {
  const record = await readRecord(client, buildClusterObjectSet(ctx).record)
  const remainingObjects = await Promise.all(
    listReplaceableComponents(ctx.cluster).map((component) =>
      findRemainingObjects(ctx, client, component, record),
    ),
  )

  return remainingObjects.flat().length > 0
}

/** The owner of the components' objects. It can be any name that no add-on has. */
const owner = 'components'

const howToKeep = (object: KubernetesObject): string =>
  `first save it, and what it owns: ${formatKubectlCommand('get -o yaml', object)}`

interface Removal extends Departure {
  component: Component
  losses: Loss[]
}

/** Which components a step removes: all, or those whose turn is before or after the add-ons. */
type RemovalTime = 'at-once' | 'before-addons' | 'after-addons'

const isDue = (removal: Removal, time: RemovalTime): boolean => {
  if (time === 'at-once') return true

  const waitsForAddons = removal.component.isReplaceable && !describeConflict(removal)
  return waitsForAddons === (time === 'after-addons')
}

const describeRemoval = (removal: Removal): string => {
  const { title } = removal.component
  const conflict = describeConflict(removal)
  return conflict ? `${title} (before its replacement is ready, because ${conflict})` : title
}

/**
 * Plans the removal of each disabled component that still has objects. The rules are the same as
 * for add-ons, except that a namespace stays if it contains something else.
 */
const planRemovals = async (ctx: StepContext, client: KubernetesClient): Promise<Removal[]> => {
  const disabledComponents = listDisabledComponents(ctx.cluster)
  const record = await readRecord(client, buildClusterObjectSet(ctx).record)
  const removals: Removal[] = []
  for (const component of disabledComponents) {
    const previous = await findRemainingObjects(ctx, client, component, record)
    if (previous.length === 0) continue

    const departure = await planDeparture(ctx, client, { owner, previous, remaining: [] })
    const dataLosses = await findRemovalLosses(client, ctx.cluster, departure.leaving, howToKeep, {
      areKnown: true,
    })
    const getLosses = (object: KubernetesObject): Loss[] =>
      dataLosses.filter(({ application }) => application === formatObjectName(object))

    const leaving = departure.leaving.filter(
      (object) => !isNamespace(object) || getLosses(object).length === 0,
    )
    const losses = [...(await component.losses(client, previous)), ...leaving.flatMap(getLosses)]
    removals.push({ ...departure, component, leaving, losses })
  }

  return removals
}

/**
 * Hands over the component objects that an add-on now declares, if the API accepts all add-ons. The
 * steps of the add-ons call this too, because they can run first.
 */
export const prepareRemovals = async (
  ctx: StepContext,
  { deletes, time = 'at-once' }: { deletes: boolean; time?: RemovalTime },
): Promise<Removal[]> => {
  const allRemovals = await queryApiServer(ctx, (client) => planRemovals(ctx, client))
  const removals = allRemovals.filter((removal) => isDue(removal, time))
  const [loss] = ctx.acceptLoss ? [] : removals.flatMap(({ losses }) => losses)
  if (loss) throw new ProblemError(loss.problem)

  for (const removal of removals) {
    await prepareDeparture(ctx, owner, deletes ? removal : { ...removal, leaving: [] })
  }
  return removals
}

const removeComponent = async (ctx: StepContext, removal: Removal): Promise<void> => {
  const { component, leaving } = removal
  const deleteAll = (objects: readonly KubernetesObject[]): Promise<unknown> =>
    queryApiServer(ctx, (client) =>
      Promise.all(objects.map(async (object) => client.delete(await client.getObjectPath(object)))),
    )

  // An add-on may have taken the pods over in an earlier step, so only its declarations show that.
  const workloads = component.objects(ctx.cluster).filter(runsPods)
  const keepsRunning = listDeclaredObjects(removal).some((declared) =>
    workloads.some((workload) => isDeclarationOf(declared, workload)),
  )

  await deleteAll(leaving.filter(runsPods))
  if (!keepsRunning) await component.cleanUp?.(ctx)
  await deleteAll(leaving)

  const recordLocation = buildClusterObjectSet(ctx).record
  await queryApiServer(ctx, async (client) => {
    const record = await readRecord(client, recordLocation)
    for (const object of component.objects(ctx.cluster)) record.delete(getObjectKey(object))
    await client.apply(buildRecordSecret(recordLocation, [...record.values()]))
  })
}

const findUnreadyReplacement = async (
  client: KubernetesClient,
  removals: readonly Removal[],
): Promise<Problem | undefined> => {
  for (const removal of removals) {
    const service = await findServiceWithoutPods(client, removal)
    if (!service) continue

    const component = removal.component.title
    return problem('replacement-not-ready', { service: formatObjectName(service), component })
  }

  return undefined
}

/**
 * Wraps the step that applies the cluster objects, so that it first removes the components that the
 * cluster file disables.
 */
export const withComponentRemoval = (
  applyObjects: StepWork,
  time: RemovalTime = 'at-once',
): StepWork => ({
  observe: (ctx, machine) =>
    observeThroughApi(ctx, async (client) => {
      const status = await applyObjects.observe(ctx, machine)
      if (status.state === 'blocked') return status

      const allRemovals = await planRemovals(ctx, client)
      const refusal =
        time === 'before-addons' && (await findUnreadyReplacement(client, allRemovals))
      if (refusal) return { state: 'blocked', problem: refusal }

      const removals = allRemovals.filter((removal) => isDue(removal, time))
      if (removals.length === 0) return status

      const deletions = removals
        .flatMap(({ leaving }) => leaving)
        .map(
          (object): Difference => ({ of: formatObjectName(object), action: 'delete', lines: [] }),
        )

      return {
        ...status,
        state: 'todo',
        reason: `switched off: ${removals.map(describeRemoval).join(', ')}`,
        differences: [...deletions, ...(status.differences ?? [])],
        losses: [...removals.flatMap(({ losses }) => losses), ...(status.losses ?? [])],
      }
    }),
  run: async (ctx, machine) => {
    for (const removal of await prepareRemovals(ctx, { deletes: true, time })) {
      await removeComponent(ctx, removal)
    }
    await applyObjects.run(ctx, machine)
  },
})

/** A step that only removes the components that the cluster file disables. */
export const removeComponents = (time: RemovalTime): StepWork =>
  withComponentRemoval({ observe: async () => ({ state: 'done' }), run: async () => {} }, time)
