import { type Document, parseAllDocuments, type ScalarTag, visit } from 'yaml'

/** A Kubernetes object in a manifest, with the fields that all kinds have. */
export interface ManifestObject {
  apiVersion: string
  kind: string
  metadata: { name: string; namespace?: string; [field: string]: unknown }
  [field: string]: unknown
}

const isObject = (value: unknown): value is ManifestObject => {
  const { apiVersion, kind, metadata } = (value ?? {}) as Partial<ManifestObject>
  return typeof apiVersion === 'string' && typeof kind === 'string' && typeof metadata?.name === 'string'
}

const scalar = (name: string, test: RegExp, resolve: (text: string) => unknown): ScalarTag => ({
  tag: `tag:yaml.org,2002:${name}`,
  default: true,
  test,
  resolve,
})

/** Ignores underscores. The sign is separate, because Number takes none before 0x. */
const number = (text: string): number => (text.startsWith('-') ? -1 : 1) * Number(text.replace(/^[-+]|_/g, ''))

/**
 * Values without quotes as kubectl reads them. That is YAML 1.1, but dates and numbers with colons stay text, and the numbers of YAML 1.2
 * count too. No schema of the library does that.
 */
const kubectlScalars: ScalarTag[] = [
  scalar('null', /^(~|null|Null|NULL|)$/, () => null),
  scalar('bool', /^(y|Y|yes|Yes|YES|on|On|ON|true|True|TRUE)$/, () => true),
  scalar('bool', /^(n|N|no|No|NO|off|Off|OFF|false|False|FALSE)$/, () => false),
  scalar('int', /^[-+]?0_*[0-7][0-7_]*$/, (text) => number(text.replace('0', '0o'))),
  scalar('int', /^[-+]?(0[xX]_*[\da-fA-F][\da-fA-F_]*|0[oO]_*[0-7][0-7_]*|0[bB]_*[01][01_]*|\d[\d_]*)$/, number),
  scalar('float', /^[-+]?(\.\d[\d_]*|\d[\d_]*(\.[\d_]*)?)([eE][-+]?\d+)?$/, (text) =>
    Number.isFinite(number(text)) ? number(text) : text,
  ),
  { tag: 'tag:yaml.org,2002:binary', resolve: (text) => Buffer.from(text, 'base64').toString() },
]

/** In kubectl, a merge key also replaces the keys before it. */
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

const withoutLists = (value: unknown): unknown[] => {
  const { kind, items } = (value ?? {}) as { kind?: unknown; items?: unknown }
  return String(kind).endsWith('List') && (Array.isArray(items) || items === null) ? (items ?? []).flatMap(withoutLists) : [value]
}

/** Parses the objects in a manifest as kubectl does, including those in lists. Throws an Error with the line or the number of the invalid document. */
export const manifestObjects = (text: string): ManifestObject[] => {
  const documents = parseAllDocuments(text, { schema: 'failsafe', customTags: kubectlScalars, merge: true, uniqueKeys: false })
  const objects = [...documents].flatMap((document, i) => {
    const [error] = document.errors
    if (error) throw new Error(error.message.split('\n')[0])
    mergeInOrder(document)
    const value: unknown = document.toJS({ maxAliasCount: 10_000 })
    if (value === null) return []
    const items = withoutLists(value)
    if (!items.every(isObject)) throw new Error(`document ${i + 1} has no apiVersion, kind or metadata.name`)
    return items as ManifestObject[]
  })
  if (objects.length === 0) throw new Error('it contains no object')
  return objects
}
