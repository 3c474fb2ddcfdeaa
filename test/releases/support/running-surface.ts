/** The part of the surface that no type describes: what users see while quorate runs. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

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
const listExporterMetrics = async (root: string): Promise<string[]> => {
  const files = [
    'src/dashboard/exporter/exporter.ts',
    'src/dashboard/exporter/metrics.ts',
    'test/dashboard/support/sample.ts',
  ]

  const [{ renderMetrics }, { metricsOf }, { sampleSnapshot }] = await Promise.all(
    files.map((file) => import(join(root, file))),
  )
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
const listScrapeJobs = async (root: string): Promise<string[]> => {
  const files = ['src/features/metrics/monitoring/prometheus.ts', 'test/support/demo.ts']
  const [{ prometheusConfig }, { demo }] = await Promise.all(
    files.map((file) => import(join(root, file))),
  )

  return prometheusConfig({ ...demo, metrics: { enabled: true } }, 'localhost:8407')
    .scrape_configs.flatMap(({ static_configs }) => static_configs)
    .flatMap(({ targets: [target], labels }) =>
      [`:${target.split(':')[1]}`, ...Object.keys(labels)].map(
        (portOrLabel) => `job ${labels.job} ${portOrLabel}`,
      ),
    )
}

/** The HTTP routes that a source directory registers, without the names of their parameters. */
const listRoutes = (server: string, directory: string): string[] =>
  findMatches(directory, /\bapp\.(\w+)\('(\/[^']*)'/g).map(
    ({ groups: [method, path] }) => `route ${server} ${method} ${path.replace(/:\w+/g, '*')}`,
  )

/** Metrics with their labels, scrape jobs and routes. */
export const listMonitoringSurface = async (root: string): Promise<string[]> => [
  ...(await listExporterMetrics(root)),
  ...findMatches(join(root, 'guest/services'), /\bgauge\('(\w+)'(.*)/g).flatMap(
    ({ groups: [name, rest] }) => [
      `metric machine quorate_${name}`,
      ...[...rest.matchAll(/(\w+)="/g)].map(
        ([, label]) => `metric machine quorate_${name} ${label}`,
      ),
    ],
  ),
  ...(await listScrapeJobs(root)),
  ...listRoutes('dashboard', join(root, 'src/dashboard/server')),
  ...listRoutes('exporter', join(root, 'src/dashboard/exporter')),
]

/**
 * The line for the id of a step, without the machine or file that follows its name. A gate is
 * followed by the step that waits for it.
 */
export const toStepLine = (id: string): string =>
  `step ${id.startsWith('gate/') ? 'gate' : id.split('/', 2).join('/')}`

/** The phases of all trees, and the steps that commands report outside of a tree. */
export const listStepSurface = async (root: string): Promise<string[]> => {
  const { phaseIds } = await import(join(root, 'src/plan/phase-ids.ts'))
  const findIds = (pattern: RegExp): string[] =>
    findMatches(join(root, 'src'), pattern).map(({ groups: [id] }) => id)

  return [
    ...phaseIds,
    ...findIds(/\bmaintenanceStages\(\s*'([\w-]+)'/g).map((id) => `${id}/machine`),
    ...findIds(
      /(?:\bstep(?::| =)(?: \{\s+id:)?|\bshownStep\(\s*[\w.]*emit,(?:\s*[\w.]+ \?)?)\s*['`]([a-z/-]+)['$]/g,
    ),
    ...findIds(/`(gate\/)\$/g),
  ].map(toStepLine)
}
