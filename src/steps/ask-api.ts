import type { KubernetesClient } from '../client/kubernetes.js'
import { queryApiServer } from '../drain/access.js'
import { problemError } from '../model/problem.js'
import type { StepContext } from './context.js'
import type { StepStatus } from './step.js'

/**
 * Observes the state of a step through the API. If no server responds, the step is to be done,
 * because the previous phase waits for a server.
 */
export const queryApi = async (
  ctx: StepContext,
  look: (client: KubernetesClient) => Promise<StepStatus>,
): Promise<StepStatus> =>
  (await ctx.api(1500))
    ? queryApiServer(ctx, look, () => ({ state: 'todo', reason: 'the API responds too slowly' }))
    : { state: 'todo', reason: 'no API server answers' }

/**
 * Returns a client for the first API server that is ready. Throws api-server-timed-out after 30 s.
 */
export const requireApi = async (ctx: Pick<StepContext, 'api'>): Promise<KubernetesClient> => {
  const client = await ctx.api(30_000)
  if (!client) throw problemError('api-server-timed-out', { seconds: 30 })
  return client
}
