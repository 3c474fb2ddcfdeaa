import { readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, describe, expect, it } from 'vitest'
import { loadClusterFile } from '../../../src/config/load.js'
import { knownVersions } from '../../../src/config/versions.js'
import { grafanaDashboard } from '../../../src/features/metrics/monitoring/grafana.js'
import { openLab } from '../../../src/lab/lab.js'
import { labPaths } from '../../../src/lab/paths.js'
import { startMonitoring } from '../../features/metrics/monitoring/support/stack.js'
import { clusters, machine } from '../../support/lab/clusters.js'

// The stage old-bundle has built the earlier version.
const [from = '', to = ''] = knownVersions.slice(-2)
const name = 't-metrics'
const { cwd, state, file, ok, run, ssh, kubectl, down } = clusters(name)
const backupDirectory = '/var/backups/cluster'
const controlPlanes = ['cp-1', 'cp-2', 'cp-3']

const path = file(name, {
  kubernetesVersion: from,
  timing: 'fast',
  metrics: { enabled: true },
  backup: {
    folder: backupDirectory,
    recipients: ['age1ql3z7hjy54pw3hyww5ayyfg7zqgvc7w3j2elw8zmrj2kg5sfn9aqmcac8p'],
  },
  machines: [
    ...['lb-1', 'lb-2'].map((host, i) => machine(host, 11 + i, ['balancer'])),
    ...controlPlanes.map((host, i) => machine(host, 21 + i, ['control-plane', 'etcd', 'worker'])),
  ],
})

const out = join(cwd, 'monitoring')
const waitOptions = { timeout: 180_000, interval: 1000 }

let monitoring: ReturnType<typeof startMonitoring>
afterAll(() => monitoring?.stop())

const queryByLabel = async (expr: string, label: string): Promise<Record<string, number>> =>
  Object.fromEntries(
    (await monitoring.query(expr)).map(({ labels, value }) => [labels[label], value]),
  )

const queryFailuresSurvived = () => queryByLabel('quorate:failures_survived', 'layer')
const healthy = { etcd: 1, 'api-server': 2, balancer: 1 }

const waitUntilQuiet = async (): Promise<void> => {
  await expect.poll(queryFailuresSurvived, waitOptions).toEqual(healthy)
  await expect.poll(() => monitoring.query('ALERTS'), waitOptions).toEqual([])
}

/**
 * Between the cause and the end of the repair, the receiver gets this alert, its resolution, and
 * nothing else.
 */
const expectOnlyAlert = async (
  alert: string,
  remainingTolerance: object,
  cause: () => Promise<unknown>,
  repair: (next: string) => Promise<unknown>,
) => {
  await waitUntilQuiet()
  const before = monitoring.received().length
  const listNewAlerts = () => monitoring.received().slice(before)

  const formatNewAlerts = () =>
    listNewAlerts().map(
      ({ status, labels }) => `${status} ${labels.alertname} ${labels.machine ?? labels.cluster}`,
    )

  await cause()
  await expect.poll(formatNewAlerts, waitOptions).toContain(`firing ${alert}`)
  await expect.poll(queryFailuresSurvived).toEqual({ ...healthy, ...remainingTolerance })
  // No other alert is pending.
  await expect.poll(() => monitoring.query('ALERTS{copy=""}')).toHaveLength(1)

  await repair(/^Next: (.*)/.exec(listNewAlerts()[0]?.annotations.description ?? '')?.[1] ?? '')
  await expect.poll(formatNewAlerts, waitOptions).toContain(`resolved ${alert}`)

  await waitUntilQuiet()
  expect(formatNewAlerts()).toEqual([`firing ${alert}`, `resolved ${alert}`])
}

describe('Prometheus and Alertmanager with the files of quorate metrics config', () => {
  it('scrape all targets', async () => {
    await ok(['up', path])
    await Promise.all(
      controlPlanes.map((machine) => ssh(path, machine, `mkdir -p ${backupDirectory}`)),
    )
    await ok(['metrics', 'config', path, '--out', out])
    expect(statSync(join(out, `quorate-${name}.token`)).mode & 0o777).toBe(0o600)

    monitoring = startMonitoring(labPaths(state, name).namespace, out, '30s')
    await expect
      .poll(() => queryByLabel('sum by (job) (up)', 'job'), waitOptions)
      .toEqual({
        'quorate-apiserver': 3,
        'quorate-etcd': 3,
        'quorate-haproxy': 2,
        'quorate-machine': 5,
      })
  })

  it('report a dead standby balancer once', async () => {
    await waitUntilQuiet()
    const [standby = ''] = Object.keys(
      await queryByLabel('quorate_balancer_holds_virtual_ip == 0', 'machine'),
    )

    const powerOff = async (): Promise<void> => {
      const lab = openLab((await loadClusterFile(path)).cluster, state)
      await lab.powerOff(standby).finally(() => lab.fleet.close())
    }

    await expectOnlyAlert(`QuorateMachineDown ${standby}`, { balancer: 0 }, powerOff, () =>
      ok(['up', path]),
    )
  })

  it('report a lost etcd member once, and not its API server', () =>
    expectOnlyAlert(
      'QuorateEtcdMemberDown cp-2',
      { etcd: 0, 'api-server': 1 },
      () => ssh(path, 'cp-2', 'systemctl stop kubelet; kill -KILL $(pidof etcd)'),
      () => ok(['up', path]),
    ))

  it('report once that the backups of all control planes fail, with the commands that resolve the alert', () =>
    expectOnlyAlert(
      `QuorateBackupFailed ${name}`,
      {},
      () =>
        Promise.all(
          controlPlanes.map((machine) =>
            ssh(path, machine, `rm -r ${backupDirectory} && ! systemctl start quorate-backup`),
          ),
        ),
      async (next) => {
        await Promise.all(
          controlPlanes.map((machine) => ssh(path, machine, `mkdir ${backupDirectory}`)),
        )
        for (const command of next.split('; ')) await ok(command.split(' ').slice(1))
      },
    ))

  it('have data for each query of the dashboard', async () => {
    // The mark that quorate backup verify --restore leaves. That would need a second lab.
    const mark = `cd ${backupDirectory}; for one in *.age; do touch "$one.proven-$(date -u +%Y%m%dT%H%M%SZ)"; done; systemctl start quorate-backup`
    await ssh(path, 'cp-1', mark)
    for (const { expr } of grafanaDashboard.panels.flatMap(({ targets }) => targets)) {
      const query = expr.replaceAll('$cluster', name).replaceAll('$__rate_interval', '2m')
      const queryNumbers = async () =>
        (await monitoring.query(query)).filter(({ value }) => Number.isFinite(value))

      await expect
        .poll(queryNumbers, { timeout: 60_000, interval: 1000, message: query })
        .not.toEqual([])
    }
  })

  it('page nobody during a rolling upgrade', async () => {
    await waitUntilQuiet()
    const [before, startedMs] = [monitoring.received().length, Date.now()]
    await ok(['upgrade', path, '--to', to])
    expect((await kubectl(path, 'version')).out).toContain(`Server Version: ${to}`)

    await waitUntilQuiet()
    const range = `[${Math.ceil((Date.now() - startedMs) / 1000)}s]`
    const pending = await monitoring.query(`count_over_time(ALERTS{copy=""}${range}) * 2`)

    console.log(
      range,
      pending.map(
        ({ labels, value }) =>
          `${labels.alertname} ${labels.machine} ${labels.alertstate} for ${value} s`,
      ),
    )

    console.log(
      'fewest failures survived',
      await queryByLabel(`min_over_time(quorate:failures_survived${range})`, 'layer'),
    )

    // Prometheus has seen the upgrade.
    const restarts = await queryByLabel(
      `changes(process_start_time_seconds{job="quorate-apiserver"}${range}) > 0`,
      'machine',
    )

    expect(Object.keys(restarts).sort()).toEqual(controlPlanes)
    expect(
      monitoring
        .received()
        .slice(before)
        .filter(({ labels }) => labels.copy === undefined),
    ).toEqual([])
    // An upgrade in a lab is shorter than most real durations. So the short copies must not have
    // reported an outage either.
    expect(
      monitoring
        .received()
        .slice(before)
        .filter(({ labels }) => labels.severity === 'critical'),
    ).toEqual([])
  })

  it('have evaluated each rule without an error', () =>
    expect(monitoring.failedRules()).toEqual([]))
})

describe('the upgraded cluster', () => {
  it('refuses the older minor version without --back, and returns to it with that flag', async () => {
    await monitoring.stop()
    const result = await run(['upgrade', path, '--to', from])
    expect([result.exit, result.err]).toEqual([2, expect.stringContaining('Q4151')])

    await ok(['upgrade', path, '--back'])
    const { out: kubelets } = await kubectl(
      path,
      'get',
      'nodes',
      '-o',
      'jsonpath={.items[*].status.nodeInfo.kubeletVersion}',
    )

    expect(kubelets.split(' ')).toEqual(controlPlanes.map(() => from))
    expect(readFileSync(path, 'utf8')).toContain(`kubernetesVersion: ${from}`)
  })

  it('is removed', () => down(name))
})
