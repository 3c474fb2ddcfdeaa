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
import { ProblemError, problem } from '../../../model/problem.js'
import { corednsObjects } from '../../../render/coredns.js'
import { kubeProxyObjects } from '../../../render/kube-proxy-objects.js'
import { webObjects } from '../../../render/web.js'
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
import { type Departure, planDeparture, prepareDeparture } from './moves.js'
import { findMetallbLosses } from './pool-losses.js'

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
): Pick<Component, 'title' | 'losses'> => ({
  title: component,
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
  return [...metallbObjects(clusterWithPool), ...webObjects(clusterWithPool)].filter(
    ({ kind }) => kind !== 'CustomResourceDefinition',
  )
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
    title: 'fast failover',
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

    const managers = ((live.metadata.managedFields ?? []) as { manager?: string }[]).map(
      ({ manager }) => manager,
    )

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

/** The owner of the components' objects. It can be any name that no add-on has. */
const owner = 'components'

const howToKeep = (object: KubernetesObject): string =>
  `first save it, and what it owns: ${formatKubectlCommand('get -o yaml', object)}`

interface Removal extends Departure {
  component: Component
  losses: Loss[]
}

/**
 * Plans the removal of each disabled component that still has objects. The rules are the same as
 * for add-ons, except that a namespace stays if it contains something else.
 */
const planRemovals = async (ctx: StepContext, client: KubernetesClient): Promise<Removal[]> => {
  const disabledComponents = listDisabledComponents(ctx.cluster)
  if (disabledComponents.length === 0) return []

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
 * charts step calls this too, because either step can run first.
 */
export const prepareRemovals = async (
  ctx: StepContext,
  { deletes }: { deletes: boolean },
): Promise<Removal[]> => {
  const removals = await queryApiServer(ctx, (client) => planRemovals(ctx, client))
  const [loss] = ctx.acceptLoss ? [] : removals.flatMap(({ losses }) => losses)
  if (loss) throw new ProblemError(loss.problem)

  for (const removal of removals) {
    await prepareDeparture(ctx, owner, deletes ? removal : { ...removal, leaving: [] })
  }
  return removals
}

const removeComponent = async (
  ctx: StepContext,
  { component, leaving, staying }: Removal,
): Promise<void> => {
  const deleteAll = (objects: readonly KubernetesObject[]): Promise<unknown> =>
    queryApiServer(ctx, (client) =>
      Promise.all(objects.map(async (object) => client.delete(await client.getObjectPath(object)))),
    )

  await deleteAll(leaving.filter(runsPods))
  if (!staying.some(runsPods)) await component.cleanUp?.(ctx)
  await deleteAll(leaving)

  const recordLocation = buildClusterObjectSet(ctx).record
  await queryApiServer(ctx, async (client) => {
    const record = await readRecord(client, recordLocation)
    for (const object of component.objects(ctx.cluster)) record.delete(getObjectKey(object))
    await client.apply(buildRecordSecret(recordLocation, [...record.values()]))
  })
}

/**
 * Wraps the step that applies the cluster objects, so that it first removes the components that the
 * cluster file disables.
 */
export const withComponentRemoval = (applyObjects: StepWork): StepWork => ({
  observe: (ctx, machine) =>
    observeThroughApi(ctx, async (client) => {
      const status = await applyObjects.observe(ctx, machine)
      if (status.state === 'blocked') return status

      const removals = await planRemovals(ctx, client)
      if (removals.length === 0) return status

      const deletions = removals
        .flatMap(({ leaving }) => leaving)
        .map(
          (object): Difference => ({ of: formatObjectName(object), action: 'delete', lines: [] }),
        )

      return {
        ...status,
        state: 'todo',
        reason: `switched off: ${removals.map(({ component }) => component.title).join(', ')}`,
        differences: [...deletions, ...(status.differences ?? [])],
        losses: [...removals.flatMap(({ losses }) => losses), ...(status.losses ?? [])],
      }
    }),
  run: async (ctx, machine) => {
    for (const removal of await prepareRemovals(ctx, { deletes: true })) {
      await removeComponent(ctx, removal)
    }
    await applyObjects.run(ctx, machine)
  },
})
