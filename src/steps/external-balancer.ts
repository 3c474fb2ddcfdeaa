import { describeError } from '../base/describe-error.js'
import { toDurationString } from '../base/duration.js'
import { until } from '../base/until.js'
import { controlPlanes } from '../model/cluster.js'
import { problemError } from '../model/problem.js'
import { apiServerPort } from '../render/endpoint.js'
import type { StepContext } from './context.js'
import type { StepWork } from './step.js'

/** Long, because the user may have to configure the load balancer first. */
const timeoutMs = 120_000
const requestTimeoutMs = 3000

/** Lists what the user's load balancer must do for quorate's outage predictions to apply. */
export const listExternalBalancerRequirements = ({
  cluster,
  timing,
}: Pick<StepContext, 'cluster' | 'timing'>): string[] => {
  const check = timing.backendCheck
  const backends = controlPlanes(cluster)
    .map((machine) => `${machine.name} (${machine.address})`)
    .join(', ')

  return [
    `forward TCP connections to ${cluster.endpoint.address}:${cluster.endpoint.port} to port ${apiServerPort} of ${backends}, without TLS termination`,
    `check GET /readyz on each of them over TLS, every ${toDurationString(check.intervalMs)}, and stop using one that fails ${check.fall} times; /healthz and /livez succeed while an API server shuts down`,
    `send no new connections to a server whose /readyz fails; it closes open ones ${toDurationString(timing.apiShutdownDelayMs)} later`,
    `keep connections open that are idle for less than ${toDurationString(timing.idleMs)}, such as watches, logs and exec`,
    'allow control planes to connect to themselves through it (hairpin). This fails if it keeps the source address, because the reply does not pass the load balancer',
  ]
}

/** Queries /readyz through the load balancer. Returns the reason for a failure, or undefined. */
const checkEndpoint = async (ctx: StepContext): Promise<string | undefined> => {
  try {
    const readiness = await ctx.endpoint?.readyz({ deadlineMs: requestTimeoutMs, fresh: true })
    if (!readiness) return 'nothing is built yet'
    return readiness.ready ? undefined : readiness.failed.join(', ')
  } catch (error) {
    return describeError(error)
  }
}

/**
 * Prints the requirements for the user's load balancer, and waits until it reaches an API server.
 * quorate never configures that load balancer.
 */
export const waitForExternalBalancer: StepWork = {
  observe: async (ctx) => {
    const failure = await checkEndpoint(ctx)
    return failure === undefined
      ? { state: 'done' }
      : { state: 'todo', reason: `your load balancer does not reach an API server yet: ${failure}` }
  },
  run: async (ctx) => {
    const { address, port } = ctx.cluster.endpoint
    const requirements = listExternalBalancerRequirements(ctx).map(
      (requirement) => `  - ${requirement}`,
    )
    ctx.emit({
      type: 'note',
      level: 'info',
      text: `your load balancer at ${address}:${port} must:\n${requirements.join('\n')}`,
    })

    let failure: string | undefined

    const reachesApiServer = async (): Promise<true | undefined> => {
      failure = await checkEndpoint(ctx)
      return failure === undefined ? true : undefined
    }

    const retryOptions = {
      waitsFor: () => `your load balancer at ${address}:${port} (${failure ?? 'no response'})`,
      everyMs: 500,
      withinMs: timeoutMs,
      signal: ctx.signal,
    }
    await until(retryOptions, reachesApiServer, () => {
      throw problemError('external-balancer-unreachable', {
        endpoint: `${address}:${port}`,
        reason: failure ?? '',
        seconds: timeoutMs / 1000,
      })
    })
  },
}
