// The types and helpers with which `quorate adopt` turns a kubeadm cluster into a cluster file.

import { isDeepStrictEqual } from 'node:util'
import { parse } from 'yaml'
import { isMapping, type Mapping } from '../../../base/merge.js'
import { discardError } from '../../../base/trace.js'
import type { MachineSpec } from '../../../model/cluster.js'
import type { DiscoveredHost, Discovery, LiveHost } from '../../../model/discovery.js'

/** Something that a cluster file cannot express, and what the user can do about it. */
export interface Obstacle {
  machine?: string
  /** Describes the obstacle. */
  what: string
  /** The hint for the user. */
  next: string
}

/** A file that the cluster file references. */
export interface SideFile {
  path: string
  text: string
}

/** Where the side files go: `plain` is beside the cluster file, `secret` in the state directory. */
export interface Directories {
  plain: string
  secret: string
}

/** A machine with its discovered state. */
export interface Host extends DiscoveredHost {
  live: LiveHost
  machine: MachineSpec
}

/**
 * A cluster file in progress: the discovered facts, and the obstacles, notes and side files
 * collected so far.
 */
export interface Draft {
  discovery: Discovery
  hosts: readonly Host[]
  directories: Directories
  obstacles: Obstacle[]
  /** What the user must know: settings that stay on the machines, or that quorate replaces. */
  notes: string[]
  files: SideFile[]
}

export const listHostsWithRole = ({ hosts }: Draft, role: MachineSpec['roles'][number]): Host[] =>
  hosts.filter((host) => host.machine.roles.includes(role))

/** Undefined if the text is not a YAML mapping. Kubernetes reads YAML 1.1. */
export const parseYamlMapping = (text: string | undefined): Mapping | undefined => {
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

/** Drops the properties that are undefined or empty. Undefined if none is left. */
export const compact = <T extends object>(object: T): Partial<T> | undefined => {
  const isEmpty = (value: unknown): boolean =>
    value === undefined || (typeof value === 'object' && Object.keys(value ?? {}).length === 0)
  const entries = Object.entries(object).filter(([, value]) => !isEmpty(value))
  return entries.length > 0 ? (Object.fromEntries(entries) as Partial<T>) : undefined
}

/** Recursively drops the fields for which `isDefault` is true. It receives their dotted paths. */
export const withoutDefaults = (
  mapping: Mapping,
  isDefault: (path: string, value: unknown) => boolean,
  prefix = '',
): Mapping => {
  const entries = Object.entries(mapping).flatMap(([key, value]) => {
    if (value === null || isDefault(prefix + key, value)) return []
    const remainder = isMapping(value)
      ? withoutDefaults(value, isDefault, `${prefix}${key}.`)
      : value
    return isMapping(remainder) && Object.keys(remainder).length === 0 ? [] : [[key, remainder]]
  })

  return Object.fromEntries(entries)
}

/** The entries that all records have, with the same value. */
export const findCommonEntries = <Value>([first = {}, ...rest]: readonly Record<
  string,
  Value
>[]): Record<string, Value> =>
  Object.fromEntries(
    Object.entries(first).filter(([key, value]) =>
      rest.every((record) => isDeepStrictEqual(record[key], value)),
    ),
  )

/** All values of each flag, in their order. */
export const parseFlagValues = (args: readonly string[]): Record<string, string[]> => {
  const flags: Record<string, string[]> = {}
  for (const [i, arg] of args.entries()) {
    const [, name, value] = /^--?([a-z][\w.-]*)(?:=(.*))?$/s.exec(arg) ?? []
    if (!name) continue

    const nextArg = args[i + 1]
    const separateValue = nextArg === undefined || nextArg.startsWith('-') ? 'true' : nextArg
    flags[name] = [...(flags[name] ?? []), value ?? separateValue]
  }

  return flags
}

/** Whether a flag or variable has a password or the like as its value, and not the path of one. */
export const isSecret = (name: string, value: string): boolean =>
  /:\/\/[^/\s@]+@/.test(value) ||
  (/(passw(or)?d|secret|token|credentials?|[_-]key)$/i.test(name) &&
    !/^(\/|true$|false$|$)/.test(value))
