import { monotonicMs } from '../../base/clock.js'
import type { KubeconfigAccess, MeasuredCluster } from '../probes/measured-cluster.js'
import type { Measurement, MeasurementSink } from '../probes/measurement.js'
import { minPace } from '../probes/pace.js'
import { discoverServiceQueries, nameServiceQuery } from '../probes/samplers/in-cluster.js'
import type { InClusterSampler } from '../probes/samplers/request-agents.js'
import { formatSeriesName, type Series } from '../probes/samples.js'
import { startMeasurement } from '../probes/start-measurement.js'
import type { Untestable } from '../report/drill-report.js'

/**
 * A NetworkPolicy makes a class fail always, which is no outage. Returns the names of such series,
 * and each class that works on no node, with its reason.
 */
const findBlocked = (
  pods: InClusterSampler,
  sink: MeasurementSink,
): { names: Set<string>; classes: Map<string, string> } => {
  const allSeries = pods.series(0, monotonicMs())
  const working = allSeries.filter(({ samples }) => samples.some(({ ok }) => ok))
  const blocked = { names: new Set<string>(), classes: new Map<string, string>() }

  for (const series of allSeries.filter((each) => !working.includes(each))) {
    const name = formatSeriesName(series)
    const reason = series.samples.at(-1)?.why ?? 'no response'
    sink.problem(`not measured, because it fails without a fault: ${name} (${reason})`)

    blocked.names.add(name)
    if (!working.some(({ probe }) => probe === series.probe)) {
      blocked.classes.set(series.probe, reason)
    }
  }

  return blocked
}

/**
 * Like `startMeasurement`, with probe pods for the requests to DNS and to the API's Service. Adds
 * what they cannot measure to `untestable`.
 */
export const startMeasurementWithPods = async (
  access: MeasuredCluster & { kubeconfig: KubeconfigAccess },
  run: string,
  sink: MeasurementSink,
  signal: AbortSignal,
  untestable: Untestable[],
): Promise<Measurement> => {
  const { connections, kubeconfig } = access
  const queries = await discoverServiceQueries(connections.endpoint, undefined, minPace)
  if (!queries.some(({ key }) => key === 'dns')) {
    const because = 'no Service is recognizable as that of the cluster DNS'
    sink.problem(`DNS is not measured, because ${because}`)
    untestable.push({ what: 'DNS', because })
  }

  const pods = await kubeconfig.startProbePods('cluster', queries.map(nameServiceQuery))
  const measurement = await startMeasurement(access, run, sink, signal).catch((error: unknown) => {
    pods.stop()
    throw error
  })

  const blocked = findBlocked(pods, sink)
  for (const [what, reason] of blocked.classes) {
    untestable.push({ what, because: `it fails without a fault (${reason})` })
  }

  const isMeasured = (series: Series): boolean =>
    !blocked.names.has(formatSeriesName(series)) && !blocked.classes.has(series.probe)

  return {
    ...measurement,
    series: (fromMs, toMs) => [
      ...measurement.series(fromMs, toMs),
      ...pods.series(fromMs, toMs).filter(isMeasured),
    ],
    forget: (beforeMs) => {
      pods.forget(beforeMs)
      measurement.forget(beforeMs)
    },
    stop: () => {
      pods.stop()
      return measurement.stop()
    },
  }
}
