import { duration } from '../base/duration.js'
import { describeError } from '../base/reason.js'
import { until } from '../base/until.js'
import { controlPlanes } from '../model/cluster.js'
import { problemError } from '../model/problem.js'
import { apiServerPort } from '../render/endpoint.js'
import type { StepContext } from './context.js'
import type { StepWork } from './step.js'

/** The user may have to configure the load balancer first. Later checks do not wait this long. */
const timeoutMs = 120_000
const lookMs = 3000

/** Requirements for the user's load balancer, so that the predictions apply. */
export const externalBalancerDuties = ({
  cluster,
  timing,
}: Pick<StepContext, 'cluster' | 'timing'>): string[] => {
  const check = timing.backendCheck
  return [
    `forward TCP connections to ${cluster.endpoint.address}:${cluster.endpoint.port} to port ${apiServerPort} of ${controlPlanes(
      cluster,
    )
      .map((machine) => `${machine.name} (${machine.address})`)
      .join(', ')}, without TLS termination`,
    `check GET /readyz on each of them over TLS, every ${duration(check.intervalMs)}, and stop using one that fails ${check.fall} times; /healthz and /livez succeed while an API server shuts down`,
    `send no new connections to a server whose /readyz fails; it closes open ones ${duration(timing.apiShutdownDelayMs)} later`,
    `keep connections open that are idle for less than ${duration(timing.idleMs)}, such as watches, logs and exec`,
    'allow control planes to connect to themselves through it (hairpin). This fails if it keeps the source address, because the reply does not pass the load balancer',
  ]
}

const query = async (ctx: StepContext): Promise<string | undefined> => {
  try {
    const seen = await ctx.endpoint?.readyz({ deadlineMs: lookMs, fresh: true })
    if (!seen) return 'nothing is built yet'
    return seen.ready ? undefined : seen.failed.join(', ')
  } catch (error) {
    return describeError(error)
  }
}

/**
 * Prints the requirements for the user's load balancer, and waits until it reaches an API server.
 * Does not change it.
 */
export const waitForExternalBalancer: StepWork = {
  observe: async (ctx) => {
    const why = await query(ctx)
    return why === undefined
      ? { state: 'done' }
      : { state: 'todo', reason: `your load balancer does not reach an API server yet: ${why}` }
  },
  run: async (ctx) => {
    const { address, port } = ctx.cluster.endpoint
    const duties = externalBalancerDuties(ctx)
    ctx.emit({
      type: 'note',
      level: 'info',
      text: `your load balancer at ${address}:${port} must:\n${duties.map((d) => `  - ${d}`).join('\n')}`,
    })

    let why: string | undefined

    const leads = async (): Promise<true | undefined> => {
      why = await query(ctx)
      return why === undefined ? true : undefined
    }

    await until({ everyMs: 500, withinMs: timeoutMs, signal: ctx.signal }, leads, () => {
      throw problemError('external-balancer-unreachable', {
        endpoint: `${address}:${port}`,
        reason: why ?? '',
        seconds: timeoutMs / 1000,
      })
    })
  },
}
