import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { parse } from 'yaml'
import { renderInitialClusterFile } from '../../../src/config/init.js'
import { type MetricsConfigRequest, metricsConfig } from '../../../src/features/metrics/operate.js'
import { problemCodes } from '../../../src/model/problem-codes.js'
import { newStateForEachTest, root } from '../../operate/support/state-root.js'

newStateForEachTest()

const exporter = '127.0.0.1:8407'
const getOutputDir = (): string => join(root, 'monitoring')

/**
 * The cluster has no spec.metrics, so nothing connects to it. test/machines/features/metrics.test.ts reads
 * the token.
 */
const write = (request: Partial<MetricsConfigRequest>) => {
  const file = join(root, 'prod.yaml')
  writeFileSync(
    file,
    renderInitialClusterFile({
      name: 'prod',
      controlPlanes: 3,
      workers: 2,
      balancers: 2,
      zones: 3,
    }),
  )

  return metricsConfig(
    file,
    { out: getOutputDir(), ...request },
    { emit: () => {}, signal: new AbortController().signal },
  )
}

const read = (name: string): string => readFileSync(join(getOutputDir(), name), 'utf8')

describe('quorate metrics config', () => {
  it('scrapes only the exporter of a cluster without spec.metrics, and replaces its own files', async () => {
    await write({ exporter: '[::1]:1' })
    await write({ exporter, runbookUrl: 'https://docs.example/codes.md' })

    expect(readdirSync(getOutputDir()).sort()).toEqual(['prometheus.yml', 'quorate-rules.yml'])
    expect(parse(read('prometheus.yml')).scrape_configs).toMatchObject([
      {
        static_configs: [
          { targets: [exporter], labels: { job: 'quorate-exporter', cluster: 'prod' } },
        ],
      },
    ])
    expect(read('quorate-rules.yml')).toContain('https://docs.example/codes.md#q5951-')
  })

  it('links to a file that exists, by default', async () => {
    await write({ exporter })
    expect(existsSync(new URL(/file:[^#]+/.exec(read('quorate-rules.yml'))?.[0] ?? ''))).toBe(true)
  })

  it.each([
    [{}, 'metrics-not-enabled'],
    [{ exporter: `http://${exporter}/metrics` }, 'invalid-usage'],
    [{ exporter: '127.0.0.1:84070' }, 'invalid-usage'],
    [{ exporter, runbookUrl: 'docs/codes.md' }, 'invalid-usage'],
    [{ exporter, runbookUrl: 'https://docs.example/{{.}}' }, 'invalid-usage'],
  ] as const)('writes nothing for %o', async (request, name) => {
    await expect(write(request)).rejects.toMatchObject({ problem: { code: problemCodes[name] } })
    expect(existsSync(getOutputDir())).toBe(false)
  })

  it("leaves somebody else's prometheus.yml alone", async () => {
    mkdirSync(getOutputDir())
    writeFileSync(join(getOutputDir(), 'prometheus.yml'), 'global: {}\n')

    await expect(write({ exporter })).rejects.toMatchObject({
      problem: { code: problemCodes['prometheus-config-exists'] },
    })
    expect([readdirSync(getOutputDir()), read('prometheus.yml')]).toEqual([
      ['prometheus.yml'],
      'global: {}\n',
    ])
  })

  it('names a directory that it cannot create', async () => {
    writeFileSync(getOutputDir(), '')
    await expect(write({ exporter })).rejects.toMatchObject({
      problem: { code: problemCodes['file-access-failed'] },
    })
  })
})
