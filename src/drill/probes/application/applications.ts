import { monotonicMs } from '../../../base/clock.js'
import { describeError } from '../../../base/reason.js'
import { until } from '../../../base/until.js'
import { problemError } from '../../../model/problem.js'
import type { ApplicationFacts } from '../../report/application-report.js'
import type { MeasuredCluster } from '../measured-cluster.js'
import { runAgents } from '../samplers/request-agents.js'
import type { Series } from '../samples.js'
import { probeFromComputer } from './from-computer.js'
import { serviceAgents } from './from-pods.js'
import { locateProbe } from './locate.js'
import type { Probe } from './probe.js'
import { whyNotReady } from './readiness.js'
import { observeApplication } from './replicas.js'

/** The running measurement of the user's applications. */
export interface Applications {
  /**
   * Named by the URL of their probe. A Service has a series for each machine that sends requests.
   */
  series(fromMs: number, toMs: number): Series[]
  forget(beforeMs: number): void
  /**
   * Waits until every application answers and has its replicas back, and returns what its objects
   * show. `when` is for the message: "before the first fault". Throws probe-not-answering, and the
   * reason of the signal.
   */
  requireReady(when: string, withinMs: number, signal?: AbortSignal): Promise<ApplicationFacts[]>
  stop(): void
}

/** How long a command waits for an application that was just deployed. */
export const responseWithinMs = 30_000
/**
 * The same at every pace, because these requests go to the user's application and not to the API.
 */
const intervalMs = 200
/** Long enough to contain a request that fails by its deadline. */
const recentMs = 3000

/**
 * Starts sending requests to each probe. Throws probe-invalid, and api-unreachable if no API server
 * tells what is behind a probe.
 */
export const startApplications = async (
  access: MeasuredCluster,
  probes: readonly Probe[],
): Promise<Applications> => {
  const { cluster, fleet, connections } = access
  const client = await connections.anyServer.ready(10_000)
  if (!client) {
    throw problemError('api-unreachable', {
      cluster: cluster.name,
      seconds: 10,
      reason: 'no API server is ready',
    })
  }

  const located = await Promise.all(probes.map((probe) => locateProbe(client, cluster, probe)))
  const services = located.flatMap(({ clusterIp, ...probe }) =>
    clusterIp === undefined ? [] : [{ ...probe, clusterIp }],
  )
  const addresses = located.filter(({ clusterIp }) => clusterIp === undefined)

  const senders = [
    runAgents(access, serviceAgents(cluster, services, intervalMs)),
    ...(addresses.length > 0
      ? [probeFromComputer((...to) => fleet.dial(...to), addresses, intervalMs)]
      : []),
  ]

  const series = (fromMs: number, toMs: number): Series[] =>
    senders
      .flatMap((sender) => sender.series(fromMs, toMs))
      .map((one) => ({ ...one, application: true }))

  let before: readonly ApplicationFacts[] = []

  const requireReady: Applications['requireReady'] = async (when, withinMs, signal) => {
    let open = { probe: probes[0]?.url ?? '', reason: '' }

    const attempt = async (): Promise<ApplicationFacts[] | undefined> => {
      const all = await connections.anyServer.ask(
        (server) => Promise.all(located.map((one) => observeApplication(server, cluster, one))),
        signal,
        2000,
      )

      const recent = series(monotonicMs() - recentMs, monotonicMs())
      for (const [i, facts] of all.entries()) {
        const own = recent.filter(({ probe }) => probe === facts.url)
        const reason = whyNotReady(facts, before[i], own, fleet.isLab)
        if (reason === undefined) continue

        open = { probe: facts.url, reason }
        return undefined
      }

      return all
    }

    const ready = await until(
      { everyMs: 1000, withinMs, signal, passing: () => true },
      attempt,
      (last) => {
        const reason = open.reason || `its objects cannot be read: ${describeError(last)}`
        throw problemError(
          'probe-not-answering',
          { probe: open.probe, when, reason },
          { cause: last },
        )
      },
    )

    before = ready
    return ready
  }

  return {
    series,
    forget: (beforeMs) => {
      for (const sender of senders) sender.forget(Math.min(beforeMs, monotonicMs() - recentMs))
    },
    requireReady,
    stop: () => {
      for (const sender of senders) sender.stop()
    },
  }
}
