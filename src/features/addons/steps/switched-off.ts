import { reasonOf } from '../../../base/reason.js'
import { fieldManager, type KubernetesClient } from '../../../client/kubernetes.js'
import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import { askApiServer } from '../../../drain/access.js'
import { guestScript } from '../../../machine/guest-script.js'
import { type Cluster, nodes } from '../../../model/cluster.js'
import { hasCoredns, hasKubeProxy } from '../../../model/node.js'
import type { Difference, Loss } from '../../../model/plan.js'
import { ProblemError, problem } from '../../../model/problem.js'
import { corednsObjects } from '../../../render/coredns.js'
import { kubeProxyObjects } from '../../../render/kube-proxy-objects.js'
import { askApi } from '../../../steps/ask-api.js'
import { clusterSet } from '../../../steps/cluster.js'
import type { StepContext } from '../../../steps/context.js'
import { findObject } from '../../../steps/edits/managed-objects.js'
import { keyOf, nameOf, readRecord, recordObject } from '../../../steps/edits/object-record.js'
import type { StepWork } from '../../../steps/step.js'
import { addonLabel } from '../render/built-in.js'
import { metallbNamespace } from '../render/metallb.js'
import { removableMetallb, sparingNamespace } from './metallb-removal.js'
import { metallbLosses } from './pool-losses.js'

const patience = 45

/** A node that does not respond must not keep the component in the cluster. */
const removeServiceRules = async ({ cluster, fleet, emit }: StepContext): Promise<void> => {
  const script = guestScript('steps/remove-service-rules.sh', { patience })
  const remove = async (machine: string): Promise<void> => {
    const reason = await fleet
      .machine(machine)
      .sh(script, { timeoutMs: (patience + 30) * 1000, allowFailure: true })
      .then(({ exit, stderr }) => (exit === 0 ? undefined : exit === 3 ? 'a kube-proxy still runs there' : stderr.trim()), reasonOf)
    if (reason !== undefined)
      emit({ type: 'note', level: 'warning', text: `the rules of kube-proxy stay until a reboot: ${reason}`, machine })
  }
  await Promise.all(nodes(cluster).map(({ name }) => remove(name)))
}

const runsPods = ({ kind }: KubernetesObject): boolean => kind === 'Deployment' || kind === 'DaemonSet'

interface Component {
  component: string
  isOn: (cluster: Cluster) => boolean
  objects: (cluster: Cluster) => KubernetesObject[]
  /** Its own namespace. Without that, nothing else is looked for unless the record has it. */
  namespace?: string
  /** Which objects are deleted, given the live ones that quorate has declared. Default: all of these. */
  select?: (client: KubernetesClient, cluster: Cluster, remains: readonly KubernetesObject[]) => Promise<KubernetesObject[]>
  losses: (client: KubernetesClient, remains: readonly KubernetesObject[]) => Promise<Loss[]>
  /** Runs when its pods are deleted. Its other objects still exist then, so an interrupted run continues. */
  cleanUp?: (ctx: StepContext) => Promise<void>
}

/** A component that every application depends on. */
const essential = (component: string, field: string, consequence: string): Pick<Component, 'component' | 'losses'> => ({
  component,
  losses: async (_, remains) =>
    remains.filter(runsPods).map((object) => ({
      loses: 'replica',
      application: nameOf(object),
      problem: problem('component-switched-off', { component, field, consequence }),
    })),
})

const components: readonly Component[] = [
  {
    ...essential('CoreDNS', 'spec.dns.enabled', 'pods resolve no names until another cluster DNS answers'),
    isOn: hasCoredns,
    objects: corednsObjects,
  },
  {
    ...essential('kube-proxy', 'spec.kubeProxy.enabled', 'no Service works until another program provides them'),
    isOn: hasKubeProxy,
    objects: kubeProxyObjects,
    cleanUp: removeServiceRules,
  },
  {
    component: 'MetalLB',
    isOn: ({ loadBalancer }) => loadBalancer !== undefined,
    objects: removableMetallb,
    namespace: metallbNamespace,
    select: sparingNamespace,
    losses: metallbLosses,
  },
]

const switchedOff = (cluster: Cluster): Component[] => components.filter(({ isOn }) => !isOn(cluster))

/** The objects of a component that quorate has declared and that still exist. A replacement may have the same names, also as an add-on. */
const remainsOf = async (ctx: StepContext, client: KubernetesClient, component: Component): Promise<KubernetesObject[]> => {
  const { objects, namespace, select } = component
  const record = await readRecord(client, clusterSet(ctx).record)
  if (record.size === 0 && namespace && !(await client.find(`/api/v1/namespaces/${namespace}`))) return []
  const declared = async (object: KubernetesObject): Promise<KubernetesObject[]> => {
    // Earlier versions of quorate kept no record.
    if (record.size > 0 && !record.has(keyOf(object))) return []
    const live = await findObject(client, object)
    if (!live || live.metadata.labels?.[addonLabel]) return []
    const managers = ((live.metadata.managedFields ?? []) as { manager?: string }[]).map(({ manager }) => manager)
    // An object without fields, such as a ServiceAccount, has no manager. In a shared namespace, a replacement may use it.
    const isBare = managers.length === 0 && namespace !== undefined && live.metadata.namespace === namespace
    return isBare || managers.includes(fieldManager) ? [live] : []
  }
  const remains = (await Promise.all(objects(ctx.cluster).map(declared))).flat()
  return select ? select(client, ctx.cluster, remains) : remains
}

const remove = async (ctx: StepContext, component: Component): Promise<void> => {
  const remains = await askApiServer(ctx, (client) => remainsOf(ctx, client, component))
  if (remains.length === 0) return
  const [loss] = ctx.acceptLoss ? [] : await askApiServer(ctx, (client) => component.losses(client, remains))
  if (loss) throw new ProblemError(loss.problem)
  const deleteAll = (objects: readonly KubernetesObject[]): Promise<unknown> =>
    askApiServer(ctx, (client) => Promise.all(objects.map(async (object) => client.delete(await client.pathOf(object)))))
  await deleteAll(remains.filter(runsPods))
  await component.cleanUp?.(ctx)
  await deleteAll(remains)
  const place = clusterSet(ctx).record
  await askApiServer(ctx, async (client) => {
    const record = await readRecord(client, place)
    for (const object of component.objects(ctx.cluster)) record.delete(keyOf(object))
    await client.apply(recordObject(place, [...record.values()]))
  })
}

/** Removes CoreDNS, kube-proxy and MetalLB if the file switches them off, before `declare` declares the other objects. */
export const withSwitchedOff = (declare: StepWork): StepWork => ({
  observe: (ctx, machine) =>
    askApi(ctx, async (client) => {
      const seen = await declare.observe(ctx, machine)
      if (seen.state === 'blocked') return seen
      const found = await Promise.all(switchedOff(ctx.cluster).map(async (one) => ({ one, remains: await remainsOf(ctx, client, one) })))
      const left = found.filter(({ remains }) => remains.length > 0)
      if (left.length === 0) return seen
      const losses = await Promise.all(left.map(({ one, remains }) => one.losses(client, remains)))
      const deleted = left
        .flatMap(({ remains }) => remains)
        .map((object): Difference => ({ of: nameOf(object), action: 'delete', lines: [] }))
      return {
        ...seen,
        state: 'todo',
        reason: `switched off: ${left.map(({ one }) => one.component).join(', ')}`,
        differences: [...deleted, ...(seen.differences ?? [])],
        losses: [...losses.flat(), ...(seen.losses ?? [])],
      }
    }),
  run: async (ctx, machine) => {
    for (const component of switchedOff(ctx.cluster)) await remove(ctx, component)
    await declare.run(ctx, machine)
  },
})
