import { resolve } from 'node:path'
import { Hono } from 'hono'
import { Gauge, Registry } from 'prom-client'
import { isProcessLockHeld } from '../../machine/process-lock.js'
import type { Snapshot } from '../../model/snapshot.js'
import { type Listening, listen } from '../listen.js'
import { type Metric, metricsOf } from './metrics.js'

/**
 * A snapshot in the text format of Prometheus. Each call has its own registry, so nothing remains
 * of a machine that has left.
 */
export const metricsText = (
  snapshot: Snapshot,
  nowMs: number,
  isLocked: boolean,
): Promise<string> => {
  const registry = new Registry()
  registry.setDefaultLabels({ cluster: snapshot.cluster.name })

  const operation: Metric = {
    name: 'operation_running',
    help: 'Whether quorate changes or drills the cluster from this computer.',
    rows: [[{}, isLocked]],
  }

  for (const { name, help, rows } of [...metricsOf(snapshot, nowMs), operation]) {
    // prom-client would report a gauge without labels and without a value as 0.
    if (rows.length === 0) continue

    const labelNames = [...new Set(rows.flatMap(([labels]) => Object.keys(labels)))]
    const gauge = new Gauge({ name: `quorate_${name}`, help, labelNames, registers: [registry] })
    for (const [labels, value] of rows) gauge.set(labels, Number(value))
  }

  return registry.metrics()
}

/**
 * Serves /metrics. A scrape only reads the snapshot, so scrapes cause no load on the cluster.
 * `lock` is that of the cluster on this computer. Throws the errors of `listen`.
 */
export const serveExporter = (
  { current, lock }: { current: () => Snapshot; lock: string },
  host: string,
  port: number,
): Promise<Listening> => {
  const app = new Hono()
  app.get('/metrics', async (c) =>
    c.body(await metricsText(current(), Date.now(), await isProcessLockHeld(resolve(lock))), 200, {
      'Content-Type': Registry.PROMETHEUS_CONTENT_TYPE,
    }),
  )

  app.get('/', (c) => c.text('quorate exporter: the metrics are at /metrics\n'))
  return listen(app, host, port, '--listen')
}
