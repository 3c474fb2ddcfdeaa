// Reduces manifests and charts to digests of their fields, so that versions of them can be compared
// without storing their content.

import { createHash } from 'node:crypto'
import { isMapping } from '../../../base/merge.js'
import { fallBackTo } from '../../../base/trace.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import type { Cluster } from '../../../model/cluster.js'
import {
  formatObjectName,
  getObjectKey,
  readRecord,
  toRecordedObject,
  toStoredObject,
} from '../../../steps/edits/object-record.js'
import { addonRecord } from '../observe.js'
import { addonLabel } from '../render/built-in.js'
import { readChartInput } from './chart-input.js'
import { readManifests } from './desired.js'
import { unfinishedMarker } from './jobs.js'
import { readReleases, toRecordedRelease } from './releases.js'

/** The digest of each value of an object or a release, by the digest of its path. */
export type Fingerprint = Record<string, string>

/** A version of the add-ons: the fingerprint of each object and release, by its name. */
export type AddonVersion = Record<string, Fingerprint>

export const isSecretField = (field: string): boolean => field.startsWith('!')

const isRelease = (name: string): boolean => name.startsWith('Release ')

const digest = (value: unknown, length: number): string =>
  createHash('sha256').update(JSON.stringify(value)).digest('base64url').slice(0, length)

type Field = [path: string[], value: unknown]

/** List items are identified by their names, so that a new one does not shift the others. */
const listFields = (value: unknown, path: string[] = []): Field[] => {
  if (Array.isArray(value)) {
    return value.flatMap((item, i) => listFields(item, [...path, String(item?.name ?? i)]))
  }
  if (!isMapping(value)) return value === undefined ? [] : [[path, value]]

  return Object.keys(value)
    .sort()
    .flatMap((key) => listFields(value[key], [...path, key]))
}

/** Larger objects, such as CustomResourceDefinitions, count as one value. */
const maxFields = 200

const toFingerprint = (value: unknown, secretKey?: string): Fingerprint => {
  const fields = listFields(value).filter(([path]) => path.at(-1) !== addonLabel)
  const entries = (fields.length > maxFields ? [[[], fields] as Field] : fields).map(
    ([path, content]) => {
      const prefix = secretKey && path[0] === secretKey ? '!' : ''
      return [`${prefix}${digest(path, 5)}`, digest(content, 7)]
    },
  )

  return Object.fromEntries(entries)
}

const describeObjects = (recordedObjects: readonly KubernetesObject[]): AddonVersion =>
  Object.fromEntries(
    recordedObjects.map((object) => [
      getObjectKey(object),
      toFingerprint(object, object.kind === 'Secret' ? 'data' : undefined),
    ]),
  )

/** Stays the same if the objects change their order. */
export const getVersionId = (version: AddonVersion): string => digest(listFields(version), 22)

/** The field of a release that has its `ChartInput.digest`. */
const inputField = 'input'

/**
 * The version in the files. What cannot be read stays as in `fallback`, because its step fails
 * before it changes anything, and reports the cause.
 */
export const readDesiredVersion = async (
  cluster: Cluster,
  fallback: AddonVersion,
): Promise<AddonVersion> => {
  const objects = await readManifests(cluster).catch(fallBackTo(undefined))
  const version = objects
    ? describeObjects(objects.map(toStoredObject).map(toRecordedObject))
    : Object.fromEntries(Object.entries(fallback).filter(([name]) => !isRelease(name)))

  for (const chart of cluster.addons?.charts ?? []) {
    const name = formatObjectName(toRecordedRelease(chart))
    const input = await readChartInput(chart).catch(fallBackTo(undefined))
    const fingerprint = input
      ? { ...toFingerprint(input.parts, 'secrets'), [inputField]: input.digest }
      : fallback[name]
    if (fingerprint) version[name] = fingerprint
  }

  return version
}

/**
 * The version in the records of the steps, for a cluster without a history. They have only one digest
 * for each release, so its fields are known only if it is the `desired` one.
 */
export const readRecordedVersion = async (
  client: KubernetesClient,
  desired: AddonVersion,
): Promise<AddonVersion> => {
  const record = await readRecord(client, addonRecord('manifests'))
  record.delete(getObjectKey(unfinishedMarker))
  const version = describeObjects([...record.values()])

  for (const [name, release] of await readReleases(client)) {
    const input = release.digest ?? release.attempt?.digest ?? ''
    version[name] = desired[name]?.[inputField] === input ? desired[name] : { [inputField]: input }
  }

  return version
}
