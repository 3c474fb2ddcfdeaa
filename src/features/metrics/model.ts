// The scrape jobs, ports and metric names of `spec.metrics`. The services on the machines, the
// scrape configuration and the alert rules all depend on them.

import { type Cluster, hasVirtualIp, type MachineSpec, type Role } from '../../model/cluster.js'
import { getProxyKind } from '../../model/proxy.js'

export const scrapeJobs = ['apiserver', 'etcd', 'haproxy', 'machine'] as const
export type ScrapeJob = (typeof scrapeJobs)[number]

/** Each job has its metrics at /metrics. */
export const metricsPorts: Readonly<Record<ScrapeJob, number>> = {
  apiserver: 6443,
  etcd: 2381,
  haproxy: 8405,
  machine: 8406,
}

/**
 * The label `job`, and the name of the job's headless Service. The prefix keeps kube-prometheus's
 * own rules, which select the plain names, from matching.
 */
export const jobName = (job: ScrapeJob | 'exporter'): string => `quorate-${job}`

/** Namespace of the Services, the ServiceAccount and its token. */
export const metricsNamespace = 'kube-system'
/** The ServiceAccount that may only get /metrics, and the Secret with its `token` and `ca.crt`. */
export const metricsAccount = 'quorate-metrics'
/**
 * The label on each Service, with the `jobName` as its value. Their port is named `metrics`, and
 * the `hostname` of an endpoint is its machine.
 */
export const metricsServiceLabel = 'quorate.dev/metrics'

/** The gauges of the job `machine` (guest/services/metrics-collect.pl). */
export const machineMetrics = {
  /** With the label `name`, the path of the file. Includes the CAs. */
  certificateExpiry: 'quorate_certificate_expiry_timestamp_seconds',
  /**
   * The backup gauges exist only on control planes with scheduled backups. This one is absent until
   * the machine has created or found a backup.
   */
  backupLast: 'quorate_backup_last_timestamp_seconds',
  /** Absent until a backup has been restored as a test. */
  backupProven: 'quorate_backup_proven_timestamp_seconds',
  /** When the settings of the backups last changed. */
  backupConfigured: 'quorate_backup_configured_timestamp_seconds',
  backupInterval: 'quorate_backup_interval_seconds',
  backupFailed: 'quorate_backup_failed',
  /** The balancer gauges exist only on balancers with a virtual IP. */
  balancerHolds: 'quorate_balancer_holds_virtual_ip',
  /** The balancer holds the virtual IP or can take it. */
  balancerReady: 'quorate_balancer_ready',
  balancersNeeded: 'quorate_balancers_needed',
  /** Only on control planes with `spec.fastFailover`. */
  fastFailoverReady: 'quorate_fast_failover_ready',
} as const

export interface ScrapeTarget {
  job: ScrapeJob
  machine: string
  zone?: string
  address: string
  port: number
  scheme: 'http' | 'https'
}

export const hasMetrics = ({ metrics }: Pick<Cluster, 'metrics'>): boolean =>
  metrics?.enabled === true

/** The jobs that scrape a machine. Empty without `spec.metrics`. */
export const listScrapeJobs = (
  cluster: Cluster,
  { roles }: Pick<MachineSpec, 'roles'>,
): ScrapeJob[] => {
  const hasRole = (...candidates: Role[]): boolean =>
    candidates.some((role) => roles.includes(role))
  const isBalancer = hasVirtualIp(cluster) && hasRole('balancer')
  const runs: Record<ScrapeJob, boolean> = {
    apiserver: hasRole('control-plane'),
    etcd: hasRole('etcd'),
    haproxy:
      cluster.balancer === 'node-local'
        ? hasRole('control-plane', 'worker')
        : isBalancer && getProxyKind(cluster) === 'haproxy',
    machine: isBalancer || hasRole('control-plane', 'etcd'),
  }

  return hasMetrics(cluster) ? scrapeJobs.filter((job) => runs[job]) : []
}

/** All endpoints that Prometheus scrapes, ordered by job and then by machine. */
export const scrapeTargets = (cluster: Cluster): ScrapeTarget[] =>
  scrapeJobs.flatMap((job) =>
    cluster.machines
      .filter((machine) => listScrapeJobs(cluster, machine).includes(job))
      .map(({ name, zone, address }) => ({
        job,
        machine: name,
        ...(zone === undefined ? {} : { zone }),
        address,
        port: metricsPorts[job],
        scheme: job === 'apiserver' ? 'https' : 'http',
      })),
  )
