import { fallBackTo } from '../../../base/trace.js'
import { until } from '../../../base/until.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { Machine } from '../../../machine/machine.js'
import { isUnreachableError } from '../../../machine/ssh-errors.js'
import { nodes } from '../../../model/cluster.js'
import { problemError } from '../../../model/problem.js'
import { toNodeFacts } from '../../../observe/objects.js'
import type { HostAccess, StepContext } from '../../../steps/context.js'

export const requireHostAccess = (ctx: StepContext): HostAccess => {
  if (!ctx.host) throw problemError('unexpected-step-error', { reason: 'no host cluster' })
  return ctx.host
}

/** Nodes of the host cluster that can run pods. */
export const listReadyHostNodes = async (client: KubernetesClient): Promise<Set<string>> => {
  const { items } = await client.list('/api/v1/nodes')
  return new Set(items.map(toNodeFacts).flatMap((node) => (node.ready ? [node.name] : [])))
}

/** Retries for longer than the 50 s after which Kubernetes reports a failed node as NotReady. */
const retryOptions = { everyMs: 1000, withinMs: 60_000, isTransient: isUnreachableError }

/**
 * Runs `change` on these host cluster nodes, in parallel. Skips a node that is both unreachable and
 * NotReady, because the hosted cluster may need this change to survive that failure. Throws if a
 * node that may still run pods fails, or if all nodes are skipped.
 */
export const onHostNodes = async (
  ctx: StepContext,
  names: readonly string[],
  change: (node: Machine) => Promise<void>,
): Promise<void> => {
  const { cluster, fleet, api } = requireHostAccess(ctx)

  const mayRunPods = async (name: string): Promise<boolean> => {
    const ready = await api(5000).then(
      (client) => client && listReadyHostNodes(client).catch(fallBackTo(undefined)),
    )
    return !ready || ready.has(name)
  }

  const attempts = names.map((name) =>
    until<{ name: string; error?: unknown }>(
      {
        waitsFor: `${name} of the host cluster to respond, or to become NotReady`,
        ...retryOptions,
        signal: ctx.signal,
      },
      async () => {
        try {
          await change(fleet.machine(name))
          return { name }
        } catch (error) {
          if (!isUnreachableError(error) || (await mayRunPods(name))) throw error
          return { name, error }
        }
      },
      (lastError) => {
        throw lastError
      },
    ),
  )

  const skippedNodes = (await Promise.all(attempts)).filter(({ error }) => error !== undefined)
  if (skippedNodes.length === 0) return
  if (skippedNodes.length === nodes(cluster).length) throw skippedNodes[0]?.error

  const text = `skipped ${skippedNodes.map(({ name }) => name).join(', ')} of the host cluster ${cluster.name}: no answer, and not Ready. Run the same command again after the repair`
  ctx.emit({ type: 'note', level: 'warning', text })
}
