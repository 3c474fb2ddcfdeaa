import { errorAt, type Finding, formatConfigPath } from '../../config/finding.js'
import type { Rule } from '../../config/rules/rule.js'
import { hasMetrics, scrapeTargets } from './model.js'

const rejectField = (path: string[], reason: string, hint: string): Finding => ({
  ...errorAt('metrics-not-possible', path, { field: formatConfigPath(path), reason, remedy: hint }),
  atKey: true,
})

/** Rejects `spec.metrics` settings that cannot work in this cluster. */
export const metricsPossible: Rule = ({ cluster, wire }) => {
  if (!hasMetrics(cluster)) return []

  const path = ['spec', 'metrics']
  if (wire.spec.controlPlane?.hosted) {
    return [
      rejectField(
        path,
        'the control plane runs as pods of another cluster',
        'remove spec.metrics, and use quorate exporter',
      ),
    ]
  }

  const findings: Finding[] = []
  if (cluster.metrics?.statsPage && !scrapeTargets(cluster).some(({ job }) => job === 'haproxy')) {
    findings.push(
      rejectField(
        [...path, 'statsPage'],
        'no machine of this cluster runs haproxy',
        'remove statsPage',
      ),
    )
  }

  if (cluster.etcd.extraArgs?.['listen-metrics-urls']?.includes('127.0.0.1')) {
    findings.push(
      rejectField(
        path,
        'listen-metrics-urls in spec.etcd.extraArgs keeps the metrics of etcd on loopback',
        'remove that flag',
      ),
    )
  }

  return findings
}
