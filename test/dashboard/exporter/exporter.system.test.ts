import { spawnSync } from 'node:child_process'
import { describe, expect, it } from 'vitest'
import { renderMetrics } from '../../../src/dashboard/exporter/exporter.js'
import { freshMs, sampleSnapshot } from '../support/sample.js'

describe('the metrics', () => {
  const sample = sampleSnapshot(0)

  it('pass promtool, also with any text from the cluster', async () => {
    const leases = {
      atMs: 0,
      staleAtMs: freshMs,
      items: [{ name: 'a', holder: '"} 1\nforged \\', transitions: 0 }],
    }

    const input = await renderMetrics({ ...sample, leases }, 0, false)

    expect(input).not.toMatch(/^forged/m)
    expect(spawnSync('promtool', ['check', 'metrics'], { input, encoding: 'utf8' })).toMatchObject({
      status: 0,
      stdout: '',
      stderr: '',
    })
  })
})
