import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { advise } from '../../../src/operate/commands/advise.js'
import { getDrillsDir } from '../../../src/operate/state/state.js'
import { cli } from '../../cli/support/terminal.js'
import { sampleReport } from '../../drill/report/support/sample.js'

let root = ''

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'quorate-advise-'))
  vi.stubEnv('QUORATE_STATE', root)
  writeFileSync(
    join(root, 'c.yaml'),
    renderInitialClusterFile({
      name: 'prod',
      controlPlanes: 3,
      workers: 0,
      balancers: 0,
      zones: 0,
    }),
  )
})

afterEach(() => {
  vi.unstubAllEnvs()
  rmSync(root, { recursive: true })
})

const run = (...args: string[]) => cli(['advise', ...args], { operations: { advise } })
const runAsJson = async (...args: string[]) => JSON.parse((await run(...args, '-o', 'json')).out)

const sample = sampleReport({ compared: false })

const recordDrill = (name: string, id: string, probe: { spanMs: number; returnedMs?: number }) => {
  const sampleFault = sample.faults.find((fault) => fault.id === 'machine-power-loss-etcd')
  const measured = [
    {
      ...sampleFault?.measured[0],
      probe: sampleFault?.predicted.probe,
      failed: 9,
      returnedMs: undefined,
      ...probe,
    },
  ]

  const directory = join(getDrillsDir('prod', 'lab'), name)
  mkdirSync(directory, { recursive: true })
  writeFileSync(
    join(directory, 'report.json'),
    JSON.stringify({
      ...sample,
      faults: [{ ...sampleFault, id, measured, repeats: [], times: {} }],
    }),
  )
}

it('fits on one screen, with its assumptions', async () => {
  const { status, out } = await run(join(root, 'c.yaml'))

  expect(status).toBe(0)
  expect(out.split('\n').length).toBeLessThanOrEqual(24)
  expect(out.split('\n').filter((line) => line.length > 80)).toEqual([])

  for (const text of [
    'every 180 days and is back after 4 h',
    'Pods keep running',
    'verified backup',
    'no drill of prod',
  ]) {
    expect(out).toContain(text)
  }
})

it('recommends the fewest machines that stay within the allowed downtime', async () => {
  const flags = [
    '--failure-interval',
    '1y',
    '--repair-time',
    '2h',
    '--reboots',
    '0',
    '--allowed-downtime',
  ]

  expect((await runAsJson(...flags, '2h')).recommended).toMatchObject({ machines: 1 })
  expect((await runAsJson(...flags, '1h')).recommended).toMatchObject({
    machines: 3,
    etcd: 'stacked',
  })
  expect((await run(...flags, '1s')).out).toContain('none of these is enough')
})

it('uses the last drill that lost a machine', async () => {
  recordDrill('2026-01-01T00-00-00', 'control-plane-power', { spanMs: 50_000, returnedMs: 1 })
  recordDrill('2026-02-01T00-00-00', 'holder-isolated', { spanMs: 30_000, returnedMs: 1 })
  recordDrill('2026-03-01T00-00-00', 'proxy-kill', { spanMs: 10, returnedMs: 1 })
  mkdirSync(join(getDrillsDir('prod', 'lab'), '2026-04-01T00-00-00'))

  const { assumptions, options } = await runAsJson(join(root, 'c.yaml'), '--failure-interval', '1y')

  expect(assumptions).toMatchObject({
    failure: { ms: 30_000, fault: 'holder-isolated' },
    reboot: { source: 'prediction' },
  })
  expect(options[1].downtime.failoversMs / 1000).toBeCloseTo(90, 0)
})

it('counts a failover that did not happen as a repair', async () => {
  recordDrill('2026-01-01T00-00-00', 'control-plane-power', { spanMs: 50_000 })

  const { options } = await runAsJson(join(root, 'c.yaml'))

  expect(options[1].downtime.totalMs).toBeGreaterThan(options[0].downtime.totalMs)
  expect((await run(join(root, 'c.yaml'))).out).toContain('prod did not fail over')
})

it.each([['--repair-time', '4'], ['--failure-interval', '0d'], ['nowhere']])(
  'refuses %s',
  async (...args) => {
    expect(await run(...args)).toMatchObject({ status: 2, out: '' })
  },
)
