import { type Alert, cluster, forEach, machine } from './alert.js'
import { instanceAlerts, lostInstanceFor, outageAlerts, outageFor } from './machine-alerts.js'
import { recordedSeries } from './recording.js'

/**
 * Selects these alerts while they are pending or firing. They come earlier in the group, so they
 * have been evaluated.
 */
const selectActiveAlerts = (alerts: readonly Alert[]): string =>
  `ALERTS{alertname=~"${alerts.map(({ name }) => name).join('|')}"}`

const endpointDown = 'max by (cluster) (quorate_endpoint_ready) == 0'

const unhealthy =
  'min by (cluster, machine) (quorate_machine_reachable or quorate_component_ready) == 0'

const outage = [`on (cluster) ${selectActiveAlerts(outageAlerts)}`, `on (cluster) ${endpointDown}`]

/** Suppresses alerts while a machine is down or a change or drill runs, when many checks fail. */
const anythingDown = [
  ...outage,
  `on (cluster) ${selectActiveAlerts(instanceAlerts)}`,
  `on (cluster) ${unhealthy}`,
  'on (cluster) quorate_operation_running == 1',
]

const selectFailingChecks = (matcher: string): string =>
  `quorate_check_status{status="fail", ${matcher}} == 1`
/**
 * Excluded from QuorateChecksFail, because versions differ throughout an upgrade. QuorateDrift
 * reports an unfinished upgrade.
 */
const versionChecks = '.*/versions'
const checksWithOwnAlert = 'backup/recent|certificates/valid|certificates/authorities|etcd/space'

/**
 * Alerts on the metrics of `quorate exporter`. They do not fire for failures that the
 * `spec.metrics` alerts already report.
 */
export const exporterAlerts: readonly Alert[] = [
  {
    name: 'QuorateEndpointDown',
    severity: 'critical',
    when: endpointDown,
    unless: [`on (cluster) ${selectActiveAlerts(outageAlerts)}`],
    for: outageFor,
    summary: `quorate exporter does not reach the API of ${cluster} through its endpoint.`,
    command: `quorate status ${cluster}`,
    problem: 'endpoint-unreachable',
  },
  {
    name: 'QuorateMachineUnhealthy',
    severity: 'warning',
    when: unhealthy,
    unless: [...outage, `on (cluster, machine) ${selectActiveAlerts(instanceAlerts)}`],
    for: lostInstanceFor,
    summary: `The machine ${machine} of ${cluster} does not answer over SSH, or one of its components is not ready.`,
    command: `quorate check ${cluster}`,
    problem: 'checks-failed',
  },
  {
    name: 'QuorateChecksFail',
    severity: 'warning',
    when: [
      'count by (cluster) (',
      `  ${selectFailingChecks(`check!~"${versionChecks}"`)}`,
      `  unless (${selectFailingChecks(`check=~"${checksWithOwnAlert}"`)} and on (cluster) ${recordedSeries.answers})`,
      ')',
    ].join('\n'),
    unless: anythingDown,
    for: lostInstanceFor,
    summary: `Checks of ${cluster} fail:${forEach('quorate_check_problem{%s}', ' {{ .Labels.check }} ({{ .Labels.code }})')}.`,
    command: `quorate check ${cluster}`,
    problem: 'checks-failed',
  },
  {
    name: 'QuorateExporterStale',
    severity: 'warning',
    when: 'max by (cluster) (quorate_exporter_data_stale{part="checks"}) == 1',
    unless: outage,
    for: lostInstanceFor,
    summary: `quorate exporter has no recent checks of ${cluster}, so other alerts can be missing.`,
    command: `quorate check ${cluster}`,
    problem: 'metrics-not-scraped',
  },
  {
    name: 'QuorateDrift',
    severity: 'info',
    when: 'max by (cluster) (quorate_drift_steps) > 0',
    unless: anythingDown,
    for: '6h',
    summary: `${cluster} differs from its cluster file.`,
    command: 'quorate plan FILE',
    problem: 'cluster-differs-from-file',
  },
]
