import { existsSync, readFileSync } from 'node:fs'
import { describeError } from '../../base/reason.js'
import { type FieldPath, type Finding, pathText, wrong } from '../../config/finding.js'
import { looseDocuments } from '../../config/loose-yaml.js'
import { addonObjects } from '../../config/manifest.js'
import { manifestFile } from '../../config/rules/files.js'
import type { Rule } from '../../config/rules/rule.js'
import { isMapping } from '../../config/walk.js'
import { addonDefaults, type Chart } from './settings.js'

const at = (...path: FieldPath): FieldPath => ['spec', 'addons', ...path]

/** Reports what `parse` throws. `settingFiles` reports a file that cannot be read. */
const parsing = (field: FieldPath, path: string, parse: (text: string) => Finding[]): Finding[] => {
  try {
    return parse(readFileSync(path, 'utf8'))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall) return []

    return [
      wrong('unreadable-referenced-file', field, {
        field: pathText(field),
        path,
        reason: describeError(error),
      }),
    ]
  }
}

export const addonManifests: Rule = ({ cluster }) => {
  const seen = new Set<string>()
  return (cluster.addons?.manifests ?? []).flatMap((path, i) => {
    const unusable = manifestFile(at('manifests', i), path)
    if (unusable.length > 0) return unusable

    return parsing(at('manifests', i), path, (text) =>
      addonObjects(text).flatMap(
        ({ apiVersion, kind, metadata: { name, namespace = addonDefaults.namespace } }) => {
          const key = `${apiVersion.replace(/[^/]*$/, '')}${kind} ${namespace}/${name}`
          if (seen.has(key)) {
            return [wrong('addon-repeated', at('manifests', i), { of: `${kind} ${name}` })]
          }

          seen.add(key)
          return []
        },
      ),
    )
  })
}

const sourceFault = ({ chart, path, repository, version }: Chart): string | undefined => {
  if (path !== undefined) {
    if (chart ?? repository ?? version) {
      return 'it has path, which excludes chart, repository and version'
    }

    return existsSync(path) && !path.endsWith('.tgz') && !existsSync(`${path}/Chart.yaml`)
      ? `${path} has no Chart.yaml`
      : undefined
  }

  if (chart === undefined) return 'it has neither chart nor path'
  if (chart.includes('/') === (repository !== undefined)) {
    return repository
      ? `with repository, chart is only a name, not ${chart}`
      : `nothing says which repository has ${chart}`
  }

  return /^v?\d+\.\d+\.\d+([-+][\w.+-]+)?$/.test(version ?? '')
    ? undefined
    : 'it has no exact version, such as 1.2.3'
}

const requireYaml = (text: string): Finding[] => {
  looseDocuments(text)
  return []
}

const leadsIntoList = (values: unknown, [key, ...rest]: readonly string[]): boolean =>
  key !== undefined &&
  (Array.isArray(values) || (isMapping(values) && leadsIntoList(values[key], rest)))

/**
 * A chart ignores a value that it does not know, and uses its default password. So the further
 * syntax of helm --set is refused.
 */
const secretNames = (field: FieldPath, { values, secretValues = {} }: Chart): Finding[] =>
  Object.keys(secretValues)
    .filter((name) => /[[\]\\"'=,]/.test(name) || leadsIntoList(values, name.split('.')))
    .map((name) =>
      wrong('wrong-type', [...field, name], {
        field: `a key of ${pathText(field)}`,
        expected: 'names joined by dots',
        found: name,
        about: 'for an item of a list or a name with a dot, use a file in valuesFiles',
      }),
    )

export const addonCharts: Rule = ({ cluster }) => {
  const charts = cluster.addons?.charts ?? []
  const names = charts.map(
    ({ name, namespace = addonDefaults.namespace }) => `${namespace}/${name}`,
  )

  return charts.flatMap((chart, i) => {
    const reason = sourceFault(chart)
    return [
      ...(reason
        ? [wrong('chart-source-unclear', at('charts', i), { name: chart.name, reason })]
        : []),
      ...(names.indexOf(names[i] ?? '') < i
        ? [wrong('addon-repeated', at('charts', i, 'name'), { of: `the release ${names[i]}` })]
        : []),
      ...secretNames(at('charts', i, 'secretValues'), chart),
      ...(chart.valuesFiles ?? []).flatMap((path, n) =>
        parsing(at('charts', i, 'valuesFiles', n), path, requireYaml),
      ),
    ]
  })
}

export const policiesNeedRouted: Rule = ({ cluster: { addons, network } }) =>
  addons?.networkPolicies && network.plugin.kind !== 'routed'
    ? [wrong('policies-need-routed', at('networkPolicies'), {})]
    : []
