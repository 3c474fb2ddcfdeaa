import { readdir, readFile, stat } from 'node:fs/promises'
import { join } from 'node:path'
import { isMapping } from '../../../base/merge.js'
import { sha256 } from '../../../base/sha256.js'
import { parseLooseDocuments } from '../../../config/loose-yaml.js'
import { readSecret } from '../../../config/secret.js'
import { hideSecrets, secretPlaceholder } from '../../../steps/edits/hide-secrets.js'
import type { Chart } from '../settings.js'

/** The arguments and values that are passed to helm for a chart. */
export interface ChartInput {
  args: string[]
  stdin: string
  /** Strings that no message may contain. */
  secrets: string[]
  /** Covers everything that determines the objects, but not the location of the files. */
  digest: string
  /** The same as data, for comparisons of single values. */
  parts: { source: unknown; files: unknown[]; values: unknown; secrets: Record<string, string> }
}

const withValue = (values: unknown, [key, ...rest]: readonly string[], value: string): unknown => {
  if (key === undefined) return value
  const parent = isMapping(values) ? values : {}
  return { ...parent, [key]: withValue(parent[key], rest, value) }
}

const hashTree = async (path: string): Promise<unknown> => {
  if (!(await stat(path)).isDirectory()) return sha256(await readFile(path))
  const names = (await readdir(path)).filter((name) => !name.startsWith('.git')).sort()
  return Promise.all(names.map(async (name) => [name, await hashTree(join(path, name))]))
}

const collectStrings = (value: unknown): string[] => {
  if (typeof value === 'object') return Object.values(value ?? {}).flatMap(collectStrings)
  return typeof value === 'string' ? [value] : []
}

const parseValues = (file: string): unknown[] =>
  parseLooseDocuments(file).map((document) => document.toJS({ maxAliasCount: 10_000 }))

/**
 * Any string in a values file can be a secret. Hiding short ones would make messages unreadable.
 */
const findPossibleSecrets = (documents: unknown): string[] =>
  collectStrings(documents).filter(({ length }) => length >= 6)

export const hasSecrets = ({ valuesFiles = [], secretValues = {} }: Chart): boolean =>
  valuesFiles.length + Object.keys(secretValues).length > 0

/** Reads the files and secrets of a chart. Throws secret-missing. */
export const readChartInput = async (entry: Chart): Promise<ChartInput> => {
  const {
    name,
    chart,
    repository,
    version,
    path,
    valuesFiles = [],
    values = {},
    secretValues = {},
  } = entry

  const secrets = Object.entries(secretValues).map(
    ([key, source]) =>
      [key, readSecret(source, `secretValues.${key} of the chart ${name}`)] as const,
  )
  const stdin = JSON.stringify(
    secrets.reduce<unknown>(
      (mergedValues, [key, value]) => withValue(mergedValues, key.split('.'), value),
      values,
    ),
  )
  const files = await Promise.all(valuesFiles.map((file) => readFile(file, 'utf8')))
  const documents = files.map(parseValues)
  const source = path ? await hashTree(path) : [chart, repository, version]

  return {
    args: [
      path ?? chart ?? '',
      ...(repository ? [`--repo=${repository}`] : []),
      ...(version ? [`--version=${version}`] : []),
      // helm reads this flag as a line of CSV.
      ...valuesFiles.map((file) => `--values="${file.replaceAll('"', '""')}"`),
      '--values=-',
    ],
    stdin,
    secrets: [...secrets.map(([, value]) => value), ...findPossibleSecrets(documents)],
    digest: sha256(JSON.stringify([source, files, stdin])),
    parts: { source, files: documents, values, secrets: Object.fromEntries(secrets) },
  }
}

export const withoutSecrets = (text: string, secrets: readonly string[]): string => {
  const encodings = secrets.flatMap((secret) => [
    secret,
    JSON.stringify(secret).slice(1, -1),
    Buffer.from(secret).toString('base64'),
  ])

  const redactedText = encodings
    .sort((a, b) => b.length - a.length)
    .reduce((rest, encoding) => rest.replaceAll(encoding, secretPlaceholder), text)
  return hideSecrets(redactedText).join('\n')
}
