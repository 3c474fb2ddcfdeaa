/** The series of a cluster for `promtool test rules`, with one sample each minute. */

/** A value, or none, at each minute. */
type Course = (minute: number) => number | undefined

/**
 * What is broken at a minute: `cp-1` is a whole machine, `cp-1 etcd` a part of it, `backup`
 * something of the cluster.
 */
export type Broken = (minute: number) => readonly string[]

export interface Shape {
  haproxy: boolean
  machines: boolean
  exporter: boolean
}

const day = 86_400
const planes = ['cp-1', 'cp-2', 'cp-3']
const balancers = ['lb-1', 'lb-2']

/**
 * A model of how the programs react to what is broken. test/changes/metrics.test.ts has the real
 * ones.
 */
const stateOf = (broken: readonly string[]) => {
  const has = (what: string): boolean => broken.includes(what)
  const runs = (machine: string, part: string): boolean =>
    !has(machine) && !has(`${machine} ${part}`)

  const quorum =
    planes.filter((machine) => runs(machine, 'etcd') && !has(`${machine} learner`)).length >= 2
  const ready = (one: string): boolean =>
    quorum && runs(one, 'etcd') && runs(one, 'apiserver') && !has(`${one} learner`)

  const able = balancers.filter(
    (balancer) => runs(balancer, 'haproxy') && runs(balancer, 'keepalived'),
  )
  const holds = (one: string): boolean => able[0] === one || has('split')
  const serves = able.length > 0 && planes.some(ready) && !has('network')

  return { has, runs, quorum, ready, able, holds, serves }
}

type State = ReturnType<typeof stateOf>
type Value = (state: State, minute: number) => number | boolean | undefined

export const seriesOf = (
  cluster: string,
  broken: Broken,
  shape: Shape,
  minutes: number,
): { series: string; values: string }[] => {
  const all = new Map<string, Course>()

  const target = (job: string, labels: string, responses: (state: State) => boolean) => {
    const nameOf = (metric: string, more: string): string =>
      `${metric}{job="quorate-${job}",cluster="${cluster}"${labels}${more}}`

    all.set(nameOf('up', ''), (minute) => Number(responses(stateOf(broken(minute)))))
    return (metric: string, value: Value, more = ''): void => {
      all.set(nameOf(metric, more), (minute) => {
        const state = stateOf(broken(minute))
        const now = responses(state) ? value(state, minute) : undefined
        return now === undefined ? undefined : Number(now)
      })
    }
  }

  const on = (machine: string, job: string) =>
    target(job, `,machine="${machine}",zone="a",instance="${machine}:${job}"`, (s) => {
      return (
        s.runs(machine, job) &&
        s.runs(machine, 'metrics') &&
        !s.has('network') &&
        !(job === 'apiserver' && s.has('token'))
      )
    })

  for (const one of shape.machines ? planes : []) {
    on(one, 'apiserver')
    const etcd = on(one, 'etcd')
    etcd('etcd_server_has_leader', (s) => s.quorum)
    etcd('etcd_server_is_learner', (s) => s.has(`${one} learner`))
    etcd('etcd_mvcc_db_total_size_in_bytes', (s) => (s.has('full') ? 90 : 10))
    etcd('etcd_server_quota_backend_bytes', () => 100)

    const gauge = on(one, 'machine')
    const expiry = 'quorate_certificate_expiry_timestamp_seconds'
    gauge(
      expiry,
      (s) => (s.has('certificate') || s.has('authority') ? 10 : 300) * day,
      ',name="/etc/kubernetes/pki/apiserver.crt"',
    )

    gauge(
      expiry,
      (s) => (s.has('authority') ? 10 : 3000) * day,
      ',name="/etc/kubernetes/pki/front-proxy-ca.crt"',
    )

    gauge('quorate_backup_failed', (s) => s.has('backup'))
    gauge('quorate_backup_interval_seconds', () => 3600)
    gauge('quorate_backup_configured_timestamp_seconds', (s) =>
      s.has('just configured') ? 0 : -day,
    )
    gauge('quorate_backup_last_timestamp_seconds', (s, minute) => {
      if (s.has('never') || s.has('just configured')) return undefined
      return s.has('backup') || s.has('timer') ? -day : 60 * minute
    })

    gauge('quorate_balancers_needed', () => 1)
  }

  for (const one of shape.machines ? balancers : []) {
    const gauge = on(one, 'machine')
    gauge('quorate_balancer_ready', (s) => s.able.includes(one))
    gauge('quorate_balancer_holds_virtual_ip', (s) => s.holds(one))
    gauge('quorate_balancers_needed', () => 1)

    const haproxy = shape.haproxy ? on(one, 'haproxy') : () => {}
    for (const server of planes) {
      haproxy(
        'haproxy_server_status',
        (s) => s.ready(server) && !s.has(`${one} to ${server}`),
        `,proxy="readyz",server="${server}",state="UP"`,
      )
    }
  }

  if (shape.exporter) {
    const gauge = target('exporter', '', (s) => !s.has('exporter'))
    gauge('quorate_endpoint_ready', (s) => s.serves)
    gauge('quorate_exporter_data_stale', (s) => s.has('stale'), ',part="checks"')
    gauge('quorate_operation_running', (s) => s.has('change'))
    gauge('quorate_drift_steps', (s) => s.has('drift'))
    for (const one of [...planes, ...balancers, 'w-1']) {
      gauge('quorate_machine_reachable', (s) => !s.has(one), `,machine="${one}",zone="z"`)
    }

    for (const machine of planes) {
      gauge(
        'quorate_component_ready',
        (s) => s.ready(machine),
        `,machine="${machine}",component="api-server"`,
      )
    }

    const checks: Record<string, (state: State) => boolean> = {
      'control-plane/ready': (s) => !planes.every(s.ready),
      'virtual-ip/standby': (s) => s.able.length < 2,
      'backup/recent': (s) => s.has('backup'),
      'nodes/versions': (s) => s.has('versions'),
      'machines/clocks': (s) => s.has('clocks'),
    }

    for (const [check, fails] of Object.entries(checks)) {
      gauge('quorate_check_status', fails, `,check="${check}",status="fail"`)
    }
    gauge(
      'quorate_check_problem',
      (s) => s.has('clocks') || undefined,
      ',check="machines/clocks",code="Q5952"',
    )
  }

  // Prometheus marks a series as stale when a scrape lacks it.
  return [...all].map(([series, at]) => ({
    series,
    values: Array.from({ length: minutes + 1 }, (_, i) => at(i) ?? 'stale').join(' '),
  }))
}
