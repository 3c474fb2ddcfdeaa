import { isDeepStrictEqual } from 'node:util'
import { parse } from 'yaml'
import { isMapping, type Mapping } from '../../../base/merge.js'
import { discardError } from '../../../base/trace.js'
import type { MachineSpec } from '../../../model/cluster.js'
import type { DiscoveredHost, Discovery, LiveHost } from '../../../model/survey.js'

/** Something that a cluster file cannot express, and what the owner can do about it. */
export interface Obstacle {
  machine?: string
  what: string
  next: string
}

/** A file that the cluster file names. */
export interface SideFile {
  path: string
  text: string
}

/** Where the side files go. The second directory is private. */
export interface Directories {
  plain: string
  secret: string
}

/** A machine with what was read from it. */
export interface Host extends DiscoveredHost {
  live: LiveHost
  machine: MachineSpec
}

/** The facts for a cluster file, and what its parts collect besides their fields. */
export interface Draft {
  discovery: Discovery
  hosts: readonly Host[]
  folders: Directories
  obstacles: Obstacle[]
  /** What the owner must know: settings that stay on the machines, or that quorate replaces. */
  notes: string[]
  files: SideFile[]
}

export const hostsWith = ({ hosts }: Draft, role: MachineSpec['roles'][number]): Host[] =>
  hosts.filter((host) => host.machine.roles.includes(role))

/** Undefined if the text is no YAML mapping. Kubernetes reads YAML 1.1. */
export const mappingIn = (text: string | undefined): Mapping | undefined => {
  try {
    const content: unknown = parse(text ?? '', {
      version: '1.1',
      uniqueKeys: false,
      logLevel: 'error',
    })

    return isMapping(content) ? content : undefined
  } catch (error) {
    discardError(error)
    return undefined
  }
}

/** Without the members that are undefined or empty. Undefined if none is left. */
export const compact = <T extends object>(given: T): Partial<T> | undefined => {
  const isEmpty = (value: unknown): boolean =>
    value === undefined || (typeof value === 'object' && Object.keys(value ?? {}).length === 0)
  const entries = Object.entries(given).filter(([, value]) => !isEmpty(value))
  return entries.length > 0 ? (Object.fromEntries(entries) as Partial<T>) : undefined
}

/** The fields for which `isDefault` is false, at every depth. It gets their paths with dots. */
export const withoutDefaults = (
  given: Mapping,
  isDefault: (path: string, value: unknown) => boolean,
  above = '',
): Mapping => {
  const entries = Object.entries(given).flatMap(([key, value]) => {
    if (value === null || isDefault(above + key, value)) return []
    const left = isMapping(value) ? withoutDefaults(value, isDefault, `${above}${key}.`) : value
    return isMapping(left) && Object.keys(left).length === 0 ? [] : [[key, left]]
  })

  return Object.fromEntries(entries)
}

/** The members that all have, with the same value. */
export const commonOf = <Value>([first = {}, ...rest]: readonly Record<string, Value>[]): Record<
  string,
  Value
> =>
  Object.fromEntries(
    Object.entries(first).filter(([key, value]) =>
      rest.every((one) => isDeepStrictEqual(one[key], value)),
    ),
  )

/** All values of each flag, in their order. */
export const flagsIn = (words: readonly string[]): Record<string, string[]> => {
  const flags: Record<string, string[]> = {}
  for (const [i, word] of words.entries()) {
    const [, name, value] = /^--?([a-z][\w.-]*)(?:=(.*))?$/s.exec(word) ?? []
    const next = words[i + 1]
    if (name) {
      flags[name] = [
        ...(flags[name] ?? []),
        value ?? (next === undefined || next.startsWith('-') ? 'true' : next),
      ]
    }
  }

  return flags
}

/** Whether a flag or variable has a password or the like as its value, and not the path of one. */
export const isSecret = (name: string, value: string): boolean =>
  /:\/\/[^/\s@]+@/.test(value) ||
  (/(passw(or)?d|secret|token|credentials?|[_-]key)$/i.test(name) &&
    !/^(\/|true$|false$|$)/.test(value))
