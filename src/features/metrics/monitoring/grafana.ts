// Builds the Grafana dashboard. `rows` defines the panels; the rest converts them to Grafana JSON.

import { haproxyBackend } from '../../../render/haproxy.js'
import { machineMetrics as gauge, jobName, type ScrapeJob } from '../model.js'
import { recordedSeries } from './recording.js'

interface Panel {
  title: string
  type: 'stat' | 'timeseries' | 'state-timeline'
  /** In grid columns, out of 24. */
  width: number
  /** PromQL queries, keyed by legend. */
  queries: Record<string, string>
  unit?: string
  /** The colour of low values, then the values at which other colours begin. */
  colours?: [string, ...[number, string][]]
  /** Labels for the values 0 and 1. */
  states?: [string, string]
}

const select = (metric: string, ...matchers: string[]): string =>
  `${metric}{${['cluster="$cluster"', ...matchers].join(', ')}}`

const job = (name: ScrapeJob): string => `job="${jobName(name)}"`
const etcd = (metric: string): string => select(metric, job('etcd'))

const rate = (series: string, by = 'machine'): string =>
  `sum by (${by}) (rate(${series}[$__rate_interval]))`

const requests = (...matchers: string[]): string =>
  rate(select('apiserver_request_total', job('apiserver'), ...matchers))

const byMachine = (expr: string): Panel['queries'] => ({ '{{machine}}': expr })
const daySeconds = 86_400

const timeline = (
  title: string,
  queries: Panel['queries'],
  states: [string, string],
  low = 'transparent',
): Panel => ({
  title,
  type: 'state-timeline',
  width: 12,
  queries,
  states,
  colours: [low, [1, 'green']],
})

const graph = (title: string, unit: string, expr: string): Panel => ({
  title,
  type: 'timeseries',
  width: 8,
  unit,
  queries: byMachine(expr),
})

/** Each list is a row. */
const rows: Panel[][] = [
  [
    {
      title: 'Further failures survived',
      type: 'stat',
      width: 10,
      queries: { '{{layer}}': select(recordedSeries.survived) },
      colours: ['red', [0, 'orange'], [1, 'green']],
    },
    {
      title: 'Alerts',
      type: 'stat',
      width: 3,
      queries: {
        firing: `count(${select('ALERTS', 'alertname=~"Quorate.*"', 'alertstate="firing"')}) or vector(0)`,
      },
      colours: ['green', [1, 'red']],
    },
    {
      title: 'First certificate expires in',
      type: 'stat',
      width: 5,
      unit: 's',
      queries: { certificate: `min(${select(gauge.certificateExpiry)}) - time()` },
      colours: ['red', [15 * daySeconds, 'green']],
    },
    {
      title: 'Age of backups',
      type: 'stat',
      width: 6,
      unit: 's',
      queries: {
        newest: `time() - max(${select(gauge.backupLast)})`,
        'test restore': `time() - max(${select(gauge.backupProven)})`,
      },
    },
  ],
  [
    timeline(
      'Instances',
      { '{{layer}} {{machine}}': select(recordedSeries.working) },
      ['down', 'works'],
      'red',
    ),
    timeline('Machines', byMachine(select(recordedSeries.answers)), ['silent', 'answers'], 'red'),
  ],
  [
    timeline('Virtual IP', byMachine(select(gauge.balancerHolds)), ['standby', 'holder']),
    timeline('Leader of etcd', byMachine(etcd('etcd_server_is_leader')), ['follower', 'leader']),
  ],
  [
    graph('Requests to each API server', 'reqps', requests()),
    graph(
      'Share of server errors',
      'percentunit',
      `(${requests('code=~"5.."')} or ${requests()} * 0) / ${requests()}`,
    ),
    graph(
      'Connections through haproxy',
      'short',
      select('haproxy_backend_current_sessions', job('haproxy'), `proxy="${haproxyBackend}"`),
    ),
  ],
  [
    graph(
      'etcd: share of the quota',
      'percentunit',
      `${etcd('etcd_mvcc_db_total_size_in_bytes')} / ${etcd('etcd_server_quota_backend_bytes')}`,
    ),
    graph(
      'etcd: flush to disk, 99th percentile',
      's',
      `histogram_quantile(0.99, ${rate(etcd('etcd_disk_wal_fsync_duration_seconds_bucket'), 'machine, le')})`,
    ),
    graph(
      'etcd: changes of the leader in an hour',
      'short',
      `increase(${etcd('etcd_server_leader_changes_seen_total')}[1h])`,
    ),
  ],
]

const datasource = { type: 'prometheus', uid: '$datasource' }
const height = 7

const renderFieldDefaults = ({ type, unit, colours = ['text'], states }: Panel): object => {
  const [low, ...steps] = colours
  const stateMappings = states?.map((text, value) => [
    value,
    { text, color: value === 0 ? low : steps[0]?.[1] },
  ])

  return {
    unit,
    noValue: 'none',
    color: { mode: type === 'stat' ? 'thresholds' : 'palette-classic' },
    thresholds: {
      mode: 'absolute',
      steps: [{ value: null, color: low }, ...steps.map(([value, color]) => ({ value, color }))],
    },
    mappings: stateMappings ? [{ type: 'value', options: Object.fromEntries(stateMappings) }] : [],
  }
}

const options: Record<Panel['type'], object> = {
  stat: {
    textMode: 'value_and_name',
    graphMode: 'none',
    reduceOptions: { calcs: ['lastNotNull'] },
  },
  'state-timeline': { mergeValues: true, legend: { showLegend: false } },
  timeseries: { tooltip: { mode: 'multi' } },
}

const panels = rows.flatMap((row, rowIndex) =>
  row.map((panel, i) => ({
    id: 10 * rowIndex + i + 1,
    title: panel.title,
    type: panel.type,
    datasource,
    gridPos: {
      x: row.slice(0, i).reduce((sum, preceding) => sum + preceding.width, 0),
      y: rowIndex * height,
      w: panel.width,
      h: height,
    },
    fieldConfig: { defaults: renderFieldDefaults(panel), overrides: [] },
    options: options[panel.type],
    targets: Object.entries(panel.queries).map(([legendFormat, expr], queryIndex) => ({
      // A, B, C, ...
      refId: String.fromCharCode(65 + queryIndex),
      expr,
      legendFormat,
      // A stat panel shows the current value, not the last value of a series that has ended.
      instant: panel.type === 'stat',
      range: panel.type !== 'stat',
    })),
  })),
)

/**
 * A dashboard in Grafana's JSON model, the same for all clusters. It needs the recording
 * rules.
 */
export const grafanaDashboard = {
  uid: 'quorate',
  title: 'quorate: high availability',
  tags: ['quorate', 'kubernetes'],
  schemaVersion: 39,
  refresh: '30s',
  time: { from: 'now-6h', to: 'now' },
  graphTooltip: 1,
  templating: {
    list: [
      { name: 'datasource', label: 'Data source', type: 'datasource', query: 'prometheus' },
      {
        name: 'cluster',
        label: 'Cluster',
        type: 'query',
        datasource,
        query: `label_values(${recordedSeries.answers}, cluster)`,
        refresh: 2,
      },
    ],
  },
  panels,
}
