// Parses Kubernetes manifests with kubectl's YAML rules, so that they yield the same objects.

import { type Document, type ScalarTag, visit } from 'yaml'
import type { KubernetesObject } from '../model/kubernetes-object.js'
import { parseLooseDocuments } from './loose-yaml.js'

const isManifestObject = (value: unknown): value is KubernetesObject => {
  const { apiVersion, kind, metadata } = (value ?? {}) as Partial<KubernetesObject>
  return (
    typeof apiVersion === 'string' && typeof kind === 'string' && typeof metadata?.name === 'string'
  )
}

const defineScalar = (
  name: string,
  test: RegExp,
  resolve: (text: string) => unknown,
): ScalarTag => ({
  tag: `tag:yaml.org,2002:${name}`,
  default: true,
  test,
  resolve,
})

/** Ignores underscores. The sign is separate, because Number takes none before 0x. */
const parseNumber = (text: string): number =>
  (text.startsWith('-') ? -1 : 1) * Number(text.replace(/^[-+]|_/g, ''))

/**
 * Values without quotes as kubectl reads them. That is YAML 1.1, but dates and numbers with colons
 * stay text, and the numbers of YAML 1.2 count too. No schema of the library does that.
 */
const kubectlScalars: ScalarTag[] = [
  defineScalar('null', /^(~|null|Null|NULL|)$/, () => null),
  defineScalar('bool', /^(y|Y|yes|Yes|YES|on|On|ON|true|True|TRUE)$/, () => true),
  defineScalar('bool', /^(n|N|no|No|NO|off|Off|OFF|false|False|FALSE)$/, () => false),
  defineScalar('int', /^[-+]?0_*[0-7][0-7_]*$/, (text) => parseNumber(text.replace('0', '0o'))),
  defineScalar(
    'int',
    /^[-+]?(0[xX]_*[\da-fA-F][\da-fA-F_]*|0[oO]_*[0-7][0-7_]*|0[bB]_*[01][01_]*|\d[\d_]*)$/,
    parseNumber,
  ),
  defineScalar('float', /^[-+]?(\.\d[\d_]*|\d[\d_]*(\.[\d_]*)?)([eE][-+]?\d+)?$/, (text) =>
    Number.isFinite(parseNumber(text)) ? parseNumber(text) : text,
  ),
  { tag: 'tag:yaml.org,2002:binary', resolve: (text) => Buffer.from(text, 'base64').toString() },
]

/** Makes a merge key (`<<`) override the keys before it, as it does in kubectl. */
const mergeInOrder = (document: Document): void =>
  visit(document, {
    Scalar: (_, key) => {
      const merge = key.addToJSMap
      if (!merge) return

      key.addToJSMap = (context, map, value) => {
        const merged = {}
        merge(context, merged, value)
        Object.assign(map, merged)
      }
    },
  })

const flattenLists = (value: unknown): unknown[] => {
  const { kind, items } = (value ?? {}) as { kind?: unknown; items?: unknown }
  return String(kind).endsWith('List') && (Array.isArray(items) || items === null)
    ? (items ?? []).flatMap(flattenLists)
    : [value]
}

/** The items of each document. */
const parseItems = (text: string): unknown[][] =>
  parseLooseDocuments(text, { customTags: kubectlScalars, merge: true }).map((document) => {
    mergeInOrder(document)
    const value: unknown = document.toJS({ maxAliasCount: 10_000 })
    return value === null ? [] : flattenLists(value)
  })

/**
 * Parses the objects in a manifest as kubectl does, including those in lists. Throws an Error with
 * the line or the number of the invalid document.
 */
export const parseManifestObjects = (
  text: string,
  { mayBeEmpty = false } = {},
): KubernetesObject[] => {
  const objects = parseItems(text).flatMap((items, i) => {
    if (!items.every(isManifestObject)) {
      throw new Error(`document ${i + 1} has no apiVersion, kind or metadata.name`)
    }
    return items
  })
  if (objects.length === 0 && !mayBeEmpty) throw new Error('it contains no object')

  return objects
}

/**
 * Accepts an add-on whose objects are all commented out, but rejects a blank file, which is more
 * likely the output of a failed command.
 */
export const parseAddonObjects = (text: string): KubernetesObject[] =>
  parseManifestObjects(text, { mayBeEmpty: text.trim() !== '' })

/**
 * Parses the named objects of a rendered chart and fills in the default namespace. Cluster-scoped
 * objects get it too, and the client ignores it.
 */
export const parseChartObjects = (text: string, namespace: string): KubernetesObject[] =>
  parseItems(text)
    .flat()
    .filter(isManifestObject)
    .map((object) => ({
      ...object,
      metadata: { ...object.metadata, namespace: object.metadata.namespace || namespace },
    }))
