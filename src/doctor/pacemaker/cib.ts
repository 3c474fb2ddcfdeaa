// Parses Pacemaker's XML configuration, the CIB (Cluster Information Base), from cib.xml or the
// output of `cibadmin --query`.

import { posix } from 'node:path'
import { parseXml, XmlElement, XmlError } from '@rgrove/parse-xml'
import type { Reader } from '../analyzer.js'
import { checkNesting } from '../limits.js'
import type { LocatedValue } from './corosync.js'

export interface Tag {
  name: string
  attributes: Readonly<Record<string, string | undefined>>
  line: number
  children: Tag[]
}

export interface Resource {
  id: string
  tag: Tag
  /** The resource's own tag, followed by its enclosing group and clone. */
  lineage: Tag[]
  /** Set only for a virtual IP resource. */
  address: string | undefined
}

export interface Cib {
  configuration: Tag
  /** Of two copies, the one with the higher number is newer. */
  version: number
  nodes: Tag[]
  resources: Resource[]
}

/** Selects the descendants of a tag along a path of element names. */
export const selectTags = (tag: Tag, ...path: string[]): Tag[] =>
  path.reduce(
    (tags, name) => tags.flatMap(({ children }) => children.filter((child) => child.name === name)),
    [tag],
  )

export const listDescendants = ({ children }: Tag): Tag[] =>
  children.flatMap((child) => [child, ...listDescendants(child)])

/**
 * The first value with one of these names. Sets that apply only under a rule, such as at night, are
 * left out.
 */
export const findNvpairValue = (
  sets: readonly Tag[],
  ...names: string[]
): LocatedValue | undefined => {
  const pair = sets
    .filter((set) => selectTags(set, 'rule').length === 0)
    .flatMap((set) => selectTags(set, 'nvpair'))
    .find(({ attributes }) => names.includes(attributes.name ?? ''))

  return pair && { text: pair.attributes.value ?? '', line: pair.line }
}

export const getClusterProperty = (
  { configuration }: Cib,
  ...names: string[]
): LocatedValue | undefined =>
  findNvpairValue(selectTags(configuration, 'crm_config', 'cluster_property_set'), ...names)

/** A resource inherits these options from its group, its clone and the defaults. */
export const getMetaAttribute = (
  { configuration }: Cib,
  { lineage }: Resource,
  name: string,
): LocatedValue | undefined =>
  findNvpairValue(
    [...lineage, ...selectTags(configuration, 'rsc_defaults')].flatMap((tag) =>
      selectTags(tag, 'meta_attributes'),
    ),
    name,
  )

export const isTrue = (text: string | undefined): boolean => /^(true|on|yes|y|1)$/i.test(text ?? '')

export const isFalse = (text: string | undefined): boolean =>
  /^(false|off|no|n|0)$/i.test(text ?? '')

/** The value of Pacemaker's score INFINITY. */
export const infiniteScore = 1_000_000

export const parseScore = (text = '0'): number =>
  Math.min(infiniteScore, Number(text.replace('INFINITY', String(infiniteScore))) || 0)

const parseTags = (text: string): Tag[] => {
  let offset = 0
  let line = 1

  const convert = (nodes: readonly unknown[], depth: number): Tag[] =>
    nodes.flatMap((node) => {
      if (!(node instanceof XmlElement)) return []

      checkNesting(depth)
      for (; offset < node.start; offset++) if (text[offset] === '\n') line++
      return [
        {
          name: node.name,
          attributes: node.attributes,
          line,
          children: convert(node.children, depth + 1),
        },
      ]
    })

  return convert(parseXml(text, { includeOffsets: true }).children, 0)
}

const collectResources = (
  parent: Tag,
  ancestors: readonly Tag[],
  templates: readonly Tag[],
): Resource[] =>
  parent.children.flatMap((child) => {
    if (['group', 'clone', 'master'].includes(child.name)) {
      return collectResources(child, [child, ...ancestors], templates)
    }
    if (child.name !== 'primitive') return []

    const template = templates.find(({ attributes }) => attributes.id === child.attributes.template)
    const tag = {
      ...child,
      attributes: { ...template?.attributes, ...child.attributes },
      children: [...child.children, ...(template?.children ?? [])],
    }

    const address = /^IPaddr2?$/.test(tag.attributes.type ?? '')
      ? findNvpairValue(selectTags(tag, 'instance_attributes'), 'ip')?.text
      : undefined
    return [{ id: tag.attributes.id ?? '', tag, lineage: [tag, ...ancestors], address }]
  })

export const cibReader: Reader<Cib> = {
  name: 'pacemaker',
  recognises: ({ path, text }) =>
    posix.basename(path) === 'cib.xml' || (/^\s*</.test(text) && text.includes('<crm_config')),
  parse: (file, siblings) => {
    // Pacemaker keeps up to a hundred earlier versions beside cib.xml.
    if (/^(cib-\d+\.raw|shadow\..*)$/.test(posix.basename(file.path))) {
      return void siblings.skip(file, undefined, 'it is an earlier version or a draft of cib.xml')
    }

    try {
      const [root] = parseTags(file.text)
      const configuration =
        root?.name === 'configuration' ? root : root && selectTags(root, 'configuration')[0]
      if (!configuration) {
        return void siblings.skip(
          file,
          undefined,
          'it has no configuration element; use the output of cibadmin --query',
        )
      }

      return {
        configuration,
        // admin_epoch takes precedence over epoch.
        version:
          Number(root?.attributes.admin_epoch ?? 0) * 2 ** 32 + Number(root?.attributes.epoch ?? 0),
        nodes: selectTags(configuration, 'nodes', 'node'),
        resources: selectTags(configuration, 'resources').flatMap((section) =>
          collectResources(section, [], selectTags(section, 'template')),
        ),
      }
    } catch (error) {
      if (!(error instanceof XmlError)) throw error
      // Omit the error message: it quotes the file, which can contain passwords.
      return void siblings.skip(file, error.line, 'it is not valid XML')
    }
  },
}
