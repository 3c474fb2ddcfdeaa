import type { KubernetesClient } from '../client/kubernetes.js'
import { queryApiServer } from '../drain/access.js'
import { problemError } from '../model/problem.js'
import type { StepContext } from './context.js'
import type { StepStatus } from './step.js'

/**
 * Observes the status of a step through the Kubernetes API. If no API server responds, the step is
 * `todo` rather than `blocked`, because an earlier phase waits for one.
 */
export const observeThroughApi = async (
  ctx: StepContext,
  observe: (client: KubernetesClient) => Promise<StepStatus>,
): Promise<StepStatus> => {
  const client = await ctx.api(1500)
  if (!client) return { state: 'todo', reason: 'no API server responds' }

  return queryApiServer(ctx, observe, () => ({
    state: 'todo',
    reason: 'the API responds too slowly',
  }))
}

/**
 * Returns a client for the first API server that is ready. Throws api-server-timed-out after 30 s.
 */
export const requireApi = async (ctx: Pick<StepContext, 'api'>): Promise<KubernetesClient> => {
  const client = await ctx.api(30_000)
  if (!client) throw problemError('api-server-timed-out', { seconds: 30 })
  return client
}
