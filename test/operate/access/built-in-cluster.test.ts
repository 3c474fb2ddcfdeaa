import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join } from 'node:path'
import { afterEach, beforeEach, expect, it, vi } from 'vitest'
import { measureCpuPower, parseCpuQuota } from '../../../src/base/cpu-power.js'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { getProblemTexts } from '../../../src/model/codes.js'
import {
  fitBuiltInCluster,
  resolveBuiltInCluster,
} from '../../../src/operate/access/built-in-cluster.js'
import { DryRun } from '../../../src/operate/change/dry-run.js'
import { down } from '../../../src/operate/commands/down.js'
import { getStateDir } from '../../../src/operate/state/state.js'

let root: string

beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), 'built-in-'))
  vi.stubEnv('QUORATE_STATE', root)
})

afterEach(() => {
  vi.unstubAllEnvs()
  rmSync(root, { recursive: true })
})

const fit = async (power: number) => {
  const warnings = []
  const { timing } = await fitBuiltInCluster(
    (event) => event.type === 'warned' && warnings.push(getProblemTexts(event.problem).message),
    () => power,
  )

  return { timing, warnings }
}

const recordLab = (timing: string, fields = {}) => {
  const record = JSON.parse(readFileSync('test/fixtures/records/2026-12-23.json', 'utf8'))
  const { cluster } = getStateDir('demo', 'lab')
  mkdirSync(dirname(cluster), { recursive: true })
  writeFileSync(
    cluster,
    JSON.stringify({ ...record, cluster: { ...record.cluster, timing, ...fields } }),
  )
}

it('gives a new lab on a slow computer the standard timing profile, with a warning', async () => {
  expect(await fit(1)).toEqual({ timing: 'fast', warnings: [] })
  expect(await fit(0.35)).toEqual({
    timing: 'standard',
    warnings: [expect.stringMatching(/has 50 % .* gets the profile standard/)],
  })
})

it('keeps the profile of an existing lab in all commands, whatever the next measurement shows', async () => {
  recordLab('standard')
  expect([await fit(8), (await resolveBuiltInCluster()).timing]).toEqual([
    { timing: 'standard', warnings: [] },
    'standard',
  ])

  recordLab('fast')
  expect(await fit(0.1)).toEqual({ timing: 'fast', warnings: [] })
})

it('measures the CPU power, and parses the CPU quota of a container', () => {
  expect(measureCpuPower()).toBeGreaterThan(0)
  expect(['50000 100000', 'max 100000', '-1 100000', ' '].map(parseCpuQuota)).toEqual([
    0.5,
    Infinity,
    Infinity,
    Infinity,
  ])
})

it('gives only a new lab fast failover', async () => {
  expect((await resolveBuiltInCluster()).fastFailover).toBe(true)

  recordLab('fast')
  expect(await resolveBuiltInCluster()).not.toHaveProperty('fastFailover')
})

it('does not replace a lab that was built from a file', async () => {
  const addons = { manifests: ['/home/ada/shop.yaml'] }
  recordLab('fast', { addons, dns: { replicas: 3 } })

  expect(await fitBuiltInCluster(() => {})).toMatchObject({ addons, dns: { replicas: 3 } })
})

it('finds the lab to delete although its record is damaged, with and without a file', async () => {
  const file = join(root, 'cluster.yaml')
  const size = { controlPlanes: 3, workers: 2, balancers: 2, zones: 3 }
  writeFileSync(file, renderInitialClusterFile({ name: 'demo', ...size }))
  recordLab('fast')
  writeFileSync(getStateDir('demo', 'lab').cluster, '{"cluster": {"na')

  const options = { emit: () => {}, dryRun: true }
  await expect(down(undefined, options)).rejects.toBeInstanceOf(DryRun)
  await expect(down(file, options)).rejects.toBeInstanceOf(DryRun)
})
