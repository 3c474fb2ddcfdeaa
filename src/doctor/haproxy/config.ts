// The parsed form of an haproxy configuration, and lookups that follow inheritance from `defaults`.

import type { Position } from '../finding.js'
import type { ProxyConfigError } from '../proxy/rule.js'
import type { TokenizedLine } from './tokens.js'

export interface Line extends TokenizedLine {
  at: Position
}

/** A `defaults`, `frontend`, `backend` or `listen` section. */
export interface Section {
  kind: string
  name: string
  at: Position
  lines: Line[]
  defaults: Section | undefined
  /** A condition, a template or an unknown keyword can change its settings. */
  uncertain: boolean
  /** A template repeats some of its lines. */
  repeats: boolean
  /** A template writes it only in some cases. */
  isOptional: boolean
}

export interface HaproxyConfig {
  global: Line[]
  sections: Section[]
  /** The errors for which haproxy would reject the file. */
  refusals: ProxyConfigError[]
  /** The backends that serve the API, as given by the user. */
  apiNames?: readonly string[]
  /** The file has neither `global` nor `defaults`, so another file may supply settings. */
  isFragment: boolean
}

/** The lines of a section that start with these words, without inherited ones. */
export const findOwnLines = (section: Pick<Section, 'lines'>, ...prefix: string[]): Line[] =>
  section.lines.filter(({ words }) => prefix.every((word, i) => words[i] === word))

/** Returns the `defaults` sections that a section inherits from, followed by the section itself. */
export const getInheritanceChain = (section: Section): Section[] =>
  section.defaults ? [...getInheritanceChain(section.defaults), section] : [section]

/** Finds the last matching line in a section, falling back to its defaults. */
export const findEffectiveLine = (
  section: Section,
  matches: (words: readonly string[]) => boolean,
): Line | undefined =>
  section.lines.findLast(({ words }) => matches(words)) ??
  (section.defaults && findEffectiveLine(section.defaults, matches))

export const findSetting = (section: Section, ...prefix: string[]): Line | undefined =>
  findEffectiveLine(section, (words) => prefix.every((word, i) => words[i] === word))

/** The line that switches an option on, unless `no option` or `default option` follows it. */
export const findOptionLine = (section: Section, name: string): Line | undefined => {
  const line = findEffectiveLine(section, (words) =>
    words[0] === 'option' ? words[1] === name : words[1] === 'option' && words[2] === name,
  )
  return line?.words[0] === 'option' ? line : undefined
}

export const getProxyMode = (section: Section): string =>
  findSetting(section, 'mode')?.words[1] ?? 'tcp'

export const isFrontend = ({ kind }: Section): boolean => kind === 'frontend' || kind === 'listen'

export const isBackend = ({ kind }: Section): boolean => kind === 'backend' || kind === 'listen'

/** The lines that send the connections of a frontend to a backend. */
export const listBackendRoutes = (frontend: Section): Line[] => {
  const fallback = findSetting(frontend, 'default_backend')
  return [...findOwnLines(frontend, 'use_backend'), ...(fallback ? [fallback] : [])]
}
