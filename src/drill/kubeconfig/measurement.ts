import { monotonicMs } from '../../base/clock.js'
import type { KubeconfigAccess, MeasuredCluster } from '../probes/measured-cluster.js'
import type { Measurement, MeasurementSink } from '../probes/measurement.js'
import { minPace } from '../probes/pace.js'
import { discoverServiceQueries, nameServiceQuery } from '../probes/samplers/in-cluster.js'
import type { InClusterSampler } from '../probes/samplers/request-agents.js'
import { formatSeriesName } from '../probes/samples.js'
import { startMeasurement } from '../probes/start-measurement.js'

/** A NetworkPolicy or another DNS domain makes a class fail always, which is no outage. */
const findBlockedSeries = (pods: InClusterSampler, sink: MeasurementSink): Set<string> => {
  const blocked = new Set<string>()

  for (const series of pods.series(0, monotonicMs())) {
    if (series.samples.some(({ ok }) => ok)) continue

    const reason = series.samples.at(-1)?.why ?? 'no response'
    sink.problem(
      `not measured, because it fails without a fault: ${formatSeriesName(series)} (${reason})`,
    )
    blocked.add(formatSeriesName(series))
  }

  return blocked
}

/** Like `startMeasurement`, with probe pods for the requests to DNS and to the API's Service. */
export const startMeasurementWithPods = async (
  access: MeasuredCluster & { kubeconfig: KubeconfigAccess },
  run: string,
  sink: MeasurementSink,
  signal: AbortSignal,
): Promise<Measurement> => {
  const { cluster, connections, kubeconfig } = access
  const queries = await discoverServiceQueries(
    connections.endpoint,
    cluster.network.dnsDomain,
    minPace,
  )
  if (!queries.some(({ key }) => key === 'dns')) {
    sink.problem('DNS is not measured, because there is no Service kube-system/kube-dns')
  }

  const pods = await kubeconfig.startProbePods('cluster', queries.map(nameServiceQuery))
  const measurement = await startMeasurement(access, run, sink, signal).catch((error: unknown) => {
    pods.stop()
    throw error
  })

  const blocked = findBlockedSeries(pods, sink)

  return {
    ...measurement,
    series: (fromMs, toMs) => [
      ...measurement.series(fromMs, toMs),
      ...pods.series(fromMs, toMs).filter((series) => !blocked.has(formatSeriesName(series))),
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
