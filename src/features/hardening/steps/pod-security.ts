// The hardened profile makes `baseline` the default Pod Security level. These steps label the
// namespaces of existing workloads that violate it as privileged, so that they keep running, and
// remove the labels when the profile is switched off.

import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { Service } from '../../../client/kubernetes-network.js'
import { getNamespacePath, type LiveObject } from '../../../client/kubernetes-object.js'
import { queryApiServer } from '../../../drain/access.js'
import type { Difference } from '../../../model/plan.js'
import { problem } from '../../../model/problem.js'
import { exemptNamespaces } from '../../../render/admission.js'
import { observeThroughApi } from '../../../steps/api-access.js'
import type { StepContext } from '../../../steps/context.js'
import type { StepStatus, StepWork } from '../../../steps/step.js'
import { enforcesBaseline, hasUserAdmission } from '../model.js'
import { admissionPlugins } from '../render/profile.js'
import { enforceLabel, findRejectedWorkloads, type RejectedWorkload } from './rejected-workloads.js'

/**
 * This annotation is `exempted` on a namespace that quorate has labelled. It is `reviewed` on
 * kube-system once the profile is enabled: from then on, no more workloads are exempted. It is
 * stored in etcd, so the workloads of an earlier backup are reviewed again after a restore.
 */
const markAnnotation = 'quorate.dev/pod-security'

const isReviewed = async (client: KubernetesClient): Promise<boolean> =>
  (await client.find(getNamespacePath('kube-system')))?.metadata.annotations?.[markAnnotation] ===
  'reviewed'

const patchNamespace = (ctx: StepContext, name: string, metadata: object): Promise<unknown> =>
  queryApiServer(
    ctx,
    async (client) =>
      (await client.find(getNamespacePath(name))) &&
      client.patch(getNamespacePath(name), { metadata }),
  )

const listNamespaces = (workloads: readonly RejectedWorkload[]): string[] =>
  [...new Set(workloads.map(({ namespace }) => namespace))].sort()

const describeExemptions = (workloads: readonly RejectedWorkload[]): string => {
  const names = workloads.map(({ name, reasons }) => `${name} (${reasons.join(', ')})`)
  return `Pod Security would reject the next pod of ${names.join('; ')}. To keep them running, their namespaces get the label ${enforceLabel}=privileged`
}

const labelChange = (name: string, sign: '+' | '-'): Difference => ({
  of: `Namespace ${name}`,
  action: 'update',
  lines: [`${sign}${enforceLabel}: privileged`],
})

const toStepStatus = (workloads: readonly RejectedWorkload[]): StepStatus =>
  workloads.length === 0
    ? { state: 'done' }
    : {
        state: 'todo',
        reason: describeExemptions(workloads),
        differences: listNamespaces(workloads).map((name) => labelChange(name, '+')),
      }

/**
 * The namespaces with quorate's mark, and whether its label is to be removed. The user's own
 * default level may still need it.
 */
const listMarkedNamespaces = async (
  { cluster }: StepContext,
  client: KubernetesClient,
): Promise<{ name: string; losesLabel: boolean }[]> => {
  const { items } = await client.list('/api/v1/namespaces', { metadataOnly: true })

  return items
    .filter(({ metadata }) => metadata.annotations?.[markAnnotation])
    .map(({ metadata: { name, labels, annotations } }) => {
      const isExempted =
        annotations?.[markAnnotation] === 'exempted' && labels?.[enforceLabel] === 'privileged'
      return { name, losesLabel: !hasUserAdmission(cluster) && isExempted }
    })
}

const warnOfExternalIps = async (ctx: StepContext): Promise<void> => {
  if (!admissionPlugins(ctx.cluster).includes('DenyServiceExternalIPs')) return

  const { items } = await queryApiServer(ctx, (client) =>
    client.list<LiveObject<Service>>('/api/v1/services'),
  )
  const services = items.filter(({ spec }) => spec.externalIPs?.length)
  const names = services
    .map(({ metadata }) => `Service ${metadata.namespace}/${metadata.name}`)
    .join(', ')
  if (names) {
    ctx.emit({
      type: 'warned',
      problem: problem('external-ips-frozen', { names }, { severity: 'warning' }),
    })
  }
}

/** Removes quorate's labels and annotations once the API servers no longer enforce the level. */
export const removeExemptions: StepWork = {
  observe: (ctx) =>
    observeThroughApi(ctx, async (client) => {
      const namespaces = await listMarkedNamespaces(ctx, client)
      const differences = namespaces
        .filter(({ losesLabel }) => losesLabel)
        .map(({ name }) => labelChange(name, '-'))

      return namespaces.length > 0
        ? { state: 'todo', reason: 'the profile has left labels or annotations', differences }
        : { state: 'done' }
    }),
  run: async (ctx) => {
    const namespaces = await queryApiServer(ctx, (client) => listMarkedNamespaces(ctx, client))
    for (const { name, losesLabel } of namespaces) {
      await patchNamespace(ctx, name, {
        annotations: { [markAnnotation]: null },
        ...(losesLabel ? { labels: { [enforceLabel]: null } } : {}),
      })
    }
  },
}

/**
 * Labels the namespaces of existing workloads that the default level would reject: `before` the
 * first API server enforces it, and `after` the last one does, for workloads that were created or
 * restored in between. `isNewlyEnforced` means that the last completed change did not enforce it.
 */
export const exemptWorkloads = (isNewlyEnforced: boolean): Record<'before' | 'after', StepWork> => {
  const findWorkloadsToExempt = async (
    { cluster }: StepContext,
    client: KubernetesClient,
  ): Promise<RejectedWorkload[]> => {
    if (!enforcesBaseline(cluster)) return []
    if (!isNewlyEnforced && (await isReviewed(client))) return []

    return findRejectedWorkloads(client, exemptNamespaces(cluster))
  }

  const exempt = async (ctx: StepContext): Promise<void> => {
    const workloads = await queryApiServer(ctx, (client) => findWorkloadsToExempt(ctx, client))
    for (const name of listNamespaces(workloads)) {
      await patchNamespace(ctx, name, {
        labels: { [enforceLabel]: 'privileged' },
        annotations: { [markAnnotation]: 'exempted' },
      })
    }

    if (workloads.length > 0) {
      ctx.emit({ type: 'note', level: 'warning', text: describeExemptions(workloads) })
    }
  }

  return {
    before: {
      // Do not block if no API server responds: this change may be what repairs them.
      observe: async (ctx) => {
        if (!(await ctx.inService()) || !(await ctx.api(1500))) return { state: 'done' }
        if (isNewlyEnforced) await warnOfExternalIps(ctx)
        return toStepStatus(
          await queryApiServer(ctx, (client) => findWorkloadsToExempt(ctx, client)),
        )
      },
      run: exempt,
    },
    after: {
      observe: (ctx) =>
        observeThroughApi(ctx, async (client) => {
          const isDone =
            (await isReviewed(client)) && (await findWorkloadsToExempt(ctx, client)).length === 0
          if (isDone) return { state: 'done' }

          return {
            state: 'todo',
            reason: 'workloads may appear before all API servers enforce the level',
          }
        }),
      run: async (ctx) => {
        await exempt(ctx)
        await patchNamespace(ctx, 'kube-system', { annotations: { [markAnnotation]: 'reviewed' } })
      },
    },
  }
}
