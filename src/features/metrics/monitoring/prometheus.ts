import type { Cluster } from '../../../model/cluster.js'
import { jobName, type ScrapeJob, scrapeJobs, scrapeTargets } from '../model.js'

/**
 * Paths are relative to prometheus.yml. Credential file names and job names contain the cluster
 * name, so one Prometheus can scrape several.
 */
export const rulesFile = 'quorate-rules.yml'
export const tokenFile = ({ name }: Cluster): string => `quorate-${name}.token`
export const caFile = ({ name }: Cluster): string => `quorate-${name}-ca.crt`

/** A name that is in every API server certificate. */
export const serverName = 'kubernetes'
export const scrapeInterval = '30s'

const apiServerAuth = (cluster: Cluster): object => ({
  scheme: 'https',
  authorization: { credentials_file: tokenFile(cluster) },
  tls_config: { ca_file: caFile(cluster), server_name: serverName },
})

const renderScrapeConfigs = (cluster: Cluster, job: ScrapeJob): object[] => {
  const targets = scrapeTargets(cluster)
    .filter((target) => target.job === job)
    .map(({ address, port, machine, zone }) => ({
      targets: [`${address}:${port}`],
      labels: { job: jobName(job), cluster: cluster.name, machine, zone },
    }))
  if (targets.length === 0) return []

  return [
    {
      job_name: `${jobName(job)}-${cluster.name}`,
      ...(job === 'apiserver' ? apiServerAuth(cluster) : {}),
      static_configs: targets,
    },
  ]
}

const exporterJob = ({ name }: Cluster, address: string): object => ({
  job_name: `${jobName('exporter')}-${name}`,
  // The exporter sets the `cluster` label itself.
  honor_labels: true,
  static_configs: [{ targets: [address], labels: { job: jobName('exporter'), cluster: name } }],
})

/**
 * A complete prometheus.yml, for an Alertmanager on the same computer. `exporter` is HOST:PORT of
 * `quorate exporter`.
 */
export const prometheusConfig = (cluster: Cluster, exporter?: string): object => ({
  global: { scrape_interval: scrapeInterval, evaluation_interval: scrapeInterval },
  alerting: { alertmanagers: [{ static_configs: [{ targets: ['127.0.0.1:9093'] }] }] },
  rule_files: [rulesFile],
  scrape_configs: [
    ...scrapeJobs.flatMap((job) => renderScrapeConfigs(cluster, job)),
    ...(exporter ? [exporterJob(cluster, exporter)] : []),
  ],
})
