// Measures the user's own applications during a drill or a change. A probe is a URL from `--probe`.
// Cluster IPs get their requests from inside the cluster, other addresses from this computer.

import { monotonicMs } from '../../../base/clock.js'
import { describeError } from '../../../base/describe-error.js'
import { until } from '../../../base/until.js'
import { problemError } from '../../../model/problem.js'
import type { ApplicationFacts } from '../../report/application-report.js'
import type { MeasuredCluster } from '../measured-cluster.js'
import { runAgents } from '../samplers/request-agents.js'
import type { Series } from '../samples.js'
import { probeFromComputer } from './from-computer.js'
import { buildServiceAgents, buildServiceQueries } from './from-pods.js'
import { locateProbe } from './locate.js'
import type { Probe } from './probe.js'
import { explainApplicationNotReady } from './readiness.js'
import { observeApplication } from './replicas.js'

/** The running measurement of the user's applications. */
export interface Applications {
  /**
   * Each series is named by the URL of its probe. A Service has a series for each machine that
   * sends requests.
   */
  series(fromMs: number, toMs: number): Series[]
  /** Deletes samples from before this time, except those that `requireReady` still needs. */
  forget(beforeMs: number): void
  /**
   * Waits until every application responds and has its replicas back, and returns each one's
   * Service and pods. `when` is for the message: "before the first fault". Throws
   * probe-not-answering, or the abort reason.
   */
  requireReady(when: string, withinMs: number, signal?: AbortSignal): Promise<ApplicationFacts[]>
  stop(): void
}

/** How long a command waits for an application that was just deployed. */
export const applicationReadyTimeoutMs = 30_000
/**
 * The request interval is the same at every pace, because these requests go to the user's
 * application and not to the API.
 */
const intervalMs = 200
/**
 * Readiness is evaluated over this period. It is long enough to contain a request that times out.
 */
const readinessWindowMs = 3000

/**
 * Starts sending requests to each probe. Throws probe-invalid, and api-unreachable if no API server
 * is ready to resolve the probes.
 */
export const startApplications = async (
  access: MeasuredCluster,
  probes: readonly Probe[],
): Promise<Applications> => {
  const { cluster, fleet, connections, kubeconfig } = access
  const client = await connections.anyServer.ready(10_000)
  if (!client) {
    throw problemError('api-unreachable', {
      cluster: cluster.name,
      seconds: 10,
      reason: 'no API server is ready',
    })
  }

  const locatedProbes = await Promise.all(
    probes.map((probe) => locateProbe(client, cluster, probe)),
  )
  const serviceProbes = locatedProbes.flatMap(({ clusterIp, ...probe }) =>
    clusterIp === undefined ? [] : [{ ...probe, clusterIp }],
  )
  const externalProbes = locatedProbes.filter(({ clusterIp }) => clusterIp === undefined)

  const serviceSender =
    kubeconfig && serviceProbes.length > 0
      ? await kubeconfig.startProbePods(
          'applications',
          buildServiceQueries(serviceProbes, intervalMs),
        )
      : runAgents(access, buildServiceAgents(cluster, serviceProbes, intervalMs))

  const senders = [
    serviceSender,
    ...(externalProbes.length > 0
      ? [probeFromComputer((...args) => fleet.dial(...args), externalProbes, intervalMs)]
      : []),
  ]

  const getSeries = (fromMs: number, toMs: number): Series[] =>
    senders
      .flatMap((sender) => sender.series(fromMs, toMs))
      .map((senderSeries) => ({ ...senderSeries, application: true }))

  let previousFacts: readonly ApplicationFacts[] = []

  const requireReady: Applications['requireReady'] = async (when, withinMs, signal) => {
    let lastFailure = { probe: probes[0]?.url ?? '', reason: '' }

    const pollReadiness = async (): Promise<ApplicationFacts[] | undefined> => {
      const currentFacts = await connections.anyServer.request(
        (server) =>
          Promise.all(locatedProbes.map((probe) => observeApplication(server, cluster, probe))),
        signal,
        2000,
      )

      const recentSeries = getSeries(monotonicMs() - readinessWindowMs, monotonicMs())
      for (const [i, facts] of currentFacts.entries()) {
        const probeSeries = recentSeries.filter(({ probe }) => probe === facts.url)
        const reason = explainApplicationNotReady(
          facts,
          previousFacts[i],
          probeSeries,
          fleet.isLab,
          kubeconfig?.namespace,
        )
        if (reason === undefined) continue

        lastFailure = { probe: facts.url, reason }
        return undefined
      }

      return currentFacts
    }

    const readyFacts = await until(
      {
        waitsFor: () => `${lastFailure.probe} to respond (${lastFailure.reason || 'not read yet'})`,
        everyMs: 1000,
        withinMs,
        signal,
        isTransient: () => true,
      },
      pollReadiness,
      (lastError) => {
        const reason =
          lastFailure.reason || `its objects cannot be read: ${describeError(lastError)}`
        throw problemError(
          'probe-not-answering',
          { probe: lastFailure.probe, when, reason },
          { cause: lastError },
        )
      },
    )

    previousFacts = readyFacts
    return readyFacts
  }

  return {
    series: getSeries,
    forget: (beforeMs) => {
      for (const sender of senders) {
        sender.forget(Math.min(beforeMs, monotonicMs() - readinessWindowMs))
      }
    },
    requireReady,
    stop: () => {
      for (const sender of senders) sender.stop()
    },
  }
}
