import { describeError } from '../../../base/reason.js'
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
import { queryApi } from '../../../steps/ask-api.js'
import { clusterSet } from '../../../steps/cluster.js'
import type { StepContext } from '../../../steps/context.js'
import { findObject } from '../../../steps/edits/managed-objects.js'
import { keyOf, nameOf, readRecord, recordObject } from '../../../steps/edits/object-record.js'
import type { StepWork } from '../../../steps/step.js'
import { addonLabel } from '../render/built-in.js'
import { memberlistSecret, metallbNamespace, metallbObjects } from '../render/metallb.js'
import { kubectlFor } from './apply.js'
import { removalLosses } from './losses.js'
import { type Departure, departureOf, prepareDeparture } from './moves.js'
import { metallbLosses } from './pool-losses.js'

const patience = 45

/** A node that does not respond must not keep the component in the cluster. */
const removeServiceRules = async ({ cluster, fleet, emit }: StepContext): Promise<void> => {
  const script =
    guestScript('steps/remove-service-rules.sh', { patience }) +
    guestScript('steps/former-proxy-rules.sh', { verb: 'clear', patience })

  const remove = async (machine: string): Promise<void> => {
    const reason = await fleet
      .machine(machine)
      .sh(script, { timeoutMs: (patience + 30) * 1000, allowFailure: true })
      .then(
        ({ exit, stderr }) =>
          exit === 0 ? undefined : exit === 3 ? 'a kube-proxy still runs there' : stderr.trim(),
        describeError,
      )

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
  /** Its own namespace. Without that, nothing else is looked for unless the record has it. */
  namespace?: string
  /** What quorate has created in that namespace without declaring it. */
  generated?: KubernetesObject
  losses: (client: KubernetesClient, remains: readonly KubernetesObject[]) => Promise<Loss[]>
  /**
   * Runs when its pods are deleted. Its other objects still exist then, so an interrupted run
   * continues.
   */
  cleanUp?: (ctx: StepContext) => Promise<void>
}

/** A component that every application depends on. */
const essential = (
  component: string,
  field: string,
  consequence: string,
): Pick<Component, 'title' | 'losses'> => ({
  title: component,
  losses: async (_, remains) =>
    remains.filter(runsPods).map((object) => ({
      loses: 'replica',
      application: nameOf(object),
      problem: problem('component-switched-off', { component, field, consequence }),
    })),
})

/**
 * What `loadBalancer` declares. Its CustomResourceDefinitions stay, because the owner's objects
 * would be deleted with them.
 */
const removableMetallb = (cluster: Cluster): KubernetesObject[] => {
  const pooled = { ...cluster, loadBalancer: { addressPool: [] } }
  return [...metallbObjects(pooled), ...webObjects(pooled)].filter(
    ({ kind }) => kind !== 'CustomResourceDefinition',
  )
}

const components: readonly Component[] = [
  {
    ...essential(
      'CoreDNS',
      'spec.dns.enabled',
      'pods resolve no names until another cluster DNS answers',
    ),
    isOn: hasCoredns,
    objects: corednsObjects,
  },
  {
    ...essential(
      'kube-proxy',
      'spec.kubeProxy.enabled',
      'no Service works until another program provides them',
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
    losses: metallbLosses,
  },
]

const switchedOff = (cluster: Cluster): Component[] =>
  components.filter(({ isOn }) => !isOn(cluster))

/**
 * The objects of a component that quorate has declared and that still exist. A replacement may have
 * the same names, also as an add-on.
 */
const remainsOf = async (
  ctx: StepContext,
  client: KubernetesClient,
  component: Component,
): Promise<KubernetesObject[]> => {
  const { objects, namespace, generated } = component
  const record = await readRecord(client, clusterSet(ctx).record)
  if (record.size === 0 && namespace && !(await client.find(`/api/v1/namespaces/${namespace}`))) {
    return []
  }

  const declared = async (object: KubernetesObject): Promise<KubernetesObject[]> => {
    // Earlier versions of quorate kept no record.
    if (record.size > 0 && !record.has(keyOf(object))) return []

    const live = await findObject(client, object)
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

  const remains = (await Promise.all(objects(ctx.cluster).map(declared))).flat()
  const key =
    generated && remains.some(isNamespace) ? await findObject(client, generated) : undefined
  return key ? [...remains, key] : remains
}

/** Any name that no add-on has. */
const owner = 'components'

const howToKeep = (object: KubernetesObject): string =>
  `first save it, and what it owns: ${kubectlFor('get -o yaml', object)}`

interface Removal extends Departure {
  component: Component
  losses: Loss[]
}

/**
 * By the same rules as the removal of an add-on, but a namespace that holds something else stays.
 * Empty if nothing is left of any.
 */
const removalsOf = async (ctx: StepContext, client: KubernetesClient): Promise<Removal[]> => {
  const removals: Removal[] = []
  for (const component of switchedOff(ctx.cluster)) {
    const previous = await remainsOf(ctx, client, component)
    if (previous.length === 0) continue

    const departure = await departureOf(ctx, client, { owner, previous, remaining: [] })
    const found = await removalLosses(client, ctx.cluster, departure.leaving, howToKeep, {
      areKnown: true,
    })
    const lossesOf = (object: KubernetesObject): Loss[] =>
      found.filter(({ application }) => application === nameOf(object))

    const leaving = departure.leaving.filter(
      (object) => !isNamespace(object) || lossesOf(object).length === 0,
    )
    const losses = [...(await component.losses(client, previous)), ...leaving.flatMap(lossesOf)]
    removals.push({ ...departure, component, leaving, losses })
  }

  return removals
}

/**
 * Hands over what an add-on declares now, if the API accepts all add-ons. The step of the charts
 * calls it too, because either can come first.
 */
export const prepareRemovals = async (
  ctx: StepContext,
  { deletes }: { deletes: boolean },
): Promise<Removal[]> => {
  const removals = await queryApiServer(ctx, (client) => removalsOf(ctx, client))
  const [loss] = ctx.acceptLoss ? [] : removals.flatMap(({ losses }) => losses)
  if (loss) throw new ProblemError(loss.problem)

  for (const removal of removals) {
    await prepareDeparture(ctx, owner, deletes ? removal : { ...removal, leaving: [] })
  }
  return removals
}

const remove = async (
  ctx: StepContext,
  { component, leaving, staying }: Removal,
): Promise<void> => {
  const deleteAll = (objects: readonly KubernetesObject[]): Promise<unknown> =>
    queryApiServer(ctx, (client) =>
      Promise.all(objects.map(async (object) => client.delete(await client.pathOf(object)))),
    )

  await deleteAll(leaving.filter(runsPods))
  if (!staying.some(runsPods)) await component.cleanUp?.(ctx)
  await deleteAll(leaving)

  const place = clusterSet(ctx).record
  await queryApiServer(ctx, async (client) => {
    const record = await readRecord(client, place)
    for (const object of component.objects(ctx.cluster)) record.delete(keyOf(object))
    await client.apply(recordObject(place, [...record.values()]))
  })
}

/**
 * Removes CoreDNS, kube-proxy and MetalLB if the file switches them off, before `declare` declares
 * the other objects.
 */
export const withSwitchedOff = (declare: StepWork): StepWork => ({
  observe: (ctx, machine) =>
    queryApi(ctx, async (client) => {
      const seen = await declare.observe(ctx, machine)
      if (seen.state === 'blocked') return seen

      const removals = await removalsOf(ctx, client)
      if (removals.length === 0) return seen

      const deleted = removals
        .flatMap(({ leaving }) => leaving)
        .map((object): Difference => ({ of: nameOf(object), action: 'delete', lines: [] }))

      return {
        ...seen,
        state: 'todo',
        reason: `switched off: ${removals.map(({ component }) => component.title).join(', ')}`,
        differences: [...deleted, ...(seen.differences ?? [])],
        losses: [...removals.flatMap(({ losses }) => losses), ...(seen.losses ?? [])],
      }
    }),
  run: async (ctx, machine) => {
    for (const removal of await prepareRemovals(ctx, { deletes: true })) await remove(ctx, removal)
    await declare.run(ctx, machine)
  },
})
