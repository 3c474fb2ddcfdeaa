/** The part of the surface that no type describes: what users see while quorate runs. */
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/** The groups of each match in the source files below a directory. */
const matchesIn = (directory: string, pattern: RegExp): { file: string; groups: string[] }[] =>
  readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((file) => /\.(ts|pl)$/.test(file))
    .flatMap((file) =>
      [...readFileSync(join(directory, file), 'utf8').matchAll(pattern)].map(([, ...groups]) => ({
        file,
        groups,
      })),
    )

/** Labels whose values are words of quorate, not names from the cluster. */
const wordLabels = ['component', 'part', 'status']

/** What the exporter prints for a snapshot with every part. */
const exporterMetrics = async (root: string): Promise<string[]> => {
  const files = [
    'src/dashboard/exporter/exporter.ts',
    'src/dashboard/exporter/metrics.ts',
    'test/dashboard/sample.ts',
  ]

  const [{ metricsText }, { metricsOf }, { sampleSnapshot }] = await Promise.all(
    files.map((file) => import(join(root, file))),
  )
  const empty = metricsOf(sampleSnapshot(0), 0).find(({ rows }) => rows.length === 0)
  if (empty) throw new Error(`the sample snapshot has no value for the metric ${empty.name}`)

  const text: string = await metricsText(sampleSnapshot(0), 0, false)
  return [...text.matchAll(/^(\w+)(.*)/gm)].flatMap(([, name, rest]) => [
    `metric exporter ${name}`,
    ...[...rest.matchAll(/(\w+)="([^"]*)"/g)].flatMap(([, label, value]) => [
      `metric exporter ${name} ${label}`,
      ...(wordLabels.includes(label) ? [`metric exporter ${name} ${label}=${value}`] : []),
    ]),
  ])
}

/**
 * The ports of the scrape configuration, and the labels that it gives to all metrics of a target.
 */
const scrapeJobs = async (root: string): Promise<string[]> => {
  const files = ['src/features/metrics/monitoring/prometheus.ts', 'test/demo.ts']
  const [{ prometheusConfig }, { demo }] = await Promise.all(
    files.map((file) => import(join(root, file))),
  )

  return prometheusConfig({ ...demo, metrics: { enabled: true } }, 'localhost:8407')
    .scrape_configs.flatMap(({ static_configs }) => static_configs)
    .flatMap(({ targets: [target], labels }) =>
      [`:${target.split(':')[1]}`, ...Object.keys(labels)].map(
        (word) => `job ${labels.job} ${word}`,
      ),
    )
}

/** Metrics with their labels, scrape jobs and routes. */
export const monitoringOf = async (root: string): Promise<string[]> => [
  ...(await exporterMetrics(root)),
  ...matchesIn(join(root, 'guest/services'), /\bgauge\('(\w+)'(.*)/g).flatMap(
    ({ groups: [name, rest] }) => [
      `metric machine quorate_${name}`,
      ...[...rest.matchAll(/(\w+)="/g)].map(
        ([, label]) => `metric machine quorate_${name} ${label}`,
      ),
    ],
  ),
  ...(await scrapeJobs(root)),
  ...matchesIn(join(root, 'src/dashboard'), /\bapp\.(\w+)\('(\/[^']*)'/g).map(
    ({ file, groups: [method, path] }) =>
      `route ${file.split(/[/.]/)[0]} ${method} ${path.replace(/:\w+/g, '*')}`,
  ),
]

/**
 * The line for the id of a step, without the machine or file that follows its name. A gate is
 * followed by the step that waits for it.
 */
export const stepLine = (id: string): string =>
  `step ${id.startsWith('gate/') ? 'gate' : id.split('/', 2).join('/')}`

/** The phases of all trees, and the steps that commands report outside of a tree. */
export const stepsOf = async (root: string): Promise<string[]> => {
  const { phaseIds } = await import(join(root, 'src/plan/phase-ids.ts'))
  const found = (pattern: RegExp): string[] =>
    matchesIn(join(root, 'src'), pattern).map(({ groups: [id] }) => id)

  return [
    ...phaseIds,
    ...found(/\bmaintenanceStages\(\s*'([\w-]+)'/g).map((id) => `${id}/machine`),
    ...found(
      /(?:\bstep(?::| =)(?: \{\s+id:)?|\bshownStep\(\s*[\w.]*emit,(?:\s*[\w.]+ \?)?)\s*['`]([a-z/-]+)['$]/g,
    ),
    ...found(/`(gate\/)\$/g),
  ].map(stepLine)
}
