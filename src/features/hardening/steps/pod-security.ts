import type { KubernetesClient } from '../../../client/kubernetes.js'
import { queryApiServer } from '../../../drain/access.js'
import type { Difference } from '../../../model/plan.js'
import { problem } from '../../../model/problem.js'
import { exemptNamespaces } from '../../../render/admission.js'
import { queryApi } from '../../../steps/ask-api.js'
import type { StepContext } from '../../../steps/context.js'
import type { StepStatus, StepWork } from '../../../steps/step.js'
import { enforcesBaseline, hasOwnAdmission } from '../model.js'
import { admissionPlugins } from '../render/profile.js'
import { enforceLabel, type RejectedWorkload, rejectedWorkloads } from './rejected-workloads.js'

/**
 * `exempted` on a namespace that quorate has labelled. `reviewed` on kube-system after the switch:
 * from then on, a rejected workload stays rejected. The mark is part of the data, so the workloads
 * of a backup from before the switch are reviewed again.
 */
const mark = 'quorate.dev/pod-security'
const namespacePath = (name: string): string => `/api/v1/namespaces/${name}`

const isReviewed = async (client: KubernetesClient): Promise<boolean> =>
  (await client.find(namespacePath('kube-system')))?.metadata.annotations?.[mark] === 'reviewed'

const patchNamespace = (ctx: StepContext, name: string, metadata: object): Promise<unknown> =>
  queryApiServer(
    ctx,
    async (client) =>
      (await client.find(namespacePath(name))) && client.patch(namespacePath(name), { metadata }),
  )

const namespacesOf = (workloads: readonly RejectedWorkload[]): string[] =>
  [...new Set(workloads.map(({ namespace }) => namespace))].sort()

const describe = (workloads: readonly RejectedWorkload[]): string => {
  const names = workloads.map(({ name, reasons }) => `${name} (${reasons.join(', ')})`)
  return `Pod Security would reject the next pod of ${names.join('; ')}. To keep them running, their namespaces get the label ${enforceLabel}=privileged`
}

const labelChange = (name: string, sign: '+' | '-'): Difference => ({
  of: `Namespace ${name}`,
  action: 'update',
  lines: [`${sign}${enforceLabel}: privileged`],
})

const seenOf = (workloads: readonly RejectedWorkload[]): StepStatus =>
  workloads.length === 0
    ? { state: 'done' }
    : {
        state: 'todo',
        reason: describe(workloads),
        differences: namespacesOf(workloads).map((name) => labelChange(name, '+')),
      }

/**
 * The namespaces with quorate's mark, and whether its label is to be removed. The user's own
 * default level may still need it.
 */
const markedNamespaces = async (
  { cluster }: StepContext,
  client: KubernetesClient,
): Promise<{ name: string; losesLabel: boolean }[]> =>
  (await client.list('/api/v1/namespaces', { metadataOnly: true })).items.flatMap(
    ({ metadata: { name, labels, annotations } }) =>
      annotations?.[mark]
        ? [
            {
              name,
              losesLabel:
                !hasOwnAdmission(cluster) &&
                annotations[mark] === 'exempted' &&
                labels?.[enforceLabel] === 'privileged',
            },
          ]
        : [],
  )

const warnOfExternalIps = async (ctx: StepContext): Promise<void> => {
  if (!admissionPlugins(ctx.cluster).includes('DenyServiceExternalIPs')) return

  const { items } = await queryApiServer(ctx, (client) => client.list('/api/v1/services'))
  const found = items.filter(({ spec }) => (spec as { externalIPs?: string[] }).externalIPs?.length)
  const names = found
    .map(({ metadata }) => `Service ${metadata.namespace}/${metadata.name}`)
    .join(', ')
  if (names) {
    ctx.emit({
      type: 'warned',
      problem: problem('external-ips-frozen', { names }, { severity: 'warning' }),
    })
  }
}

/** After the API servers have stopped enforcing the default. */
export const removeExemptions: StepWork = {
  observe: (ctx) =>
    queryApi(ctx, async (client) => {
      const marked = await markedNamespaces(ctx, client)
      const differences = marked
        .filter(({ losesLabel }) => losesLabel)
        .map(({ name }) => labelChange(name, '-'))

      return marked.length > 0
        ? { state: 'todo', reason: 'the profile has left labels or annotations', differences }
        : { state: 'done' }
    }),
  run: async (ctx) => {
    for (const { name, losesLabel } of await queryApiServer(ctx, (client) =>
      markedNamespaces(ctx, client),
    )) {
      await patchNamespace(ctx, name, {
        annotations: { [mark]: null },
        ...(losesLabel ? { labels: { [enforceLabel]: null } } : {}),
      })
    }
  },
}

/**
 * Labels the namespaces of existing workloads that the default level would reject: `before` the
 * first API server enforces it, and `after` the last one does, for workloads that were created or
 * restored in between. `isNew`: the last completed change did not enforce it.
 */
export const exemptWorkloads = (isNew: boolean): Record<'before' | 'after', StepWork> => {
  const toExempt = async (
    { cluster }: StepContext,
    client: KubernetesClient,
  ): Promise<RejectedWorkload[]> =>
    enforcesBaseline(cluster) && (isNew || !(await isReviewed(client)))
      ? rejectedWorkloads(client, exemptNamespaces(cluster))
      : []

  const exempt = async (ctx: StepContext): Promise<void> => {
    const workloads = await queryApiServer(ctx, (client) => toExempt(ctx, client))
    for (const name of namespacesOf(workloads)) {
      await patchNamespace(ctx, name, {
        labels: { [enforceLabel]: 'privileged' },
        annotations: { [mark]: 'exempted' },
      })
    }

    if (workloads.length > 0) {
      ctx.emit({ type: 'note', level: 'warning', text: describe(workloads) })
    }
  }

  return {
    before: {
      // Without an API server, the change may be the repair.
      observe: async (ctx) => {
        if (!(await ctx.inService()) || !(await ctx.api(1500))) return { state: 'done' }
        if (isNew) await warnOfExternalIps(ctx)
        return seenOf(await queryApiServer(ctx, (client) => toExempt(ctx, client)))
      },
      run: exempt,
    },
    after: {
      observe: (ctx) =>
        queryApi(ctx, async (client) =>
          (await isReviewed(client)) && (await toExempt(ctx, client)).length === 0
            ? { state: 'done' }
            : {
                state: 'todo',
                reason: 'workloads may appear before all API servers enforce the level',
              },
        ),
      run: async (ctx) => {
        await exempt(ctx)
        await patchNamespace(ctx, 'kube-system', { annotations: { [mark]: 'reviewed' } })
      },
    },
  }
}
