// Tracks which add-on Jobs have completed, so that a Job that deleted itself does not run again.
// The progress is kept in the add-on's record: the Secret with the last applied objects.

import { isDeepStrictEqual } from 'node:util'
import { sha256 } from '../../../base/sha256.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import type { Job } from '../../../client/kubernetes-controller.js'
import {
  getObjectKey,
  getQualifiedKind,
  type KubernetesObject,
} from '../../../client/kubernetes-object.js'
import { findLiveObject } from '../../../steps/edits/managed-objects.js'
import { toStoredObject } from '../../../steps/edits/object-record.js'
import { findLastEventMessage, hasCondition } from '../observe.js'

/**
 * A record contains this entry, with a `runs` field, until its step has finished. Without it, every
 * recorded Job is complete or suspended.
 */
export const unfinishedMarker: KubernetesObject = {
  apiVersion: 'quorate.dev/v1',
  kind: 'Unfinished',
  metadata: { name: 'change' },
}

/** Keyed by `getJobRunKey`: true if the Job is complete, otherwise its UID. */
export type JobRuns = Record<string, true | string>

export const getJobRunKey = (declared: KubernetesObject): string =>
  sha256(JSON.stringify([getObjectKey(declared), declared.spec]))

export const isJob = (object: KubernetesObject): boolean => getQualifiedKind(object) === 'Job'

/** Reads the progress of the recorded and declared Jobs, even of those that deleted themselves. */
export const readJobRuns = async (
  client: KubernetesClient,
  record: ReadonlyMap<string, KubernetesObject>,
  objects: readonly KubernetesObject[],
): Promise<JobRuns> => {
  const marker = record.get(getObjectKey(unfinishedMarker))
  const runs: JobRuns = { ...(marker?.runs as JobRuns | undefined) }

  const isComplete = async (job: Job): Promise<boolean> => {
    if (!marker) {
      return isDeepStrictEqual(record.get(getObjectKey(job))?.spec, job.spec) && !job.spec?.suspend
    }

    const uid = runs[getJobRunKey(job)]
    if (typeof uid !== 'string') return false

    // The Job may have finished after the command that started it exited.
    const live = await findLiveObject(client, job)
    if (live) return live.metadata.uid === uid && hasCondition(live, 'Complete')

    const deletedJob = { ...job, metadata: { ...job.metadata, uid } }
    return (await findLastEventMessage(client, deletedJob, 'Completed')) !== undefined
  }

  for (const job of [...record.values(), ...objects].filter(isJob).map(toStoredObject)) {
    if (job.spec && (await isComplete(job))) runs[getJobRunKey(job)] = true
  }
  return runs
}
