import { existsSync, readFileSync } from 'node:fs'
import { parseDocument } from 'yaml'
import { reasonOf } from '../../base/reason.js'
import { addonDefaults, type Chart } from '../../model/settings/addons.js'
import { type FieldPath, type Finding, pathText, wrong } from '../finding.js'
import { manifestObjects } from '../manifest.js'
import type { Rule } from './rule.js'

const at = (...path: FieldPath): FieldPath => ['spec', 'addons', ...path]

/** Reports what `parse` throws. `settingFiles` reports a file that cannot be read. */
const parsing = (field: FieldPath, path: string, parse: (text: string) => Finding[]): Finding[] => {
  try {
    return parse(readFileSync(path, 'utf8'))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall) return []
    return [wrong('unreadable-referenced-file', field, { field: pathText(field), path, reason: reasonOf(error) })]
  }
}

export const addonManifests: Rule = ({ cluster }) => {
  const seen = new Set<string>()
  return (cluster.addons?.manifests ?? []).flatMap((path, i) =>
    parsing(at('manifests', i), path, (text) =>
      manifestObjects(text).flatMap(({ kind, metadata: { name, namespace = addonDefaults.namespace } }) => {
        const key = `${kind} ${namespace}/${name}`
        if (seen.has(key)) return [wrong('addon-repeated', at('manifests', i), { of: `${kind} ${name}` })]
        seen.add(key)
        return []
      }),
    ),
  )
}

const sourceFault = ({ chart, path, repository, version }: Chart): string | undefined => {
  if (path !== undefined) {
    if (chart ?? repository ?? version) return 'it has path, which excludes chart, repository and version'
    return existsSync(path) && !path.endsWith('.tgz') && !existsSync(`${path}/Chart.yaml`) ? `${path} has no Chart.yaml` : undefined
  }
  if (chart === undefined) return 'it has neither chart nor path'
  if (chart.includes('/') === (repository !== undefined))
    return repository ? `with repository, chart is only a name, not ${chart}` : `nothing says which repository has ${chart}`
  return /^v?\d+\.\d+\.\d+([-+][\w.+-]+)?$/.test(version ?? '') ? undefined : 'it has no exact version, such as 1.2.3'
}

const requireYaml = (text: string): Finding[] => {
  const [error] = parseDocument(text, { uniqueKeys: false }).errors
  // Further lines quote the file, which can contain secrets.
  if (error && error.code !== 'MULTIPLE_DOCS') throw new Error(error.message.split('\n')[0])
  return []
}

export const addonCharts: Rule = ({ cluster }) => {
  const charts = cluster.addons?.charts ?? []
  const names = charts.map(({ name, namespace = addonDefaults.namespace }) => `${namespace}/${name}`)
  return charts.flatMap((chart, i) => {
    const reason = sourceFault(chart)
    return [
      ...(reason ? [wrong('chart-source-unclear', at('charts', i), { name: chart.name, reason })] : []),
      ...(names.indexOf(names[i] ?? '') < i ? [wrong('addon-repeated', at('charts', i, 'name'), { of: `the release ${names[i]}` })] : []),
      ...(chart.valuesFiles ?? []).flatMap((path, n) => parsing(at('charts', i, 'valuesFiles', n), path, requireYaml)),
    ]
  })
}

export const policiesNeedRouted: Rule = ({ cluster: { addons, network } }) =>
  addons?.networkPolicies && network.plugin.kind !== 'routed' ? [wrong('policies-need-routed', at('networkPolicies'), {})] : []
