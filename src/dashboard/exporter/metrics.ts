import { isCurrent, type Seen, type Snapshot, type WatchedMachine } from '../../model/snapshot.js'

type Row = [labels: Record<string, string>, value: number | boolean]

/** A gauge. Its full name starts with `quorate_`. */
export interface Metric {
  name: string
  help: string
  rows: Row[]
}

/** The part in a list, or an empty list if it is unknown or stale. */
type Fresh = <T extends Seen>(part: T | undefined) => T[]

const metric = (name: string, help: string, rows: Row[]): Metric => ({ name, help, rows })

const statusOf = { True: 'pass', False: 'fail', Unknown: 'unknown' } as const

const checkMetrics = ({ checks }: Snapshot, fresh: Fresh): Metric[] => {
  const current = fresh(checks).flatMap(({ items }) => items)
  const statuses = (checks?.items ?? []).flatMap(({ id, verdict }) => {
    if (verdict === 'NotApplicable') return []
    const now = current.length > 0 ? statusOf[verdict] : 'unknown'
    return Object.values(statusOf).map((status): Row => [{ check: id, status }, status === now])
  })

  const problems = current.flatMap(({ id, code, severity = 'error' }): Row[] =>
    code ? [[{ check: id, code, severity }, 1]] : [],
  )
  const times = current.flatMap(({ id, atMs }): Row[] =>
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

const machineMetrics = ({ machines }: Snapshot, fresh: Fresh): Metric[] => {
  const components = ({ name: machine, apiServer, etcd, proxy, node }: WatchedMachine): Row[] => [
    ...fresh(apiServer).map(({ ready }): Row => [{ machine, component: 'api-server' }, ready]),
    ...fresh(etcd).map(
      ({ state }): Row => [
        { machine, component: 'etcd' },
        state === 'leader' || state === 'follower',
      ],
    ),
    ...fresh(proxy).map(({ running }): Row => [{ machine, component: 'proxy' }, running]),
    ...fresh(node).map(({ ready }): Row => [{ machine, component: 'node' }, ready]),
  ]

  const reachable = machines.flatMap(({ name, zone = '', ssh }) =>
    fresh(ssh).map((one): Row => [{ machine: name, zone }, one.reachable]),
  )
  const leaders = machines.flatMap(({ name, etcd }) =>
    fresh(etcd).map(({ state }): Row => [{ machine: name }, state === 'leader']),
  )

  return [
    metric('machine_reachable', 'Whether the machine responds over SSH.', reachable),
    metric(
      'component_ready',
      'Whether a component of the machine serves.',
      machines.flatMap(components),
    ),
    metric('etcd_leader', 'Whether the etcd member of the machine is the leader.', leaders),
  ]
}

const roleMetrics = ({ machines, virtualIp, leases }: Snapshot, fresh: Fresh): Metric[] => {
  const balancers = machines
    .filter(({ roles }) => roles.includes('balancer'))
    .map(({ name }) => name)

  const holding = fresh(virtualIp).flatMap(({ holders, silent }) =>
    [...new Set([...balancers, ...holders])]
      .filter((one) => !silent.includes(one))
      .map((machine): Row => [{ machine }, holders.includes(machine)]),
  )

  // If no other balancer has the address, a silent one may have it.
  const counted = fresh(virtualIp).filter(
    ({ holders, silent }) => holders.length > 0 || silent.length === 0,
  )
  const leading = fresh(leases).flatMap(({ items }) =>
    items.flatMap(({ name, holder }): Row[] => (holder ? [[{ lease: name, holder }, 1]] : [])),
  )

  return [
    metric('virtual_ip_holder', 'Whether the balancer has the virtual IP.', holding),
    metric(
      'virtual_ip_holders',
      'The number of balancers that have the virtual IP.',
      counted.map(({ holders }) => [{}, holders.length]),
    ),
    metric('lease_holder', 'The leaders of kube-controller-manager and kube-scheduler.', leading),
  ]
}

const serviceMetrics = ({ layers, endpoint }: Snapshot, fresh: Fresh): Metric[] => {
  const ofLayers = (field: 'survives' | 'serving' | 'needed'): Row[] =>
    layers.flatMap(fresh).map((one) => [{ layer: one.layer }, one[field]])

  const latency = fresh(endpoint).flatMap(({ latencyMs }): Row[] =>
    latencyMs === undefined ? [] : [[{}, latencyMs / 1000]],
  )

  return [
    metric(
      'layer_failures_survived',
      'How many more instances of the layer may fail. Negative: it is lost or unreachable.',
      ofLayers('survives'),
    ),
    metric(
      'layer_serving',
      'The instances of the layer that were seen to serve.',
      ofLayers('serving'),
    ),
    metric('layer_needed', 'The instances that the layer needs.', ofLayers('needed')),
    metric(
      'endpoint_ready',
      'Whether /readyz succeeds through the endpoint.',
      fresh(endpoint).map(({ ready }) => [{}, ready]),
    ),
    metric('endpoint_latency_seconds', 'The duration of that request.', latency),
  ]
}

const upkeepMetrics = ({ drift, due }: Snapshot, fresh: Fresh): Metric[] => {
  const items = fresh(due).flatMap((one) => one.items)
  const kinds = [...new Set(items.map(({ kind }) => kind))].map((kind) => ({
    kind,
    all: items.filter((item) => item.kind === kind),
  }))
  const deadlines = kinds.flatMap(({ kind, all }): Row[] => {
    const times = all.flatMap(({ dueMs }) => dueMs ?? [])
    return times.length > 0 ? [[{ kind }, Math.min(...times) / 1000]] : []
  })

  return [
    metric(
      'drift_steps',
      'The steps that quorate plan would list. 0: the cluster matches its file.',
      fresh(drift).map(({ steps }) => [{}, steps]),
    ),
    metric(
      'drift_edits',
      'The managed files and objects that a person has edited.',
      fresh(drift).map(({ edits }) => [{}, edits]),
    ),
    metric('due_timestamp_seconds', 'The earliest deadline of this kind.', deadlines),
    metric(
      'due_soon',
      'The things of this kind that need attention now.',
      kinds.map(({ kind, all }) => [{ kind }, all.filter(({ soon }) => soon).length]),
    ),
  ]
}

const ownMetrics = (
  { cluster, checks, endpoint, layers, virtualIp, leases, due, drift, troubles }: Snapshot,
  nowMs: number,
): Metric[] => {
  const { version, balancer, observed } = cluster
  const oldestLayer = layers.toSorted((a, b) => a.staleAtMs - b.staleAtMs)[0]

  // Every cluster has checks, so they are stale until their first result. The other parts may not
  // exist.
  const parts = Object.entries({
    checks,
    endpoint,
    layers: oldestLayer,
    'virtual-ip': virtualIp,
    leases,
    due,
    drift,
  })

  const ages = parts.flatMap(([part, seen]): Row[] =>
    seen ? [[{ part }, Math.max(0, nowMs - seen.atMs) / 1000]] : [],
  )
  const stale = parts.flatMap(([part, seen]): Row[] =>
    seen || part === 'checks' ? [[{ part }, !isCurrent(seen, nowMs)]] : [],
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
      [[{}, troubles.length]],
    ),
  ]
}

/**
 * The metrics of `quorate exporter`. A value that is unknown or stale has no row, so that it never
 * looks healthy.
 */
export const metricsOf = (snapshot: Snapshot, nowMs: number): Metric[] => {
  const fresh: Fresh = (part) => (part && isCurrent(part, nowMs) ? [part] : [])
  const groups = [checkMetrics, serviceMetrics, roleMetrics, machineMetrics, upkeepMetrics]
  return [...groups.flatMap((group) => group(snapshot, fresh)), ...ownMetrics(snapshot, nowMs)]
}
