import { spawnSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { stringify } from 'yaml'
import { monitoringFiles } from '../../../../src/features/metrics/monitoring/files.js'
import { grafanaDashboard } from '../../../../src/features/metrics/monitoring/grafana.js'
import {
  type AlertingRule,
  renderPrometheusRules,
} from '../../../../src/features/metrics/monitoring/rules.js'
import type { Cluster } from '../../../../src/model/cluster.js'
import { demo } from '../../../support/demo.js'
import { buildInputSeries, type FailuresAtMinute, type ScrapedTargets } from './support/scenario.js'

const runbookUrl = 'https://docs.example/codes.md'
const dir = mkdtempSync(join(tmpdir(), 'quorate-rules-'))
afterAll(() => rmSync(dir, { recursive: true }))

const cluster: Cluster = { ...demo, metrics: { enabled: true } }

for (const { name, content } of monitoringFiles(cluster, {
  runbookUrl,
  exporter: '127.0.0.1:8407',
  login: { token: 't', ca: 'c' },
})) {
  writeFileSync(join(dir, name), content)
}

const alerts = renderPrometheusRules(runbookUrl).groups.flatMap((group) =>
  group.rules.filter((rule): rule is AlertingRule => 'alert' in rule),
)

const promtool = (...args: string[]): void => {
  const { status, stdout, stderr, error } = spawnSync('promtool', args, {
    cwd: dir,
    encoding: 'utf8',
  })

  expect(status, `${error ?? ''}${stdout}${stderr}`).toBe(0)
}

const expectRuleTestToPass = (test: object): void => {
  const file = {
    rule_files: ['quorate-rules.yml'],
    evaluation_interval: '1m',
    tests: [{ interval: '1m', ...test }],
  }

  writeFileSync(join(dir, 'test.yml'), stringify(file))
  promtool('test', 'rules', 'test.yml')
}

const queryTest = (minute: number, expr: string, samples: Record<string, number>) => ({
  expr,
  eval_time: `${minute}m`,
  exp_samples: Object.entries(samples).map(([labels, value]) => ({ labels, value })),
})

/** The number of different alerts of each name that have fired within the last minutes. */
const firedAlertsQuery = (minutes: number): string =>
  `count by (alertname) (count_over_time(ALERTS{alertstate="firing"}[${minutes}m]))`

const countByAlertName = (names: readonly string[]): Record<string, number> =>
  Object.fromEntries(
    names.map((name) => [
      `{alertname="Quorate${name}"}`,
      names.filter((candidate) => candidate === name).length,
    ]),
  )

const allTargets: ScrapedTargets = { machines: true, haproxy: true, exporter: true }
const nginx: ScrapedTargets = { machines: true, haproxy: false, exporter: false }
const observed: ScrapedTargets = { machines: false, haproxy: false, exporter: true }

describe('promtool', () => {
  it('accepts the configuration, with its rules and credentials', () =>
    promtool('check', 'config', '--lint-fatal', 'prometheus.yml'))

  it('parses each query of the dashboard', () => {
    const queries = grafanaDashboard.panels.flatMap(({ targets }) =>
      targets.map(({ expr }) => expr.replaceAll('$__rate_interval', '2m')),
    )
    const group = {
      name: 'dashboard',
      rules: queries.map((expr, i) => ({ record: `query${i}`, expr })),
    }

    writeFileSync(join(dir, 'queries.yml'), stringify({ groups: [group] }))
    promtool('check', 'rules', 'queries.yml')
  })
})

/**
 * What is broken, its alerts, the failures that etcd, API servers and balancers still survive, and
 * what Prometheus scrapes.
 */
const causes: [
  broken: string[],
  alerts: string[],
  survived?: number[] | undefined,
  shape?: ScrapedTargets,
][] = [
  [[], [], [1, 2, 1]],
  [['lb-2'], ['MachineDown'], [1, 2, 0]],
  [['lb-2'], ['MachineDown'], [1, 2, 0], nginx],
  [['lb-1 haproxy'], ['ProxyDown'], [1, 2, 0]],
  [['lb-1 haproxy'], ['BalancerCannotTakeOver'], [1, 2, 0], nginx],
  [['lb-2 keepalived'], ['BalancerCannotTakeOver'], [1, 2, 0]],
  [['lb-1 keepalived', 'lb-2 keepalived'], ['VirtualIpUnassigned'], [1, 2, -1]],
  [
    ['lb-1', 'lb-2'],
    ['VirtualIpUnassigned', 'MachineDown', 'MachineDown'],
    [1, 2, -1],
  ],
  [['split'], ['VirtualIpDuplicated']],
  [['lb-2 to cp-1'], ['BackendDown'], [1, 2, 1]],
  [['cp-2'], ['MachineDown'], [0, 1, 1]],
  [['cp-2 etcd'], ['EtcdMemberDown'], [0, 1, 1]],
  [['cp-2 etcd'], ['EtcdMemberDown'], [0, 1, 1], nginx],
  [['cp-2 learner'], ['EtcdMemberDown'], [0, 1, 1]],
  [['cp-2 apiserver'], ['ApiServerDown'], [1, 1, 1]],
  [['cp-2 apiserver'], ['ApiServerDown'], [1, 1, 1], nginx],
  [['cp-1 apiserver', 'cp-2 apiserver', 'cp-3 apiserver'], ['ApiDown'], [1, -1, 1]],
  [
    ['cp-1', 'cp-2 etcd'],
    ['EtcdQuorumLost', 'MachineDown', 'EtcdMemberDown'],
    [-2, -1, 1],
  ],
  [['cp-2 fast failover'], ['FastFailoverDown'], [1, 2, 1]],
  [['network'], ['ClusterUnreachable']],
  [['token'], ['MetricsMissing'], [1, 2, 1]],
  [['lb-1 machine'], ['MetricsMissing']],
  [['lb-1 metrics'], ['MachineDown']],
  [['exporter'], ['MetricsMissing']],
  [['backup'], ['BackupFailed']],
  [['timer'], ['BackupOverdue']],
  [['never'], ['BackupOverdue']],
  [['just configured'], []],
  [['certificate'], ['CertificateExpiring']],
  [['authority'], ['AuthorityExpiring']],
  [['full'], ['EtcdNearlyFull']],
  [['w-1'], ['MachineUnhealthy']],
  [['clocks'], ['ChecksFail']],
  [
    ['clocks', 'backup'],
    ['ChecksFail', 'BackupFailed'],
  ],
  [['clocks', 'change'], []],
  [['stale'], ['ExporterStale']],
  [['cp-2'], ['MachineUnhealthy'], undefined, observed],
  [['lb-2 keepalived'], ['ChecksFail'], undefined, observed],
  [['backup'], ['ChecksFail'], undefined, observed],
  [['cp-1', 'cp-2'], ['EndpointDown'], undefined, observed],
]

describe('with the real durations', () => {
  const cases = causes.map(([broken, names, survived, shape = allTargets]) => {
    const titleSuffix =
      shape === nginx ? ' with nginx' : shape === observed ? ' of an observed cluster' : ''
    return [
      `${broken.join(', ') || 'nothing'}${titleSuffix}: ${names.join(', ') || 'no alert'}`,
      { broken, names, survived, shape },
    ] as const
  })

  // A healthy cluster in the same Prometheus must hide nothing.
  it.each(cases)('%s, until the repair', (_, { broken, names, survived, shape }) => {
    const brokenAt: FailuresAtMinute = (minute) => (minute >= 2 && minute < 36 ? broken : [])
    const layers = ['etcd', 'api-server', 'balancer'].map((layer, i) => [
      `{layer="${layer}"}`,
      survived?.[i],
    ])

    expectRuleTestToPass({
      input_series: [
        ...buildInputSeries('prod', brokenAt, shape, 37),
        ...buildInputSeries('other', () => [], allTargets, 37),
      ],
      promql_expr_test: [
        queryTest(35, firedAlertsQuery(1), countByAlertName(names)),
        queryTest(37, firedAlertsQuery(38), countByAlertName(names)),
        queryTest(36, 'ALERTS', {}),
        ...(survived
          ? [
              queryTest(
                2,
                'sum by (layer) (quorate:failures_survived{cluster="prod"})',
                Object.fromEntries(layers),
              ),
            ]
          : []),
      ],
    })
  })

  it('each alert has a cause here', () => {
    const testedAlerts = new Set(
      [...causes.flatMap(([, names]) => names), 'Drift'].map((name) => `Quorate${name}`),
    )
    expect(alerts.map(({ alert }) => alert).sort()).toEqual([...testedAlerts].sort())
  })

  it('drift is reported after six hours', () =>
    expectRuleTestToPass({
      input_series: buildInputSeries('prod', () => ['drift', 'versions'], observed, 361),
      promql_expr_test: [
        queryTest(359, firedAlertsQuery(360), {}),
        queryTest(361, firedAlertsQuery(360), countByAlertName(['Drift'])),
      ],
    }))

  it.each([allTargets, observed])(
    'machines that are down for 18 minutes each, without a pause, raise no alert: %o',
    (shape) => {
      const order = ['cp-1', 'cp-2', 'cp-3', 'lb-2', 'lb-1', 'w-1']

      const rolling: FailuresAtMinute = (minute) => [
        'versions',
        'drift',
        order[Math.floor(minute / 18)] ?? '',
      ]

      expectRuleTestToPass({
        input_series: buildInputSeries('prod', rolling, shape, 110),
        promql_expr_test: [queryTest(110, firedAlertsQuery(111), {})],
      })
    },
  )

  const expectAlert = (
    broken: string,
    alertname: string,
    labels: object,
    summary: string,
    next: string,
    code: string,
    anchor: string,
  ) =>
    expectRuleTestToPass({
      input_series: [
        ...buildInputSeries('prod', () => [broken], allTargets, 21),
        ...buildInputSeries('other', (minute) => (minute > 19 ? [broken] : []), allTargets, 21),
      ],
      alert_rule_test: [
        {
          alertname,
          eval_time: '21m',
          exp_alerts: [
            {
              exp_labels: { cluster: 'prod', severity: 'warning', ...labels },
              exp_annotations: {
                summary,
                description: `Next: ${next}\nBackground: quorate explain ${code}`,
                runbook_url: `${runbookUrl}#${anchor}`,
              },
            },
          ],
        },
      ],
    })

  it('an alert names the machine, the command and the page', () => {
    const summary = 'The machine lb-2 of prod does not answer.'
    expectAlert(
      'lb-2',
      'QuorateMachineDown',
      { machine: 'lb-2', zone: 'a' },
      summary,
      'quorate status prod',
      'Q5951',
      'q5951-machine-unreachable',
    )
  })

  it('an alert lists the failed checks of its own cluster', () => {
    const summary = 'Checks of prod fail: machines/clocks (Q5952).'
    expectAlert(
      'clocks',
      'QuorateChecksFail',
      {},
      summary,
      'quorate check prod',
      'Q4018',
      'q4018-checks-failed',
    )
  })
})

it('each alert links to a heading of the problem pages, and is in the manual', () => {
  const readPage = (path: string): string =>
    readFileSync(new URL(`../../../../docs/${path}`, import.meta.url), 'utf8')

  const anchors = [...readPage('reference/codes.md').matchAll(/^### (.+)$/gm)].map(
    ([, title = '']) =>
      title
        .toLowerCase()
        .replace(/[^\p{L}\p{N}\- _]/gu, '')
        .replaceAll(' ', '-'),
  )

  for (const { alert, annotations } of alerts) {
    expect(anchors).toContain(annotations.runbook_url.split('#')[1])
    expect(readPage('how-to/monitor-a-cluster.md')).toContain(`\`${alert}\``)
  }
})
