import { isDeepStrictEqual } from 'node:util'
import { sha256 } from '../../../base/sha256.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import { fullKindOf, type KubernetesObject, keyOf } from '../../../client/kubernetes-object.js'
import { findObject } from '../../../steps/edits/managed-objects.js'
import { asStored } from '../../../steps/edits/object-record.js'
import { hasCondition, lastEvent } from '../observe.js'

/**
 * A record contains this entry, with a `runs` field, until its step has finished. Without it, every
 * recorded Job is complete or suspended.
 */
export const unfinished: KubernetesObject = {
  apiVersion: 'quorate.dev/v1',
  kind: 'Unfinished',
  metadata: { name: 'change' },
}

/** Keyed by `getJobRunKey`: true if the Job is complete, otherwise its UID. */
export type Runs = Record<string, true | string>

export const runKeyOf = (declared: KubernetesObject): string =>
  sha256(JSON.stringify([keyOf(declared), declared.spec]))

export const isJob = (object: KubernetesObject): boolean => fullKindOf(object) === 'Job'

/** Reads the progress of the recorded and declared Jobs, even of those that deleted themselves. */
export const runsOf = async (
  client: KubernetesClient,
  record: ReadonlyMap<string, KubernetesObject>,
  objects: readonly KubernetesObject[],
): Promise<Runs> => {
  const marker = record.get(keyOf(unfinished))
  const runs: Runs = { ...(marker?.runs as Runs | undefined) }

  const isComplete = async (job: KubernetesObject): Promise<boolean> => {
    if (!marker) {
      return (
        isDeepStrictEqual(record.get(keyOf(job))?.spec, job.spec) &&
        !(job.spec as { suspend?: boolean } | undefined)?.suspend
      )
    }

    const uid = runs[runKeyOf(job)]
    if (typeof uid !== 'string') return false

    // The Job may have finished after the command that started it exited.
    const live = await findObject(client, job)
    if (live) return live.metadata.uid === uid && hasCondition(live, 'Complete')

    const deletedJob = { ...job, metadata: { ...job.metadata, uid } }
    return (await lastEvent(client, deletedJob, 'Completed')) !== undefined
  }

  for (const job of [...record.values(), ...objects].filter(isJob).map(asStored)) {
    if (job.spec && (await isComplete(job))) runs[runKeyOf(job)] = true
  }
  return runs
}
