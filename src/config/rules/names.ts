import { isIPv4 } from 'node:net'
import { getOrCreate } from '../../base/get-or-create.js'
import { errorAt, type FieldPath, type Finding, formatConfigPath } from '../finding.js'
import { machinePath, type Rule } from './rule.js'

/** Why a text is not an RFC 1123 label; undefined if it is one. */
export const explainInvalidLabel = (text: string): string | undefined => {
  if (text.length > 63) return `it has ${text.length} characters; the limit is 63`
  if (/^[a-z0-9]([a-z0-9-]*[a-z0-9])?$/.test(text)) return undefined
  if (/[A-Z]/.test(text)) return 'lower case letters only'

  const invalidCharacter = /[^a-z0-9-]/.exec(text)?.[0]
  return invalidCharacter === undefined
    ? 'it must start and end with a letter or digit'
    : `"${invalidCharacter}" is not allowed`
}

/**
 * Why a text is not a DNS name of at most `limit` characters (RFC 1123); undefined if it is one.
 */
export const explainInvalidDnsName = (text: string, limit = 253): string | undefined => {
  if (text.length > limit) return `it has ${text.length} characters; the limit is ${limit}`
  const part = text.split('.').find((candidate) => explainInvalidLabel(candidate) !== undefined)
  if (part === undefined) return undefined
  return part === ''
    ? 'it starts or ends with a dot, or has two dots in a row'
    : explainInvalidLabel(part)
}

/** The valid label that is most similar to a text. */
export const toDnsLabel = (text: string, fallback: string): string =>
  text
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .slice(0, 63)
    .replace(/^-+|-+$/g, '') || fallback

/** The valid DNS name that is most similar to a text. */
export const toDnsName = (text: string, fallback: string): string =>
  text
    .split('.')
    .flatMap((part) => toDnsLabel(part, '') || [])
    .join('.') || fallback

const validateLabel = (path: FieldPath, name: string, fallback: string): Finding[] => {
  const reason = explainInvalidLabel(name)
  if (reason === undefined) return []

  const suggestion = toDnsLabel(name, fallback)
  return [
    errorAt('invalid-name', path, {
      field: formatConfigPath(path),
      found: name,
      why: reason,
      suggestion,
    }),
  ]
}

const suggestMachineName = (name: string, fallback: string): string => {
  const dnsName = toDnsName(name, fallback)
  if (dnsName.length > 63) return toDnsLabel(dnsName.replace(/\..*/, ''), fallback)
  return isIPv4(dnsName) ? fallback : dnsName
}

export const clusterName: Rule = ({ cluster }) =>
  validateLabel(['metadata', 'name'], cluster.name, 'demo')

/**
 * The name becomes the value of the label kubernetes.io/hostname, which has at most 63 characters.
 */
export const machineNames: Rule = ({ cluster }) =>
  cluster.machines.flatMap(({ name }, i) => {
    const reason = isIPv4(name) ? 'it is an address' : explainInvalidDnsName(name, 63)
    if (reason === undefined) return []

    const path = machinePath(i, 'name')
    const suggestion = suggestMachineName(name, `machine-${i + 1}`)
    return [
      errorAt('invalid-name', path, {
        field: formatConfigPath(path),
        found: name,
        why: reason,
        suggestion,
      }),
    ]
  })

/** A zone becomes the value of a label, which allows more characters than a name. */
export const zoneNames: Rule = ({ cluster }) =>
  cluster.machines.flatMap(({ zone }, i) => {
    if (
      zone === undefined ||
      (zone.length <= 63 && /^[A-Za-z0-9]([A-Za-z0-9._-]*[A-Za-z0-9])?$/.test(zone))
    ) {
      return []
    }

    const field = formatConfigPath(machinePath(i, 'zone'))
    const reason = 'a Kubernetes label has up to 63 letters, digits, hyphens, dots and underscores'
    return [
      errorAt('invalid-name', machinePath(i, 'zone'), {
        field,
        found: zone,
        why: reason,
        suggestion: toDnsLabel(zone, 'a'),
      }),
    ]
  })

export const uniqueNames: Rule = ({ cluster }) => {
  const firstIndexes = new Map<string, number>()

  return cluster.machines.flatMap(({ name }, i) => {
    const firstIndex = getOrCreate(firstIndexes, name, () => i)
    return firstIndex < i
      ? [
          errorAt('duplicate-machine-name', machinePath(i, 'name'), {
            name,
            other: formatConfigPath(machinePath(firstIndex)),
          }),
        ]
      : []
  })
}
