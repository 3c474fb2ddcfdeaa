import type { Cluster } from '../../../model/cluster.js'
import {
  jobName,
  metricsNamespace,
  metricsServiceLabel,
  type ScrapeJob,
  scrapeJobs,
  scrapeTargets,
} from '../model.js'
import { scrapeInterval, serverName } from './prometheus.js'
import type { Rules } from './rules.js'

const apiVersion = 'monitoring.coreos.com/v1'
const labels = { 'app.kubernetes.io/part-of': 'quorate' }
const serviceAccountDir = '/var/run/secrets/kubernetes.io/serviceaccount'

/**
 * Prometheus uses its own ServiceAccount, which kube-prometheus allows to get /metrics. So the
 * objects contain no secret.
 */
const apiServerAuth = {
  scheme: 'https',
  bearerTokenFile: `${serviceAccountDir}/token`,
  tlsConfig: { caFile: `${serviceAccountDir}/ca.crt`, serverName },
}

/**
 * Adds the labels `cluster`, `machine` and `zone`. The operator discovers targets through either
 * Endpoints or EndpointSlices, so both sources are read. Endpoints have no zone.
 */
const relabelings = (cluster: Cluster): object[] => [
  { targetLabel: 'cluster', replacement: cluster.name },
  // Falls back to the address: a machine name with a dot cannot be the hostname of an endpoint.
  { sourceLabels: ['__address__'], regex: '(.+):[0-9]+', targetLabel: 'machine' },
  {
    sourceLabels: [
      '__meta_kubernetes_endpoint_hostname',
      '__meta_kubernetes_endpointslice_endpoint_hostname',
    ],
    separator: ';',
    regex: ';?([^;]+).*',
    targetLabel: 'machine',
  },
  { sourceLabels: ['__meta_kubernetes_endpointslice_endpoint_zone'], targetLabel: 'zone' },
]

/** The label `job` is the name of the Service. */
const renderServiceMonitor = (cluster: Cluster, job: ScrapeJob): object => ({
  apiVersion,
  kind: 'ServiceMonitor',
  metadata: { name: jobName(job), labels },
  spec: {
    namespaceSelector: { matchNames: [metricsNamespace] },
    selector: { matchLabels: { [metricsServiceLabel]: jobName(job) } },
    endpoints: [
      {
        port: 'metrics',
        interval: scrapeInterval,
        ...(job === 'apiserver' ? apiServerAuth : {}),
        relabelings: relabelings(cluster),
      },
    ],
  },
})

/**
 * Objects for a Prometheus Operator in the cluster. They have no namespace, so `kubectl apply -n`
 * chooses it.
 */
export const kubePrometheusObjects = (
  cluster: Cluster,
  rules: Rules,
  dashboard: string,
): object[] => [
  ...scrapeJobs
    .filter((job) => scrapeTargets(cluster).some((target) => target.job === job))
    .map((job) => renderServiceMonitor(cluster, job)),
  { apiVersion, kind: 'PrometheusRule', metadata: { name: 'quorate', labels }, spec: rules },
  {
    apiVersion: 'v1',
    kind: 'ConfigMap',
    // The Helm chart of Grafana loads ConfigMaps with this label.
    metadata: { name: 'quorate-dashboard', labels: { ...labels, grafana_dashboard: '1' } },
    data: { 'quorate.json': dashboard },
  },
]
