/** The series of a cluster for `promtool test rules`, with one sample each minute. */

/** A value, or none, at each minute. */
type TimeSeries = (minute: number) => number | undefined

/**
 * What is broken at a minute: `cp-1` is a whole machine, `cp-1 etcd` a part of it, `backup`
 * a cluster-wide function.
 */
export type FailuresAtMinute = (minute: number) => readonly string[]

export interface ScrapedTargets {
  haproxy: boolean
  machines: boolean
  exporter: boolean
}

const day = 86_400
const controlPlanes = ['cp-1', 'cp-2', 'cp-3']
const balancers = ['lb-1', 'lb-2']

/**
 * A model of how the components react to what is broken. test/machines/features/metrics.test.ts has the real
 * ones.
 */
const modelState = (broken: readonly string[]) => {
  const has = (failure: string): boolean => broken.includes(failure)
  const runs = (machine: string, part: string): boolean =>
    !has(machine) && !has(`${machine} ${part}`)

  const quorum =
    controlPlanes.filter((machine) => runs(machine, 'etcd') && !has(`${machine} learner`)).length >=
    2
  const ready = (machine: string): boolean =>
    quorum && runs(machine, 'etcd') && runs(machine, 'apiserver') && !has(`${machine} learner`)

  const eligible = balancers.filter(
    (balancer) => runs(balancer, 'haproxy') && runs(balancer, 'keepalived'),
  )
  const holds = (machine: string): boolean => eligible[0] === machine || has('split')
  const serves = eligible.length > 0 && controlPlanes.some(ready) && !has('network')

  return { has, runs, quorum, ready, eligible, holds, serves }
}

type State = ReturnType<typeof modelState>
type Value = (state: State, minute: number) => number | boolean | undefined

export const buildInputSeries = (
  cluster: string,
  broken: FailuresAtMinute,
  shape: ScrapedTargets,
  minutes: number,
): { series: string; values: string }[] => {
  const seriesByName = new Map<string, TimeSeries>()

  const addTarget = (job: string, labels: string, responds: (state: State) => boolean) => {
    const formatName = (metric: string, extraLabels: string): string =>
      `${metric}{job="quorate-${job}",cluster="${cluster}"${labels}${extraLabels}}`

    seriesByName.set(formatName('up', ''), (minute) => Number(responds(modelState(broken(minute)))))
    return (metric: string, value: Value, extraLabels = ''): void => {
      seriesByName.set(formatName(metric, extraLabels), (minute) => {
        const state = modelState(broken(minute))
        const sample = responds(state) ? value(state, minute) : undefined
        return sample === undefined ? undefined : Number(sample)
      })
    }
  }

  const addMachineTarget = (machine: string, job: string) =>
    addTarget(job, `,machine="${machine}",zone="a",instance="${machine}:${job}"`, (state) => {
      return (
        state.runs(machine, job) &&
        state.runs(machine, 'metrics') &&
        !state.has('network') &&
        !(job === 'apiserver' && state.has('token'))
      )
    })

  for (const machine of shape.machines ? controlPlanes : []) {
    addMachineTarget(machine, 'apiserver')
    const etcd = addMachineTarget(machine, 'etcd')
    etcd('etcd_server_has_leader', (state) => state.quorum)
    etcd('etcd_server_is_learner', (state) => state.has(`${machine} learner`))
    etcd('etcd_mvcc_db_total_size_in_bytes', (state) => (state.has('full') ? 90 : 10))
    etcd('etcd_server_quota_backend_bytes', () => 100)

    const gauge = addMachineTarget(machine, 'machine')
    const expiry = 'quorate_certificate_expiry_timestamp_seconds'
    gauge(
      expiry,
      (state) => (state.has('certificate') || state.has('authority') ? 10 : 300) * day,
      ',name="/etc/kubernetes/pki/apiserver.crt"',
    )

    gauge(
      expiry,
      (state) => (state.has('authority') ? 10 : 3000) * day,
      ',name="/etc/kubernetes/pki/front-proxy-ca.crt"',
    )

    gauge(
      'quorate_fast_failover_ready',
      (state) => state.ready(machine) && state.runs(machine, 'fast failover'),
    )
    gauge('quorate_backup_failed', (state) => state.has('backup'))
    gauge('quorate_backup_interval_seconds', () => 3600)
    gauge('quorate_backup_configured_timestamp_seconds', (state) =>
      state.has('just configured') ? 0 : -day,
    )
    gauge('quorate_backup_last_timestamp_seconds', (state, minute) => {
      if (state.has('never') || state.has('just configured')) return undefined
      return state.has('backup') || state.has('timer') ? -day : 60 * minute
    })

    gauge('quorate_balancers_needed', () => 1)
  }

  for (const machine of shape.machines ? balancers : []) {
    const gauge = addMachineTarget(machine, 'machine')
    gauge('quorate_balancer_ready', (state) => state.eligible.includes(machine))
    gauge('quorate_balancer_holds_virtual_ip', (state) => state.holds(machine))
    gauge('quorate_balancers_needed', () => 1)

    const haproxy = shape.haproxy ? addMachineTarget(machine, 'haproxy') : () => {}
    for (const server of controlPlanes) {
      haproxy(
        'haproxy_server_status',
        (state) => state.ready(server) && !state.has(`${machine} to ${server}`),
        `,proxy="readyz",server="${server}",state="UP"`,
      )
    }
  }

  if (shape.exporter) {
    const gauge = addTarget('exporter', '', (state) => !state.has('exporter'))
    gauge('quorate_endpoint_ready', (state) => state.serves)
    gauge('quorate_exporter_data_stale', (state) => state.has('stale'), ',part="checks"')
    gauge('quorate_operation_running', (state) => state.has('change'))
    gauge('quorate_drift_steps', (state) => state.has('drift'))
    for (const machine of [...controlPlanes, ...balancers, 'w-1']) {
      gauge(
        'quorate_machine_reachable',
        (state) => !state.has(machine),
        `,machine="${machine}",zone="z"`,
      )
    }

    for (const machine of controlPlanes) {
      gauge(
        'quorate_component_ready',
        (state) => state.ready(machine),
        `,machine="${machine}",component="api-server"`,
      )
    }

    const checks: Record<string, (state: State) => boolean> = {
      'control-plane/ready': (state) => !controlPlanes.every(state.ready),
      'virtual-ip/standby': (state) => state.eligible.length < 2,
      'backup/recent': (state) => state.has('backup'),
      'nodes/versions': (state) => state.has('versions'),
      'machines/clocks': (state) => state.has('clocks'),
    }

    for (const [check, fails] of Object.entries(checks)) {
      gauge('quorate_check_status', fails, `,check="${check}",status="fail"`)
    }
    gauge(
      'quorate_check_problem',
      (state) => state.has('clocks') || undefined,
      ',check="machines/clocks",code="Q5952"',
    )
  }

  // Prometheus marks a series as stale when a scrape lacks it.
  return [...seriesByName].map(([series, valueAt]) => ({
    series,
    values: Array.from({ length: minutes + 1 }, (_, i) => valueAt(i) ?? 'stale').join(' '),
  }))
}
