import { isIPv4 } from 'node:net'
import { type FieldPath, type Finding, pathText, wrong } from '../finding.js'
import { machinePath, type Rule } from './rule.js'

/** Why a text is not an RFC 1123 label; undefined if it is one. */
export const labelFault = (text: string): string | undefined => {
  if (text.length > 63) return `it has ${text.length} characters; the limit is 63`
  if (/^[a-z0-9]([a-z0-9-]*[a-z0-9])?$/.test(text)) return undefined
  if (/[A-Z]/.test(text)) return 'lower case letters only'

  const odd = /[^a-z0-9-]/.exec(text)?.[0]
  return odd === undefined
    ? 'it must start and end with a letter or digit'
    : `"${odd}" is not allowed`
}

/**
 * Why a text is not a DNS name of at most `limit` characters (RFC 1123); undefined if it is one.
 */
export const dnsNameFault = (text: string, limit = 253): string | undefined => {
  if (text.length > limit) return `it has ${text.length} characters; the limit is ${limit}`
  const part = text.split('.').find((one) => labelFault(one) !== undefined)
  if (part === undefined) return undefined
  return part === '' ? 'it starts or ends with a dot, or has two dots in a row' : labelFault(part)
}

/** The valid label that is most similar to a text. */
export const labelFrom = (text: string, otherwise: string): string =>
  text
    .toLowerCase()
    .replace(/[^a-z0-9]+/g, '-')
    .slice(0, 63)
    .replace(/^-+|-+$/g, '') || otherwise

/** The valid DNS name that is most similar to a text. */
export const dnsNameFrom = (text: string, otherwise: string): string =>
  text
    .split('.')
    .flatMap((part) => labelFrom(part, '') || [])
    .join('.') || otherwise

const label = (path: FieldPath, found: string, otherwise: string): Finding[] => {
  const why = labelFault(found)
  return why === undefined
    ? []
    : [
        wrong('invalid-name', path, {
          field: pathText(path),
          found,
          why,
          suggestion: labelFrom(found, otherwise),
        }),
      ]
}

export const clusterName: Rule = ({ cluster }) => label(['metadata', 'name'], cluster.name, 'demo')

/**
 * The name becomes the value of the label kubernetes.io/hostname, which has at most 63 characters.
 */
export const machineNames: Rule = ({ cluster }) =>
  cluster.machines.flatMap(({ name: found }, i) => {
    const why = isIPv4(found) ? 'it is an address' : dnsNameFault(found, 63)
    if (why === undefined) return []

    const [path, otherwise] = [machinePath(i, 'name'), `machine-${i + 1}`]
    const near = dnsNameFrom(found, otherwise)
    const suggestion =
      near.length > 63
        ? labelFrom(near.replace(/\..*/, ''), otherwise)
        : isIPv4(near)
          ? otherwise
          : near

    return [wrong('invalid-name', path, { field: pathText(path), found, why, suggestion })]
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

    const field = pathText(machinePath(i, 'zone'))
    const why = 'a Kubernetes label has up to 63 letters, digits, hyphens, dots and underscores'
    return [
      wrong('invalid-name', machinePath(i, 'zone'), {
        field,
        found: zone,
        why,
        suggestion: labelFrom(zone, 'a'),
      }),
    ]
  })

export const uniqueNames: Rule = ({ cluster }) =>
  cluster.machines.flatMap(({ name }, i) => {
    const first = cluster.machines.findIndex((machine) => machine.name === name)
    return first < i
      ? [
          wrong('duplicate-machine-name', machinePath(i, 'name'), {
            name,
            other: pathText(machinePath(first)),
          }),
        ]
      : []
  })
