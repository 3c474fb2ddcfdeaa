import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { renderMetrics, serveExporter } from '../../../src/dashboard/exporter/exporter.js'
import type { Snapshot } from '../../../src/model/snapshot.js'
import { takeLock } from '../../../src/run/lock.js'
import { createScratchDirectory, freshMs, query, sampleSnapshot } from '../support/sample.js'

const parseSeries = (text: string): string[] =>
  text
    .split('\n')
    .filter((line) => line.startsWith('quorate_'))
    .map((line) => line.replace('quorate_', '').replace(/,cluster="shop"|\{cluster="shop"\}/, ''))

const renderSeries = async (snapshot: Snapshot, nowMs = 1500): Promise<string[]> =>
  parseSeries(await renderMetrics(snapshot, nowMs, false))

describe('the metrics', () => {
  const sample = sampleSnapshot(0)

  it('have the checks, the holder, the leaders, the drift and their own age', async () => {
    const series = await renderSeries(sample)

    expect(series).toEqual(
      expect.arrayContaining([
        'check_status{check="etcd/leader",status="pass"} 1',
        'check_status{check="machines/reachable",status="pass"} 0',
        'check_status{check="machines/reachable",status="fail"} 1',
        'check_problem{check="machines/reachable",code="Q5001",severity="error"} 1',
        'check_timestamp_seconds{check="etcd/leader"} -5',
        'virtual_ip_holder{machine="lb-1"} 1',
        'etcd_leader{machine="cp-1"} 1',
        'lease_holder{lease="kube-scheduler",holder="cp-1"} 1',
        'layer_failures_survived{layer="balancer"} 0',
        'component_ready{machine="cp-1",component="node"} 0',
        'drift_steps 2',
        'due_timestamp_seconds{kind="certificate"} 1000',
        'exporter_data_age_seconds{part="checks"} 1.5',
        'exporter_data_stale{part="checks"} 0',
      ]),
    )
    expect(series.filter((line) => /nodes\/cloud|virtual_ip_holder.*lb-2/.test(line))).toEqual([])
  })

  it('say nothing about the cluster when all data is stale', async () => {
    const series = await renderSeries(sample, freshMs)

    expect(
      series.filter(
        (line) => !/^(exporter_|cluster_info|operation_running|check_status.* 0$)/.test(line),
      ),
    ).toEqual([
      'check_status{check="etcd/leader",status="unknown"} 1',
      'check_status{check="machines/reachable",status="unknown"} 1',
    ])
    expect(series.filter((line) => /^exporter_data_stale.* 0$/.test(line))).toEqual([])
  })

  it('mark the checks as stale before their first result', async () => {
    const series = await renderSeries({
      v: 1,
      atMs: 0,
      cluster: sample.cluster,
      machines: [],
      layers: [],
      troubles: [],
    })

    expect(series.slice(1)).toEqual([
      'exporter_data_stale{part="checks"} 1',
      'exporter_troubles 0',
      'operation_running 0',
    ])
  })

  it.each([
    { silent: ['lb-2'], expected: [] },
    { silent: [], expected: ['virtual_ip_holders 0'] },
  ])(
    'count no holder only if all balancers respond: unreachable $silent',
    async ({ silent, expected }) => {
      const series = await renderSeries({
        ...sample,
        virtualIp: { atMs: 0, staleAtMs: freshMs, address: '192.0.2.10', holders: [], silent },
      })

      expect(series.filter((line) => line.startsWith('virtual_ip_holders'))).toEqual(expected)
    },
  )

  it('are all in the documentation', async () => {
    const page = readFileSync(
      new URL('../../../docs/how-to/watch-a-cluster.md', import.meta.url),
      'utf8',
    )

    expect(
      (await renderSeries(sample))
        .map((line) => line.split(/[{ ]/)[0])
        .filter((name) => !page.includes(`\`${name}\``)),
    ).toEqual([])
  })
})

it('the exporter forgets a machine that has left, and sees a change that has the lock', async () => {
  const lock = join(createScratchDirectory(), 'lock')
  let snapshot = sampleSnapshot()
  const { origin, close } = await serveExporter({ current: () => snapshot, lock }, '127.0.0.1', 0)
  onTestFinished(close)

  const first = await query(`${origin}/metrics`)
  expect(first.headers['content-type']).toContain('version=0.0.4')
  expect(parseSeries(first.text)).toEqual(
    expect.arrayContaining(['operation_running 0', 'machine_reachable{machine="lb-2",zone="b"} 0']),
  )

  snapshot = { ...snapshot, machines: snapshot.machines.filter(({ name }) => name !== 'lb-2') }
  onTestFinished((await takeLock(lock, 'apply', () => new Date())).release)

  const { text } = await query(`${origin}/metrics`)
  expect(parseSeries(text)).toContain('operation_running 1')
  expect(text).not.toContain('lb-2')
})
