/** The part of the surface that no type describes: what users see while quorate runs. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { renderMetrics } from '../../../src/dashboard/exporter/exporter.js'
import { metricsOf } from '../../../src/dashboard/exporter/metrics.js'
import { prometheusConfig } from '../../../src/features/metrics/monitoring/prometheus.js'
import { sampleSnapshot } from '../../dashboard/support/sample.js'
import { demo } from '../../support/demo.js'

const root = join(import.meta.dirname, '../../..')

/** The groups of each match in the source files below a directory. */
const findMatches = (directory: string, pattern: RegExp): { file: string; groups: string[] }[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((file) => /\.(ts|pl)$/.test(file))
    .flatMap((file) =>
      [...readFileSync(join(directory, file), 'utf8').matchAll(pattern)].map(([, ...groups]) => ({
        file,
        groups,
      })),
    )

/** Labels whose values quorate defines, as opposed to names from the cluster. */
const enumLabels = ['component', 'part', 'status']

/** What the exporter prints for a snapshot with every part. */
const listExporterMetrics = async (): Promise<string[]> => {
  const emptyMetric = metricsOf(sampleSnapshot(0), 0).find(({ rows }) => rows.length === 0)
  if (emptyMetric) {
    throw new Error(`the sample snapshot has no value for the metric ${emptyMetric.name}`)
  }

  const text: string = await renderMetrics(sampleSnapshot(0), 0, false)
  return [...text.matchAll(/^(\w+)(.*)/gm)].flatMap(([, name, rest]) => [
    `metric exporter ${name}`,
    ...[...rest.matchAll(/(\w+)="([^"]*)"/g)].flatMap(([, label, value]) => [
      `metric exporter ${name} ${label}`,
      ...(enumLabels.includes(label) ? [`metric exporter ${name} ${label}=${value}`] : []),
    ]),
  ])
}

/**
 * The ports of the scrape configuration, and the labels that it gives to all metrics of a target.
 */
const listScrapeJobs = (): string[] =>
  prometheusConfig({ ...demo, metrics: { enabled: true } }, 'localhost:8407')
    .scrape_configs.flatMap(({ static_configs }) => static_configs)
    .flatMap(({ targets: [target], labels }) =>
      [`:${target.split(':')[1]}`, ...Object.keys(labels)].map(
        (portOrLabel) => `job ${labels.job} ${portOrLabel}`,
      ),
    )

/** The HTTP routes that a source directory registers, without the names of their parameters. */
const listRoutes = (server: string, directory: string): string[] =>
  findMatches(directory, /\bapp\.(\w+)\('(\/[^']*)'/g).map(
    ({ groups: [method, path] }) => `route ${server} ${method} ${path.replace(/:\w+/g, '*')}`,
  )

/** Metrics with their labels, scrape jobs and routes. */
export const listMonitoringSurface = async (): Promise<string[]> => [
  ...(await listExporterMetrics()),
  ...findMatches(join(root, 'guest/services'), /\bgauge\('(\w+)'(.*)/g).flatMap(
    ({ groups: [name, rest] }) => [
      `metric machine quorate_${name}`,
      ...[...rest.matchAll(/(\w+)="/g)].map(
        ([, label]) => `metric machine quorate_${name} ${label}`,
      ),
    ],
  ),
  ...listScrapeJobs(),
  ...listRoutes('dashboard', join(root, 'src/dashboard/server')),
  ...listRoutes('exporter', join(root, 'src/dashboard/exporter')),
]
