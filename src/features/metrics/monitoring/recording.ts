import { haproxyChecks } from '../../../render/haproxy.js'
import { jobName, machineMetrics, type ScrapeJob, scrapeJobs } from '../model.js'

/**
 * Selects the series of some jobs. Other jobs of the same Prometheus can scrape the same
 * components.
 */
export const ofJobs = (...jobs: (ScrapeJob | 'exporter')[]): string =>
  `job${jobs.length > 1 ? '=~' : '='}"${jobs.map(jobName).join('|')}"`

/** Names of the recorded series. */
export const recorded = {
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
export const working = (layer: Layer): string => `${recorded.working}{layer="${layer}"}`
export const survived = (layer: Layer): string => `${recorded.survived}{layer="${layer}"}`
export const up = (...jobs: (ScrapeJob | 'exporter')[]): string => `up{${ofJobs(...jobs)}}`
export const ofEtcd = (metric: string): string => `${metric}{${ofJobs('etcd')}}`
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
  { record: recorded.answers, expr: perMachine(up(...scrapeJobs)) },
  {
    record: recorded.backend,
    expr: `max by (cluster, machine, zone, server) (haproxy_server_status{${ofJobs('haproxy')}, proxy="${haproxyChecks}", state="UP"})`,
  },
  rule(
    recorded.working,
    'etcd',
    perMachine(`${ofEtcd('etcd_server_has_leader')} * (1 - ${ofEtcd('etcd_server_is_learner')})`),
    `or ${perMachine(up('etcd'))} * 0`,
  ),
  // An API server that is not ready still serves /metrics, and one that rejects the token can be
  // ready, so haproxy's health checks decide. Without haproxy, an API server counts as working if
  // it responds and its local etcd member, the only one that it uses, works.
  rule(
    recorded.working,
    'api-server',
    `${perMachine(up('apiserver'))} * 0 + on (cluster, machine) group_left ()`,
    `  label_replace(max by (cluster, server) (${recorded.backend}), "machine", "$1", "server", "(.*)")`,
    `or ${perMachine(up('apiserver'))} * on (cluster, machine, zone) ${working('etcd')}`,
    `or ${perMachine(up('apiserver'))}`,
  ),
  rule(recorded.working, 'balancer', perMachine(machineMetrics.balancerReady)),
  // The quorum is the majority of the members that vote.
  rule(
    recorded.survived,
    'etcd',
    `sum by (cluster) (${working('etcd')})`,
    `- floor(count by (cluster) (${working('etcd')} unless on (cluster, machine) ${ofEtcd('etcd_server_is_learner')} == 1) / 2) - 1`,
  ),
  rule(recorded.survived, 'api-server', `sum by (cluster) (${working('api-server')}) - 1`),
  rule(
    recorded.survived,
    'balancer',
    `sum by (cluster) (${working('balancer')}) - ${balancersNeeded}`,
    `or 0 - ${balancersNeeded}`,
  ),
]
