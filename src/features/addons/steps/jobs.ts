// Tracks which add-on Jobs have started, so that only one that is known to have failed runs again.
// The progress is kept in the add-on's record: the Secret with the last applied objects.

import { isDeepStrictEqual } from 'node:util'
import { sha256 } from '../../../base/sha256.js'
import { ApiError, type KubernetesClient } from '../../../client/kubernetes.js'
import type { Job } from '../../../client/kubernetes-controller.js'
import type { KubernetesEvent } from '../../../client/kubernetes-event.js'
import {
  formatObjectName,
  getObjectKey,
  getQualifiedKind,
  type KubernetesObject,
} from '../../../client/kubernetes-object.js'
import { findLiveObject, type ObjectReview } from '../../../steps/edits/managed-objects.js'
import { toStoredObject } from '../../../steps/edits/object-record.js'
import { hasCondition } from '../observe.js'
import { addonDefaults } from '../settings.js'
import { applyOverDefaults } from './apply.js'

/**
 * A record contains this entry, with a `runs` field, until its step has finished. Without it, every
 * recorded Job is complete or suspended.
 */
export const unfinishedMarker: KubernetesObject = {
  apiVersion: 'quorate.dev/v1',
  kind: 'Unfinished',
  metadata: { name: 'change' },
}

/**
 * Keyed by `getJobRunKey`: true if the Job is over, otherwise its UID, which is empty while the Job
 * is being created. A Job that has failed or never started has no entry.
 */
export type JobRuns = Record<string, true | string>

export const getJobRunKey = (declared: KubernetesObject): string =>
  sha256(JSON.stringify([getObjectKey(declared), declared.spec]))

export const isJob = (object: KubernetesObject): boolean => getQualifiedKind(object) === 'Job'

/** Records what a live Job, or its last state, shows. */
export const trackJobRun = (runs: JobRuns, declared: KubernetesObject, live: Job): void => {
  const key = getJobRunKey(declared)
  if (hasCondition(live, 'Failed') || live.spec?.suspend) delete runs[key]
  else runs[key] = hasCondition(live, 'Complete') || String(live.metadata.uid)
}

/** The reasons of the events with which the Job controller reports a failure. */
const failureReasons = [
  'BackoffLimitExceeded',
  'DeadlineExceeded',
  'PodFailurePolicy',
  'FailedIndexes',
  'MaxFailedIndexesExceeded',
]

/** How a Job that no longer exists has ended. Its events expire after an hour. */
const findOutcome = async (
  client: KubernetesClient,
  { metadata }: Job,
  uid: string,
): Promise<'complete' | 'failed' | 'unknown'> => {
  if (uid === '') return 'unknown'

  const { items } = await client.list<KubernetesEvent>(
    `/api/v1/namespaces/${metadata.namespace ?? addonDefaults.namespace}/events`,
    { fieldSelector: `involvedObject.uid=${uid}` },
  )
  if (items.some(({ reason }) => reason === 'Completed')) return 'complete'

  return items.some(({ reason = '' }) => failureReasons.includes(reason)) ? 'failed' : 'unknown'
}

/**
 * Reads the progress of the recorded and declared Jobs, even of those that deleted themselves.
 * `unknown` names those that are gone without a trace. They count as over.
 */
export const readJobRuns = async (
  client: KubernetesClient,
  record: ReadonlyMap<string, KubernetesObject>,
  objects: readonly KubernetesObject[],
): Promise<{ runs: JobRuns; unknown: string[] }> => {
  const marker = record.get(getObjectKey(unfinishedMarker))
  const runs: JobRuns = { ...(marker?.runs as JobRuns | undefined) }
  const unknown: string[] = []

  const update = async (job: Job): Promise<void> => {
    const key = getJobRunKey(job)
    if (!marker) {
      const isRecorded = isDeepStrictEqual(record.get(getObjectKey(job))?.spec, job.spec)
      if (isRecorded && !job.spec?.suspend) runs[key] = true
      return
    }

    const uid = runs[key]
    if (typeof uid !== 'string') return

    // The Job may have finished after the command that started it exited.
    const live = await findLiveObject(client, job)
    if (live) return live.metadata.uid === uid ? trackJobRun(runs, job, live) : undefined

    const outcome = await findOutcome(client, job, uid)
    if (outcome === 'failed' || job.spec?.suspend) return void delete runs[key]

    runs[key] = true
    if (outcome === 'unknown') unknown.push(formatObjectName(job))
  }

  for (const job of [...record.values(), ...objects].filter(isJob).map(toStoredObject)) {
    if (job.spec) await update(job)
  }
  return { runs, unknown }
}

/**
 * Applies a Job, and returns its state. A new one is recorded first, because the command can be
 * killed at any time. One that has deleted itself since the review is not created again.
 */
export const applyJob = async (
  client: KubernetesClient,
  { desired, live, applied }: ObjectReview,
  runs: JobRuns,
  saveRuns: () => Promise<void>,
): Promise<KubernetesObject> => {
  const key = getJobRunKey(desired)
  if (live && key in runs) {
    if (!(await findLiveObject(client, live))) return live

    // With a UID, the API server updates the Job but does not create it.
    const { uid = '' } = live.metadata
    return applyOverDefaults(client, { ...applied, metadata: { ...applied.metadata, uid } })
  }

  runs[key] = ''
  await saveRuns().catch((error: unknown) => {
    delete runs[key]
    throw error
  })

  return applyOverDefaults(client, applied).catch((error: unknown) => {
    // Without a response, the Job may exist.
    if (error instanceof ApiError && error.status !== 504) delete runs[key]
    throw error
  })
}
