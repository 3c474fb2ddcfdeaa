import { stringify } from 'yaml'
import type { Cluster } from '../../../model/cluster.js'
import { grafanaDashboard } from './grafana.js'
import { kubePrometheusObjects } from './kube-prometheus.js'
import { caFile, prometheusConfig, rulesFile, tokenFile } from './prometheus.js'
import { renderPrometheusRules } from './rules.js'

export interface MonitoringFile {
  name: string
  about: string
  content: string
  mode: number
}

export interface MonitoringOptions {
  /** The URL of docs/reference/codes.md. */
  runbookUrl: string
  /** HOST:PORT of `quorate exporter`. */
  exporter?: string | undefined
  /**
   * Credentials for the API servers. Absent for a cluster without `spec.metrics`, of which only the
   * exporter is scraped.
   */
  login?: { token: string; ca: string } | undefined
}

/** The first line of the files that quorate may replace. */
export const generatedFileHeader =
  '# Written by quorate metrics config, which replaces this file.\n'

/** Prometheus reads YAML 1.1, in which a zone `no` or `y` needs quotes. */
const renderYaml = (...documents: object[]): string =>
  generatedFileHeader +
  documents
    .map((document) =>
      stringify(document, { lineWidth: 0, aliasDuplicateObjects: false, version: '1.1' }),
    )
    .join('---\n')

/** All files of `quorate metrics config`. Each comes after the files that it references. */
export const monitoringFiles = (
  cluster: Cluster,
  { runbookUrl, exporter, login }: MonitoringOptions,
): MonitoringFile[] => {
  const ruleFile = renderPrometheusRules(runbookUrl)
  const dashboard = `${JSON.stringify(grafanaDashboard, undefined, 2)}\n`

  const file = (name: string, about: string, content: string, mode = 0o644): MonitoringFile => ({
    name,
    about,
    content,
    mode,
  })

  const machineMetricsFiles = login && [
    file(tokenFile(cluster), 'secret: may get /metrics of the API servers', login.token, 0o600),
    file(caFile(cluster), 'verifies the API servers', login.ca, 0o600),
    file('quorate-dashboard.json', 'dashboard for Grafana', dashboard),
    file(
      'quorate-kube-prometheus.yaml',
      'objects for a Prometheus in the cluster',
      renderYaml(...kubePrometheusObjects(cluster, ruleFile, dashboard)),
    ),
  ]

  return [
    ...(machineMetricsFiles ?? []),
    file(rulesFile, 'recording rules and alerts', renderYaml(ruleFile)),
    file('prometheus.yml', 'scrape configuration', renderYaml(prometheusConfig(cluster, exporter))),
  ]
}
