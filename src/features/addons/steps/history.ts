// The last changes of the manifests and charts, in a Secret that all operators share. It shows
// whether some files are older than what the cluster has.

import { isDeepStrictEqual } from 'node:util'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import { buildRecordSecret, readRecord } from '../../../client/kubernetes-record.js'
import { addonRecord } from '../observe.js'
import { type AddonVersion, type Fingerprint, getVersionId, isSecretField } from './fingerprints.js'

export interface AddonChange {
  /** user@host */
  by: string
  at: string
  /** What each changed object or release was before. Null if it is new. */
  before: Record<string, Fingerprint | null>
}

export interface AddonHistory {
  current: AddonVersion
  /** Oldest first. */
  changes: AddonChange[]
}

const location = addonRecord('history')
const entry = { apiVersion: 'quorate.dev/v1', kind: 'History', metadata: { name: 'addons' } }

const maxChanges = 100

/** Compressed, this fits in a Secret. */
const maxLength = 1_300_000

/** Undefined if the cluster has none. */
export const readHistory = async (client: KubernetesClient): Promise<AddonHistory | undefined> => {
  const [stored] = (await readRecord(client, location)).values()
  return stored?.history as AddonHistory | undefined
}

/** Leaves out the oldest changes if they do not fit, and everything if the current version does not. */
export const buildHistorySecret = ({ current, changes }: AddonHistory): KubernetesObject => {
  const history = { current, changes: changes.slice(-maxChanges) }
  while (JSON.stringify(history).length > maxLength) {
    if (!history.changes.shift()) return buildRecordSecret(location, [])
  }

  return buildRecordSecret(location, [{ ...entry, history }])
}

const listChangedNames = (from: AddonVersion, to: AddonVersion): string[] =>
  Object.keys({ ...from, ...to }).filter((name) => !isDeepStrictEqual(from[name], to[name]))

/** Undefined if `desired` is the current version. */
export const addChange = (
  { current, changes }: AddonHistory,
  desired: AddonVersion,
  author: Pick<AddonChange, 'by' | 'at'>,
): AddonHistory | undefined => {
  const names = listChangedNames(current, desired)
  if (names.length === 0) return undefined

  const before = Object.fromEntries(names.map((name) => [name, current[name] ?? null]))
  return { current: desired, changes: [...changes, { ...author, before }] }
}

/** The version before each change, and then the current one. */
const listVersions = ({ current, changes }: AddonHistory): AddonVersion[] => {
  const versions = [current]
  for (const { before } of changes.toReversed()) {
    const entries = Object.entries({ ...versions[0], ...before })
    versions.unshift(
      Object.fromEntries(entries.flatMap(([name, was]) => (was ? [[name, was]] : []))),
    )
  }

  return versions
}

/**
 * The index of the newest version from which `desired` evidently descends, and at least `known`. The
 * evidence is a value that this version was the first to have, or a removal that it has made.
 */
const findBase = (
  { changes }: AddonHistory,
  versions: readonly AddonVersion[],
  desired: AddonVersion,
  known: number,
): number => {
  let base = known

  const shares = (index: number, name: string): boolean => {
    const changed = versions[index]?.[name]
    if (!changed) return versions[base]?.[name] !== undefined && !desired[name]

    const earlier = versions.slice(0, index)
    return Object.entries(changed).some(
      ([field, value]) =>
        desired[name]?.[field] === value &&
        earlier.every((version) => version[name]?.[field] !== value),
    )
  }

  for (const [i, { before }] of changes.entries()) {
    if (i >= base && Object.keys(before).some((name) => shares(i + 1, name))) base = i + 1
  }
  return base
}

/** Whether `desired` still has something of `base` that `current` has changed. */
const isReverted = (base?: Fingerprint, current?: Fingerprint, desired?: Fingerprint): boolean => {
  if (!current) return base !== undefined && desired !== undefined
  if (!desired) return base === undefined
  if (!base) return false

  return Object.keys({ ...base, ...current }).some(
    (field) => desired[field] === base[field] && desired[field] !== current[field],
  )
}

/**
 * The objects and releases in which `desired` would undo a change that its files have never had, and
 * the last such change. `appliedId` is the version that was last applied from the same files: what
 * they have lost since then, somebody has removed on purpose.
 */
export const findUndoneChange = (
  history: AddonHistory,
  desired: AddonVersion,
  appliedId: string | undefined,
): { names: string[]; change: AddonChange } | undefined => {
  const { current, changes } = history
  const versions = listVersions(history)
  const known = appliedId ? versions.findLastIndex((one) => getVersionId(one) === appliedId) : -1
  const base = versions[findBase(history, versions, desired, Math.max(0, known))] ?? {}

  // Secrets are often kept apart from the other files, so those prove nothing about them.
  const hasFormerSecret = (name: string): boolean =>
    Object.entries(desired[name] ?? {}).some(
      ([field, value]) =>
        isSecretField(field) &&
        current[name]?.[field] !== undefined &&
        current[name][field] !== value &&
        versions.slice(Math.max(0, known)).some((version) => version[name]?.[field] === value),
    )

  const names = listChangedNames(current, desired).filter(
    (name) => isReverted(base[name], current[name], desired[name]) || hasFormerSecret(name),
  )
  const change = changes.findLast(({ before }) => names.some((name) => name in before))
  return change && { names, change }
}
