import { monotonicMs, pause } from '../../base/clock.js'
import { processorTimes, processTimeMs } from '../../base/processor-time.js'
import type { Load } from '../../model/event.js'
import { type Applications, startApplications } from './application/applications.js'
import type { Rates } from './clients/protocol.js'
import type { LoadClient } from './clients/start.js'
import { percentilesOf } from './measure.js'
import type { MeasuredCluster } from './measured-cluster.js'
import { findPace, gentlestPace, ratesAt, type Trial } from './pace.js'
import { reachOfNodes } from './samplers/from-nodes.js'
import { startPodClients } from './samplers/pod-clients.js'
import type { InClusterSampler } from './samplers/request-agents.js'
import type { Series } from './samples.js'
import { type Clients, type ClientsOptions, startClients } from './start-clients.js'

/**
 * The clients outside the cluster and those in pods, with the probes of the user's applications, at
 * a pace that was found before the first fault.
 */
export interface PacedClients
  extends Pick<
    Clients,
    'avoid' | 'cutPath' | 'beginSet' | 'endSet' | 'series' | 'forget' | 'ended' | 'stop'
  > {
  load: Load
  applications?: Applications
  silent: InClusterSampler['silent']
}

/** Opening connections and starting programs after a change of the pace is not part of its cost. */
const warmUpMs = 400
const trialMs = 1200
/** These wait for a controller, so their duration says nothing about the load. */
const waitingClasses: readonly string[] = ['controller-manager at work', 'scheduler at work']

const observeTrial = async (
  client: LoadClient,
  isLab: boolean,
  signal: AbortSignal | undefined,
): Promise<Trial> => {
  const ownMs = (): number => processTimeMs(process.pid) + processTimeMs(client.pid)
  await pause(warmUpMs, signal)

  const [fromMs, before, ownBeforeMs] = [monotonicMs(), processorTimes(), ownMs()]
  await pause(trialMs, signal)
  signal?.throwIfAborted()

  const after = processorTimes()
  const totalMs = Math.max(1, after.totalMs - before.totalMs)

  // A request that hangs has no sample yet. So the first half of the trial must be complete.
  const toMs = fromMs + trialMs / 2
  const series = client
    .series(fromMs, toMs)
    .filter(({ probe }) => probe !== 'watch' && !waitingClasses.includes(probe))
  const missing = series.map(({ samples, intervalMs }) =>
    Math.max(0, Math.floor(trialMs / 2 / intervalMs) - 1 - samples.length),
  )
  const samples = series.flatMap((one) => one.samples)

  return {
    failed:
      samples.filter(({ ok, void: isVoid }) => !ok && !isVoid).length +
      missing.reduce((sum, count) => sum + count, 0),
    slowMs: percentilesOf(samples).p95 ?? 0,
    ownShare: (ownMs() - ownBeforeMs) / totalMs,
    ...(isLab ? { busyShare: (after.busyMs - before.busyMs) / totalMs } : {}),
  }
}

/** The interval of new connections is the resolution of all outages that are evaluated by them. */
const loadOf = (series: readonly Series[]): Pick<Load, 'requestsPerSecond' | 'resolutionMs'> => {
  const sending = series.filter(({ probe }) => probe !== 'watch')
  const [main = sending[0]] = sending.filter(({ probe }) => probe === 'new connection')
  return {
    requestsPerSecond: Math.round(
      sending.reduce((sum, { intervalMs }) => sum + 1000 / intervalMs, 0),
    ),
    resolutionMs: Math.round(main?.intervalMs ?? 0),
  }
}

/**
 * Starts the clients gently and raises their pace towards `rates` (pace.ts), which takes some
 * seconds. The pace then stays the same within every set, whatever happens to the cluster. Between
 * two sets nothing is measured, so the clients outside slow down and leave the CPUs to programs
 * that recover. Throws the errors of `startApplications` and `startClients`, and the reason of the
 * signal.
 */
export const startPacedClients = async (
  access: MeasuredCluster,
  {
    rates,
    signal,
    ...options
  }: ClientsOptions & { rates: Rates; signal?: AbortSignal | undefined },
): Promise<PacedClients> => {
  const resting = ratesAt(rates, gentlestPace)
  const applications = access.probes?.length
    ? await startApplications(access, access.probes)
    : undefined

  const client = await startClients(access, { ...options, rates: resting }).catch(
    (error: unknown) => {
      applications?.stop()
      throw error
    },
  )

  const reach = await reachOfNodes(access)
  for (const text of reach?.notes ?? []) options.onProblem?.(text)

  let pods = startPodClients(access, gentlestPace, reach)

  const setPace = async (pace: number): Promise<void> => {
    await client.setRates(ratesAt(rates, pace))
    if (pods.pace === pace) return
    pods.stop()
    pods = startPodClients(access, pace, reach)
  }

  const stop = async (): Promise<void> => {
    applications?.stop()
    pods.stop()
    await client.stop()
  }

  const series = (fromMs: number, toMs: number): Series[] => [
    ...client.series(fromMs, toMs),
    ...pods.series(fromMs, toMs),
  ]

  const endSet = async (openWithinMs?: number): Promise<string[]> => {
    await client.setRates(resting)
    return client.endSet(openWithinMs)
  }

  try {
    await client.beginSet('pace')
    const { pace, limitedBy } = await findPace(async (tried) => {
      await setPace(tried)
      return observeTrial(client, access.fleet.isLab, signal)
    })

    await setPace(pace)
    const load = {
      ...loadOf(series(monotonicMs(), monotonicMs())),
      ...(limitedBy ? { limitedBy } : {}),
    }

    await endSet()
    return {
      load,
      beginSet: async (set) => {
        await setPace(pace)
        return client.beginSet(set)
      },
      ...(applications ? { applications } : {}),
      endSet,
      cutPath: client.cutPath,
      avoid: client.avoid,
      series: (fromMs, toMs) => [
        ...series(fromMs, toMs),
        ...(applications?.series(fromMs, toMs) ?? []),
      ],
      forget: (beforeMs) => {
        for (const sender of [client, pods, applications]) sender?.forget(beforeMs)
      },
      silent: () => pods.silent(),
      ended: client.ended,
      stop,
    }
  } catch (error) {
    await stop()
    throw error
  }
}
