// Validation rules for `spec.addons` in the cluster file.

import { existsSync, readFileSync } from 'node:fs'
import { describeError } from '../../base/describe-error.js'
import { isMapping } from '../../base/merge.js'
import { errorAt, type FieldPath, type Finding, formatConfigPath } from '../../config/finding.js'
import { parseLooseDocuments } from '../../config/loose-yaml.js'
import { parseAddonObjects } from '../../config/manifest.js'
import { validateManifestFile } from '../../config/rules/files.js'
import type { Rule } from '../../config/rules/rule.js'
import { addonDefaults, type Chart } from './settings.js'

const addonsPath = (...path: FieldPath): FieldPath => ['spec', 'addons', ...path]

/** Reports what `parse` throws. Ignores I/O errors, which the `settingFiles` rule reports. */
const validateFile = (
  field: FieldPath,
  path: string,
  parse: (text: string) => Finding[],
): Finding[] => {
  try {
    return parse(readFileSync(path, 'utf8'))
  } catch (error) {
    if ((error as NodeJS.ErrnoException).syscall) return []

    return [
      errorAt('unreadable-referenced-file', field, {
        field: formatConfigPath(field),
        path,
        reason: describeError(error),
      }),
    ]
  }
}

/** Every manifest must be readable, and no object may be declared twice. */
export const addonManifests: Rule = ({ cluster }) => {
  const objectKeys = new Set<string>()
  return (cluster.addons?.manifests ?? []).flatMap((path, i) => {
    const fileFindings = validateManifestFile(addonsPath('manifests', i), path)
    if (fileFindings.length > 0) return fileFindings

    return validateFile(addonsPath('manifests', i), path, (text) =>
      parseAddonObjects(text).flatMap(
        ({ apiVersion, kind, metadata: { name, namespace = addonDefaults.namespace } }) => {
          const key = `${apiVersion.replace(/[^/]*$/, '')}${kind} ${namespace}/${name}`
          if (objectKeys.has(key)) {
            return [
              errorAt('addon-repeated', addonsPath('manifests', i), { of: `${kind} ${name}` }),
            ]
          }

          objectKeys.add(key)
          return []
        },
      ),
    )
  })
}

const findSourceError = ({ chart, path, repository, version }: Chart): string | undefined => {
  if (path !== undefined) {
    if (chart ?? repository ?? version) {
      return 'it has path, which excludes chart, repository and version'
    }

    const isMissingChartYaml =
      existsSync(path) && !path.endsWith('.tgz') && !existsSync(`${path}/Chart.yaml`)
    return isMissingChartYaml ? `${path} has no Chart.yaml` : undefined
  }

  if (chart === undefined) return 'it has neither chart nor path'

  // REPO/NAME and oci:// charts name their repository. Only a bare name needs `repository`.
  const namesItsRepository = chart.includes('/')
  const hasRepositoryField = repository !== undefined
  if (namesItsRepository === hasRepositoryField) {
    return repository
      ? `with repository, chart is only a name, not ${chart}`
      : `nothing says which repository has ${chart}`
  }

  const isExactVersion = /^v?\d+\.\d+\.\d+([-+][\w.+-]+)?$/.test(version ?? '')
  return isExactVersion ? undefined : 'it has no exact version, such as 1.2.3'
}

const requireYaml = (text: string): Finding[] => {
  parseLooseDocuments(text)
  return []
}

const leadsIntoList = (values: unknown, [key, ...rest]: readonly string[]): boolean =>
  key !== undefined &&
  (Array.isArray(values) || (isMapping(values) && leadsIntoList(values[key], rest)))

const secretKeyHint = 'for an item of a list or a name with a dot, use a file in valuesFiles'

/**
 * Accepts only dotted names as keys of `secretValues`, not the rest of the `helm --set` syntax. A
 * chart would ignore such a key as an unknown value, and use its default password.
 */
const validateSecretKeys = (field: FieldPath, { values, secretValues = {} }: Chart): Finding[] =>
  Object.keys(secretValues)
    .filter((name) => /[[\]\\"'=,]/.test(name) || leadsIntoList(values, name.split('.')))
    .map((name) =>
      errorAt('wrong-type', [...field, name], {
        field: `a key of ${formatConfigPath(field)}`,
        expected: 'names joined by dots',
        found: name,
        about: secretKeyHint,
        hint: secretKeyHint,
      }),
    )

export const addonCharts: Rule = ({ cluster }) => {
  const charts = cluster.addons?.charts ?? []
  const names = charts.map(
    ({ name, namespace = addonDefaults.namespace }) => `${namespace}/${name}`,
  )

  return charts.flatMap((chart, i) => {
    const findings: Finding[] = []

    const reason = findSourceError(chart)
    if (reason) {
      findings.push(
        errorAt('chart-source-unclear', addonsPath('charts', i), { name: chart.name, reason }),
      )
    }

    const isDuplicate = names.indexOf(names[i] ?? '') < i
    if (isDuplicate) {
      findings.push(
        errorAt('addon-repeated', addonsPath('charts', i, 'name'), {
          of: `the release ${names[i]}`,
        }),
      )
    }

    findings.push(...validateSecretKeys(addonsPath('charts', i, 'secretValues'), chart))
    for (const [fileIndex, path] of (chart.valuesFiles ?? []).entries()) {
      findings.push(
        ...validateFile(addonsPath('charts', i, 'valuesFiles', fileIndex), path, requireYaml),
      )
    }

    return findings
  })
}

export const policiesNeedRouted: Rule = ({ cluster: { addons, network } }) =>
  addons?.networkPolicies && network.plugin.kind !== 'routed'
    ? [errorAt('policies-need-routed', addonsPath('networkPolicies'), {})]
    : []
