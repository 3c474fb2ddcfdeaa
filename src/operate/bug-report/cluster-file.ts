// Redacts a cluster file for a bug report. It works by allowlist: a key or value is replaced with
// the `hidden` placeholder unless it is known to be public, that is, safe to share.

import { parse, stringify } from 'yaml'
import { z } from 'zod'
import { isMapping } from '../../base/merge.js'
import { discardError } from '../../base/trace.js'
import { fieldTable } from '../../config/fields.js'
import type { FieldPath } from '../../config/finding.js'
import { wireSchema } from '../../config/v1alpha1.js'
import { getSchemaAt } from '../../config/walk.js'
import { filterUrl, hidden, isQuantity } from '../../log-filter/tokens.js'

/**
 * Text fields with names, addresses, versions or URLs. A new field is hidden until it is listed.
 */
const publicFields = [
  /^metadata\.name$/,
  /^spec\.(?:kubernetesVersion|proxy\.url|backup\.folder|etcd\.external\.endpoints|loadBalancer\.addressPool)$/,
  /^spec\.endpoint\.(?:address|ipv6Address|name|extraNames|also|also\.address)$/,
  /^spec\.network\.(?:(?:ipv6\.)?\w+Subnet|zoneSubnets\..+|dnsDomain|nodePortRange)$/,
  /^spec\.dns\.(?:upstreams|stubDomains\..+|resources\..+)$/,
  /^spec\.registries\..+\.mirrors$/,
  /^spec\.firewall\.ports\.(?:port|from)$/,
  /^spec\.addons\.charts\.(?:name|namespace|version|chart|repository)$/,
  /^spec\.machines\.(?:name|address|ipv6Address|zone|keep\.kubeletVersion)$/,
]

/** Mappings whose keys are flags or settings of a component. */
const componentSettings = /\.(?:extraArgs|(?:kubelet|kubeProxy)\.config)(?:\.|$)/

/** Other mappings whose keys are public. */
const publicMappings =
  /^spec\.(?:registries|network\.zoneSubnets|dns\.(?:stubDomains|resources\.\w+)|machines\.labels)$/

const nameOrAddress = /^(?:[\w./-]+(?::\d{1,5})?|[\da-f]*:[\da-f]*:[\da-f:]*(?:\/\d+)?)$/
const booleanOrFeatureGates = /^(?:true|false|(?:\w+=(?:true|false),?)+)$/
const numericSetting = /^v$|max|count|bytes|size|port$|qps|burst|interval|timeout|percent|seconds/i

const formatPath = (path: FieldPath): string =>
  path.filter((part) => typeof part === 'string').join('.')

const filterSetting = (name: string, value: unknown): unknown => {
  if (typeof value === 'object') return hidden

  const text = String(value)
  const isLimit = numericSetting.test(name) && /^\d+$/.test(text)
  return isLimit || booleanOrFeatureGates.test(text) || isQuantity(text) ? value : hidden
}

const filterMapping = (
  file: unknown,
  mapping: Record<string, unknown>,
  path: FieldPath,
): unknown => {
  const schema = getSchemaAt(wireSchema, file, path)
  const field = formatPath(path)
  const hasPublicKeys =
    schema instanceof z.ZodRecord && (componentSettings.test(field) || publicMappings.test(field))
  if (!hasPublicKeys && !(schema instanceof z.ZodObject)) return hidden

  const entries = Object.entries(mapping).map(([key, value]) => {
    // In { a: b,c }, YAML reads the end of a value as a key without a value, so such a key may be
    // part of a secret.
    const isPublic =
      schema instanceof z.ZodObject
        ? Object.hasOwn(schema.shape, key)
        : nameOrAddress.test(key) && value !== null

    return isPublic ? [key, filterField(file, value, [...path, key])] : [hidden, hidden]
  })

  return Object.fromEntries(entries)
}

const filterField = (file: unknown, value: unknown, path: FieldPath): unknown => {
  if (isMapping(value)) return filterMapping(file, value, path)

  const schema = getSchemaAt(wireSchema, file, path)
  if (Array.isArray(value) && schema instanceof z.ZodArray) {
    return value.map((item, index) => filterField(file, item, [...path, index]))
  }

  const field = formatPath(path)
  if (componentSettings.test(field)) return filterSetting(String(path.at(-1)), value)

  const hasNoFreeText = [z.ZodEnum, z.ZodLiteral, z.ZodBoolean, z.ZodNumber].some(
    (type) => schema instanceof type,
  )
  if (schema && hasNoFreeText && z.safeParse(schema, value).success) return value

  const isPublic = publicFields.some((pattern) => pattern.test(field))
  if (typeof value === 'object' || !isPublic) return hidden
  if (nameOrAddress.test(String(value))) return value

  return filterUrl(String(value)) ?? hidden
}

/** Keeps the indentation of each line, and its key if the schema has a field of that name. */
const outlineFile = (text: string): string => {
  const fieldNames = new Set(fieldTable().flatMap((row) => row.path.split(/\W+/)))

  const lines = text.split('\n').map((line) => {
    const [, indentation = '', key] = /^(\s*(?:- )*)(?:(\w+):(?=\s|$))?/.exec(line) ?? []
    return key !== undefined && fieldNames.has(key) ? `${indentation}${key}:` : indentation
  })

  return lines.join('\n')
}

/** Builds a new cluster file from the fields that are known to be safe. `text` can be invalid. */
export const filterClusterFile = (text: string): string => {
  let file: unknown
  try {
    file = parse(text, { merge: true, logLevel: 'error' })
  } catch (error) {
    discardError(error)
    // Drop the error, because it quotes the file. The report still gets its position, from the
    // attempt to load the file.
    return outlineFile(text)
  }

  return stringify(filterField(file, file, []))
}
