// The parsed form of an nginx configuration, and lookups in it.

import type { Position } from '../finding.js'
import type { ProxyConfigError } from '../proxy/rule.js'

export interface Directive {
  name: string
  values: string[]
  at: Position
  /** The line of its last value. */
  endLine: number
  block?: Block
}

export interface Block {
  /** Also contains the directives of included files. */
  directives: Directive[]
  /** A template or a file that was not given can add directives. */
  incomplete: boolean
  /** A template repeats some of its directives. */
  repeats: boolean
}

export interface NginxConfig {
  root: Block
  /** The `stream` blocks, or what a fragment adds to one. */
  streams: Block[]
  /** The file is meant to be included in a `stream` or `http` block, which may supply settings. */
  isFragment: boolean
  /** The errors for which nginx would reject the file. */
  refusals: ProxyConfigError[]
  /** The backends that serve the API, as given by the user. */
  apiNames?: readonly string[]
}

export const findDirectives = (block: Block | undefined, name: string): Directive[] =>
  block?.directives.filter((directive) => directive.name === name) ?? []

export const findBlockDirectives = (
  block: Block | undefined,
  name: string,
): (Directive & { block: Block })[] =>
  findDirectives(block, name).filter(
    (directive): directive is Directive & { block: Block } => directive.block !== undefined,
  )

/** All directives, including nested ones. */
export const flattenDirectives = (block: Block): Directive[] =>
  block.directives.flatMap((directive) => [
    directive,
    ...(directive.block ? flattenDirectives(directive.block) : []),
  ])

/** The value of a parameter such as `max_fails=3`. */
export const getDirectiveParameter = ({ values }: Directive, name: string): string | undefined =>
  values.find((value) => value.startsWith(`${name}=`))?.slice(name.length + 1)
