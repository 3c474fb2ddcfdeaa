// Prometheus recording rules that measure redundancy, for the alerts and the dashboard. A "layer"
// is a replicated tier: etcd, the API servers or the load balancers.

import { haproxyChecks } from '../../../render/haproxy.js'
import { jobName, machineMetrics, type ScrapeJob, scrapeJobs } from '../model.js'

/**
 * Selects the series of some jobs. Other jobs of the same Prometheus can scrape the same
 * components.
 */
export const jobMatcher = (...jobs: (ScrapeJob | 'exporter')[]): string =>
  `job${jobs.length > 1 ? '=~' : '='}"${jobs.map(jobName).join('|')}"`

/** Names of the recorded series. */
export const recordedSeries = {
  /** 1 if any target on a machine responds, otherwise 0. */
  answers: 'quorate:machine_answers',
  /** 1 if the balancer `machine` finds the API server `server` ready, otherwise 0. */
  backend: 'quorate:backend_up',
  /** 1 if the instance of a `layer` on a `machine` does its work, otherwise 0. */
  working: 'quorate:instance_working',
  /** How many more instances of a `layer` may fail. Negative: the layer is lost. */
  survived: 'quorate:failures_survived',
} as const

export type Layer = 'etcd' | 'api-server' | 'balancer'
export const workingSeries = (layer: Layer): string => `${recordedSeries.working}{layer="${layer}"}`
export const survivedSeries = (layer: Layer): string =>
  `${recordedSeries.survived}{layer="${layer}"}`
export const up = (...jobs: (ScrapeJob | 'exporter')[]): string => `up{${jobMatcher(...jobs)}}`
export const etcdSeries = (metric: string): string => `${metric}{${jobMatcher('etcd')}}`
export const perMachine = (expr: string): string => `max by (cluster, machine, zone) (${expr})`

export interface RecordingRule {
  record: string
  expr: string
  labels?: { layer: Layer }
}

const rule = (record: string, layer: Layer, ...lines: string[]): RecordingRule => ({
  record,
  expr: lines.join('\n'),
  labels: { layer },
})

const balancersNeeded = `max by (cluster) (${machineMetrics.balancersNeeded})`

/** Later rules use earlier ones, so all belong in one group, in this order. */
export const recordingRules: readonly RecordingRule[] = [
  { record: recordedSeries.answers, expr: perMachine(up(...scrapeJobs)) },
  {
    record: recordedSeries.backend,
    expr: `max by (cluster, machine, zone, server) (haproxy_server_status{${jobMatcher('haproxy')}, proxy="${haproxyChecks}", state="UP"})`,
  },
  rule(
    recordedSeries.working,
    'etcd',
    perMachine(
      `${etcdSeries('etcd_server_has_leader')} * (1 - ${etcdSeries('etcd_server_is_learner')})`,
    ),
    `or ${perMachine(up('etcd'))} * 0`,
  ),
  // An API server that is not ready still serves /metrics, and one that rejects the token can be
  // ready, so haproxy's health checks decide. Without haproxy, an API server counts as working if
  // it responds and its local etcd member, the only one that it uses, works.
  rule(
    recordedSeries.working,
    'api-server',
    `${perMachine(up('apiserver'))} * 0 + on (cluster, machine) group_left ()`,
    `  label_replace(max by (cluster, server) (${recordedSeries.backend}), "machine", "$1", "server", "(.*)")`,
    `or ${perMachine(up('apiserver'))} * on (cluster, machine, zone) ${workingSeries('etcd')}`,
    `or ${perMachine(up('apiserver'))}`,
  ),
  rule(recordedSeries.working, 'balancer', perMachine(machineMetrics.balancerReady)),
  // The quorum is the majority of the members that vote.
  rule(
    recordedSeries.survived,
    'etcd',
    `sum by (cluster) (${workingSeries('etcd')})`,
    `- floor(count by (cluster) (${workingSeries('etcd')} unless on (cluster, machine) ${etcdSeries('etcd_server_is_learner')} == 1) / 2) - 1`,
  ),
  rule(
    recordedSeries.survived,
    'api-server',
    `sum by (cluster) (${workingSeries('api-server')}) - 1`,
  ),
  rule(
    recordedSeries.survived,
    'balancer',
    `sum by (cluster) (${workingSeries('balancer')}) - ${balancersNeeded}`,
    `or 0 - ${balancersNeeded}`,
  ),
]
