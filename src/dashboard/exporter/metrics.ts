// Converts a cluster snapshot to the gauges of `quorate exporter`. Each part of the snapshot
// (checks, endpoint, ...) has its own age. A layer is a redundant tier: the balancers, API servers
// or etcd members.

import {
  type Freshness,
  isCurrent,
  type Snapshot,
  type WatchedMachine,
} from '../../model/snapshot.js'

/** One time series of a gauge. */
type Row = [labels: Record<string, string>, value: number | boolean]

/** A gauge. Its full name starts with `quorate_`. */
export interface Metric {
  name: string
  help: string
  rows: Row[]
}

/** Returns `[part]`, or `[]` if that part of the snapshot is unknown or stale. */
type FreshnessFilter = <T extends Freshness>(part: T | undefined) => T[]

const metric = (name: string, help: string, rows: Row[]): Metric => ({ name, help, rows })

const statusByVerdict = { True: 'pass', False: 'fail', Unknown: 'unknown' } as const

const buildCheckMetrics = ({ checks }: Snapshot, keepFresh: FreshnessFilter): Metric[] => {
  const freshChecks = keepFresh(checks).flatMap(({ items }) => items)
  const statuses = (checks?.items ?? []).flatMap(({ id, verdict }) => {
    if (verdict === 'NotApplicable') return []
    const currentStatus = freshChecks.length > 0 ? statusByVerdict[verdict] : 'unknown'
    return Object.values(statusByVerdict).map(
      (status): Row => [{ check: id, status }, status === currentStatus],
    )
  })

  const problems = freshChecks.flatMap(({ id, code, severity = 'error' }): Row[] =>
    code ? [[{ check: id, code, severity }, 1]] : [],
  )
  const times = freshChecks.flatMap(({ id, atMs }): Row[] =>
    atMs === undefined ? [] : [[{ check: id }, atMs / 1000]],
  )

  return [
    metric('check_timestamp_seconds', 'When the oldest fact of a check was observed.', times),
    metric(
      'check_status',
      '1 for the status that a check of quorate check has now. A stale result is unknown.',
      statuses,
    ),
    metric(
      'check_problem',
      'The problem that a check reports. quorate explain CODE describes it.',
      problems,
    ),
  ]
}

const buildMachineMetrics = ({ machines }: Snapshot, keepFresh: FreshnessFilter): Metric[] => {
  const buildComponentRows = ({
    name: machine,
    apiServer,
    etcd,
    proxy,
    node,
  }: WatchedMachine): Row[] => [
    ...keepFresh(apiServer).map(({ ready }): Row => [{ machine, component: 'api-server' }, ready]),
    ...keepFresh(etcd).map(
      ({ state }): Row => [
        { machine, component: 'etcd' },
        state === 'leader' || state === 'follower',
      ],
    ),
    ...keepFresh(proxy).map(({ running }): Row => [{ machine, component: 'proxy' }, running]),
    ...keepFresh(node).map(({ ready }): Row => [{ machine, component: 'node' }, ready]),
  ]

  const reachable = machines.flatMap(({ name, zone = '', ssh }) =>
    keepFresh(ssh).map((status): Row => [{ machine: name, zone }, status.reachable]),
  )
  const leaders = machines.flatMap(({ name, etcd }) =>
    keepFresh(etcd).map(({ state }): Row => [{ machine: name }, state === 'leader']),
  )

  return [
    metric('machine_reachable', 'Whether the machine responds over SSH.', reachable),
    metric(
      'component_ready',
      'Whether a component of the machine serves.',
      machines.flatMap(buildComponentRows),
    ),
    metric('etcd_leader', 'Whether the etcd member of the machine is the leader.', leaders),
  ]
}

const buildRoleMetrics = (
  { machines, virtualIp, leases }: Snapshot,
  keepFresh: FreshnessFilter,
): Metric[] => {
  const balancers = machines
    .filter(({ roles }) => roles.includes('balancer'))
    .map(({ name }) => name)

  const holderRows = keepFresh(virtualIp).flatMap(({ holders, silent: unreachable }) =>
    [...new Set([...balancers, ...holders])]
      .filter((machine) => !unreachable.includes(machine))
      .map((machine): Row => [{ machine }, holders.includes(machine)]),
  )

  // Zero holders is inconclusive while a balancer is unreachable, since it may have the address.
  const conclusiveObservations = keepFresh(virtualIp).filter(
    ({ holders, silent: unreachable }) => holders.length > 0 || unreachable.length === 0,
  )
  const leaseRows = keepFresh(leases).flatMap(({ items }) =>
    items.flatMap(({ name, holder }): Row[] => (holder ? [[{ lease: name, holder }, 1]] : [])),
  )

  return [
    metric('virtual_ip_holder', 'Whether the balancer has the virtual IP.', holderRows),
    metric(
      'virtual_ip_holders',
      'The number of balancers that have the virtual IP.',
      conclusiveObservations.map(({ holders }) => [{}, holders.length]),
    ),
    metric('lease_holder', 'The leaders of kube-controller-manager and kube-scheduler.', leaseRows),
  ]
}

const buildServiceMetrics = (
  { layers, endpoint }: Snapshot,
  keepFresh: FreshnessFilter,
): Metric[] => {
  const buildLayerRows = (field: 'survives' | 'serving' | 'needed'): Row[] =>
    layers.flatMap(keepFresh).map((status) => [{ layer: status.layer }, status[field]])

  const latency = keepFresh(endpoint).flatMap(({ latencyMs }): Row[] =>
    latencyMs === undefined ? [] : [[{}, latencyMs / 1000]],
  )

  return [
    metric(
      'layer_failures_survived',
      'How many more instances of the layer may fail. Negative: it is lost or unreachable.',
      buildLayerRows('survives'),
    ),
    metric(
      'layer_serving',
      'The instances of the layer that were seen to serve.',
      buildLayerRows('serving'),
    ),
    metric('layer_needed', 'The instances that the layer needs.', buildLayerRows('needed')),
    metric(
      'endpoint_ready',
      'Whether /readyz succeeds through the endpoint.',
      keepFresh(endpoint).map(({ ready }) => [{}, ready]),
    ),
    metric('endpoint_latency_seconds', 'The duration of that request.', latency),
  ]
}

const buildMaintenanceMetrics = (
  { drift, due }: Snapshot,
  keepFresh: FreshnessFilter,
): Metric[] => {
  const dueItems = keepFresh(due).flatMap(({ items }) => items)
  const kinds = [...new Set(dueItems.map(({ kind }) => kind))].map((kind) => ({
    kind,
    items: dueItems.filter((item) => item.kind === kind),
  }))
  const deadlines = kinds.flatMap(({ kind, items }): Row[] => {
    const times = items.flatMap(({ dueMs }) => dueMs ?? [])
    return times.length > 0 ? [[{ kind }, Math.min(...times) / 1000]] : []
  })

  return [
    metric(
      'drift_steps',
      'The steps that quorate plan would list. 0: the cluster matches its file.',
      keepFresh(drift).map(({ steps }) => [{}, steps]),
    ),
    metric(
      'drift_edits',
      'The managed files and objects that a person has edited.',
      keepFresh(drift).map(({ edits }) => [{}, edits]),
    ),
    metric('due_timestamp_seconds', 'The earliest deadline of this kind.', deadlines),
    metric(
      'due_soon',
      'The things of this kind that need attention now.',
      kinds.map(({ kind, items }) => [{ kind }, items.filter(({ soon }) => soon).length]),
    ),
  ]
}

const buildExporterMetrics = (
  {
    cluster,
    checks,
    endpoint,
    layers,
    virtualIp,
    leases,
    due,
    drift,
    troubles: watcherErrors,
  }: Snapshot,
  nowMs: number,
): Metric[] => {
  const { version, balancer, observed } = cluster
  const oldestLayer = layers.toSorted((a, b) => a.staleAtMs - b.staleAtMs)[0]

  // Every cluster has checks, so report them as stale until their first result. Other parts may not
  // exist in this cluster, so a missing one gets no row.
  const parts = Object.entries({
    checks,
    endpoint,
    layers: oldestLayer,
    'virtual-ip': virtualIp,
    leases,
    due,
    drift,
  })

  const ages = parts.flatMap(([part, observation]): Row[] =>
    observation ? [[{ part }, Math.max(0, nowMs - observation.atMs) / 1000]] : [],
  )
  const stale = parts.flatMap(([part, observation]): Row[] =>
    observation || part === 'checks' ? [[{ part }, !isCurrent(observation, nowMs)]] : [],
  )

  return [
    metric('cluster_info', 'The watched cluster.', [
      [{ version, endpoint: cluster.endpoint, balancer, observed: String(observed) }, 1],
    ]),
    metric('exporter_data_age_seconds', 'The time since the exporter observed this part.', ages),
    metric('exporter_data_stale', 'Whether this part is too old to be reported.', stale),
    metric(
      'exporter_troubles',
      'The problems that keep the exporter from looking. Its standard error names them.',
      [[{}, watcherErrors.length]],
    ),
  ]
}

/**
 * The metrics of `quorate exporter`. A value that is unknown or stale has no row, so that it never
 * looks healthy.
 */
export const metricsOf = (snapshot: Snapshot, nowMs: number): Metric[] => {
  const keepFresh: FreshnessFilter = (part) => (part && isCurrent(part, nowMs) ? [part] : [])
  const builders = [
    buildCheckMetrics,
    buildServiceMetrics,
    buildRoleMetrics,
    buildMachineMetrics,
    buildMaintenanceMetrics,
  ]
  return [
    ...builders.flatMap((build) => build(snapshot, keepFresh)),
    ...buildExporterMetrics(snapshot, nowMs),
  ]
}
