// Prometheus alerts on outages and lost redundancy, from the metrics that the machines publish.
// They use the series of recording.ts. `unless` suppresses an alert whose cause has its own.

import { machineMetrics as gauge } from '../model.js'
import { type Alert, cluster, machine } from './alert.js'
import { perMachine, recordedSeries, survivedSeries, up, workingSeries } from './recording.js'

/**
 * The `for` duration of alerts on lost redundancy. Longer than quorate waits for a reboot and the
 * node after it (src/steps/reboot.ts). Alerts are per machine, so the reboots of successive
 * machines do not add up.
 */
export const lostInstanceFor = '20m'
/**
 * The `for` duration of outage alerts. Longer than a failover or the restart of a sole instance.
 */
export const outageFor = '3m'

const applyCommand = 'quorate apply FILE (in a lab: quorate up FILE)'
const clusterUnreachable = `max by (cluster) (${recordedSeries.answers}) == 0`
/**
 * Excludes workers: their only scrape target is haproxy, whose failure does not mean that the
 * machine is down.
 */
const machineDown = `${recordedSeries.answers} == 0 and on (cluster, machine) ${up('machine')}`
const proxyDown = `${perMachine(up('haproxy'))} == 0`
const virtualIpHolderCount = `sum by (cluster) (${gauge.balancerHolds})`

const causedBy = {
  clusterUnreachable: `on (cluster) ${clusterUnreachable}`,
  machineDown: `on (cluster, machine) (${machineDown})`,
  noQuorum: `on (cluster) ${survivedSeries('etcd')} < 0`,
}

/** Some target on the machine responds, but its `machine` job does not. */
const gaugesMissing = `${up('machine')} == 0 and on (cluster, machine) ${recordedSeries.answers} == 1`

/** The cluster does not serve its clients. */
export const outageAlerts: readonly Alert[] = [
  {
    name: 'QuorateClusterUnreachable',
    severity: 'critical',
    when: clusterUnreachable,
    for: outageFor,
    summary: `Prometheus reaches no machine of ${cluster}.`,
    command: `quorate status ${cluster}`,
    problem: 'metrics-not-scraped',
  },
  {
    name: 'QuorateEtcdQuorumLost',
    severity: 'critical',
    when: `max by (cluster) (${survivedSeries('etcd')}) < 0`,
    unless: [causedBy.clusterUnreachable],
    for: outageFor,
    summary: `etcd of ${cluster} has no quorum, so the cluster accepts no changes.`,
    command: `quorate etcd status ${cluster}`,
    problem: 'etcd-quorum-missing',
  },
  {
    name: 'QuorateApiDown',
    severity: 'critical',
    when: `max by (cluster) (${survivedSeries('api-server')}) < 0`,
    unless: [causedBy.clusterUnreachable, causedBy.noQuorum],
    for: outageFor,
    summary: `No API server of ${cluster} is ready.`,
    command: `quorate status ${cluster}`,
    problem: 'api-server-not-ready',
  },
  {
    name: 'QuorateVirtualIpUnassigned',
    severity: 'critical',
    when: `(${virtualIpHolderCount} or max by (cluster) (${gauge.balancersNeeded}) * 0) == 0`,
    // A machine without metrics may be the holder. If it were dead, the balancers that are ready
    // would have taken the address.
    unless: [
      `on (cluster) (${gaugesMissing})`,
      `on (cluster) (${up('machine')} == 0 and on (cluster) ${survivedSeries('balancer')} >= 0)`,
    ],
    for: outageFor,
    summary: `No balancer of ${cluster} has the virtual IP, so clients cannot reach the API.`,
    command: `quorate check ${cluster}`,
    problem: 'virtual-ip-unassigned',
  },
  {
    name: 'QuorateVirtualIpDuplicated',
    severity: 'critical',
    when: `${virtualIpHolderCount} > 1`,
    for: outageFor,
    summary: `{{ $value }} balancers of ${cluster} have the virtual IP.`,
    command: `quorate check ${cluster}`,
    problem: 'virtual-ip-duplicated',
  },
]

const lostInstance = { severity: 'warning', for: lostInstanceFor } as const

/** The cluster has lost redundancy. */
export const instanceAlerts: readonly Alert[] = [
  {
    ...lostInstance,
    name: 'QuorateMachineDown',
    when: machineDown,
    unless: [causedBy.clusterUnreachable],
    summary: `The machine ${machine} of ${cluster} does not answer.`,
    command: `quorate status ${cluster}`,
    problem: 'machine-not-answering',
  },
  {
    ...lostInstance,
    name: 'QuorateEtcdMemberDown',
    when: `${perMachine(workingSeries('etcd'))} == 0`,
    // Without a quorum, the remaining members have no leader.
    unless: [
      causedBy.machineDown,
      `on (cluster, machine) (${up('etcd')} == 1 and ${causedBy.noQuorum})`,
    ],
    summary: `The etcd member on ${machine} of ${cluster} is down, has no leader or does not vote.`,
    command: applyCommand,
    problem: 'etcd-member-not-running',
  },
  {
    ...lostInstance,
    name: 'QuorateApiServerDown',
    when: `${perMachine(workingSeries('api-server'))} == 0`,
    unless: [
      causedBy.machineDown,
      `on (cluster, machine) ${workingSeries('etcd')} == 0`,
      `on (cluster) ${survivedSeries('api-server')} < 0`,
    ],
    summary: `The API server on ${machine} of ${cluster} is not ready.`,
    command: applyCommand,
    problem: 'api-server-not-ready',
  },
  {
    ...lostInstance,
    name: 'QuorateProxyDown',
    when: proxyDown,
    unless: [causedBy.clusterUnreachable, causedBy.machineDown],
    summary: `haproxy on ${machine} of ${cluster} does not answer.`,
    command: applyCommand,
    problem: 'balancer-not-running',
  },
  {
    ...lostInstance,
    name: 'QuorateBalancerCannotTakeOver',
    when: `${perMachine(workingSeries('balancer'))} == 0`,
    unless: [`on (cluster, machine) ${proxyDown}`, `on (cluster) ${virtualIpHolderCount} == 0`],
    summary: `The balancer ${machine} of ${cluster} cannot take over the virtual IP.`,
    command: `quorate check ${cluster}`,
    problem: 'balancer-cannot-take-over',
  },
  {
    ...lostInstance,
    name: 'QuorateBackendDown',
    when: `count by (cluster, server) (${recordedSeries.backend} == 0) and max by (cluster, server) (${recordedSeries.backend}) == 1`,
    summary: `The API server on {{ $labels.server }} of ${cluster} is ready, but haproxy on {{ $value }} of the machines does not reach it.`,
    command: `quorate check ${cluster}`,
    problem: 'balancer-backend-down',
  },
  {
    ...lostInstance,
    name: 'QuorateFastFailoverDown',
    // The service cannot work without the API server of its machine.
    when: `${perMachine(gauge.fastFailoverReady)} == 0 and on (cluster, machine) ${workingSeries('api-server')} == 1`,
    summary: `Fast failover does not run on ${machine} of ${cluster}.`,
    command: applyCommand,
    problem: 'fast-failover-not-running',
  },
]

/** A target cannot be scraped, although its component works. */
export const metricsMissing: Alert = {
  ...lostInstance,
  name: 'QuorateMetricsMissing',
  when: [
    'count by (cluster, job) (',
    `  (${gaugesMissing})`,
    `  or (${up('apiserver')} == 0 and on (cluster, machine) ${workingSeries('api-server')} == 1)`,
    `  or ${up('exporter')} == 0`,
    ')',
  ].join('\n'),
  summary: `Prometheus cannot scrape {{ $value }} of the targets of {{ $labels.job }} in ${cluster}, so other alerts can be missing.`,
  command: 'quorate explain Q7602',
  problem: 'metrics-not-scraped',
}
