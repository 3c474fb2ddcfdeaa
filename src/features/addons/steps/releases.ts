// quorate's record of the Helm releases that it installed (a Secret beside Helm's own), and helpers
// for the objects in their revisions.

import { isDeepStrictEqual } from 'node:util'
import { describeError } from '../../../base/describe-error.js'
import type { KubernetesClient, KubernetesObject } from '../../../client/kubernetes.js'
import { splitDocuments } from '../../../config/loose-yaml.js'
import { parseChartObjects } from '../../../config/manifest.js'
import type { Difference } from '../../../model/plan.js'
import { problemError } from '../../../model/problem.js'
import {
  diffObjects,
  formatObjectName,
  getObjectKey,
  readRecord,
} from '../../../steps/edits/object-record.js'
import { amendRelease, type Release } from '../client.js'
import { addonRecord } from '../observe.js'
import { addonDefaults, type Chart } from '../settings.js'

/** The releases that quorate has installed. */
export const releasesRecord = addonRecord('charts')

/**
 * A release in the record. While quorate changes it, and after a failure, it has `attempt` instead
 * of `revision` and `digest`.
 */
export interface RecordedRelease extends KubernetesObject {
  metadata: { name: string; namespace: string }
  /** The Helm revision that quorate last deployed. */
  revision?: number
  /** The `ChartInput.digest` of that revision. */
  digest?: string
  attempt?: { revision: number; digest: string }
  /** The release's objects may contain secrets, so a plan shows no diff of them. */
  hasSecrets?: boolean
}

export const toRecordedRelease = ({
  name,
  namespace = addonDefaults.namespace,
}: Chart): RecordedRelease => ({
  apiVersion: 'quorate.dev/v1',
  kind: 'Release',
  metadata: { name, namespace },
})

/** Reads the recorded releases, keyed by `Release NAMESPACE/NAME`. */
export const readReleases = async (
  client: KubernetesClient,
): Promise<Map<string, RecordedRelease>> => {
  const record = await readRecord(client, releasesRecord)
  return new Map(
    [...record.values()].map((release) => [formatObjectName(release), release as RecordedRelease]),
  )
}

/** Whether somebody else has created this revision with helm. */
export const isForeignRevision = (
  { revision, isRollback }: Release,
  recorded: RecordedRelease | undefined,
): boolean => {
  if (!recorded) return true
  if (recorded.revision !== undefined) return revision !== recorded.revision

  return isRollback || revision > (recorded.attempt?.revision ?? revision)
}

/** The objects that these revisions may have created. Throws addon-not-applied. */
export const parseReleaseObjects = (
  revisions: readonly Pick<Release, 'manifest'>[],
  release: RecordedRelease,
): KubernetesObject[] => {
  try {
    const objects = revisions
      .toReversed()
      .flatMap(({ manifest }) => parseChartObjects(manifest, release.metadata.namespace))
    return [...new Map(objects.map((object) => [getObjectKey(object), object])).values()]
  } catch (cause) {
    throw problemError(
      'addon-not-applied',
      { of: formatObjectName(release), reason: `its YAML is not valid: ${describeError(cause)}` },
      { cause },
    )
  }
}

/**
 * Removes objects from a stored revision. `helm uninstall` deletes every object in the revision,
 * even one that has another owner by now.
 */
export const removeFromRevision = (
  client: KubernetesClient,
  release: RecordedRelease,
  revision: Release,
  stays: (object: KubernetesObject) => boolean,
): Promise<void> => {
  const documents = splitDocuments(revision.manifest).flatMap((manifest) => {
    const objects = parseReleaseObjects([{ manifest }], release)
    if (!objects.some(stays)) return [manifest]

    return objects
      .filter((object) => !stays(object))
      .map((object) => `---\n${JSON.stringify(object)}\n`)
  })

  return amendRelease(client, { ...revision, manifest: documents.join('') })
}

/**
 * What helm creates and updates to get from one set of objects to the other. `showsLines` is false
 * if a secret can be anywhere in them.
 */
export const diffReleaseObjects = (
  from: readonly KubernetesObject[],
  to: readonly KubernetesObject[],
  showsLines: boolean,
): Difference[] => {
  const previousByKey = new Map(from.map((object) => [getObjectKey(object), object]))
  return to.flatMap((object): Difference[] => {
    const name = formatObjectName(object)
    const previous = previousByKey.get(getObjectKey(object))
    if (!previous) return [{ of: name, action: 'create', lines: [] }]
    if (isDeepStrictEqual(previous, object)) return []

    return [{ of: name, action: 'update', lines: showsLines ? diffObjects(previous, object) : [] }]
  })
}
