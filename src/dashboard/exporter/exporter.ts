import { resolve } from 'node:path'
import { Hono } from 'hono'
import { Gauge, Registry } from 'prom-client'
import { isProcessLockHeld } from '../../machine/process-lock.js'
import type { Snapshot } from '../../model/snapshot.js'
import { type ListeningServer, listen } from '../listen.js'
import { type Metric, metricsOf } from './metrics.js'

/**
 * Renders a snapshot in the Prometheus text format. Each call uses a new registry, so a removed
 * machine leaves no series behind.
 */
export const renderMetrics = (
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
 * `lock` is the path of the local cluster lock. Throws the errors of `listen`.
 */
export const serveExporter = (
  { current, lock }: { current: () => Snapshot; lock: string },
  host: string,
  port: number,
): Promise<ListeningServer> => {
  const app = new Hono()
  app.get('/metrics', async (context) => {
    const snapshot = current()
    const nowMs = Date.now()
    const isLocked = await isProcessLockHeld(resolve(lock))
    const text = await renderMetrics(snapshot, nowMs, isLocked)

    return context.body(text, 200, { 'Content-Type': Registry.PROMETHEUS_CONTENT_TYPE })
  })
  app.get('/', (context) => context.text('quorate exporter: the metrics are at /metrics\n'))

  return listen(app, host, port, '--listen')
}
