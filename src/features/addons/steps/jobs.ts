import { isDeepStrictEqual } from 'node:util'
import { sha256 } from '../../../base/sha256.js'
import type { KubernetesClient } from '../../../client/kubernetes.js'
import { fullKindOf, type KubernetesObject, keyOf } from '../../../client/kubernetes-object.js'
import { findObject } from '../../../steps/edits/managed-objects.js'
import { asStored } from '../../../steps/edits/object-record.js'
import { hasCondition, lastEvent } from '../observe.js'

/**
 * In a record while its step has not finished, with the field `runs`. Without it, every recorded
 * Job is complete or suspended.
 */
export const unfinished: KubernetesObject = {
  apiVersion: 'quorate.dev/v1',
  kind: 'Unfinished',
  metadata: { name: 'change' },
}

/** By `runKeyOf`: true if the Job is complete, otherwise the uid that it got. */
export type Runs = Record<string, true | string>

export const runKeyOf = (declared: KubernetesObject): string =>
  sha256(JSON.stringify([keyOf(declared), declared.spec]))

export const isJob = (object: KubernetesObject): boolean => fullKindOf(object) === 'Job'

/**
 * How far the Jobs in the record and among these declarations have got, even if they have deleted
 * themselves.
 */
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

    // It can have ended after the command that started it.
    const live = await findObject(client, job)
    if (live) return live.metadata.uid === uid && hasCondition(live, 'Complete')

    return (
      (await lastEvent(client, { ...job, metadata: { ...job.metadata, uid } }, 'Completed')) !==
      undefined
    )
  }

  for (const job of [...record.values(), ...objects].filter(isJob).map(asStored)) {
    if (job.spec && (await isComplete(job))) runs[runKeyOf(job)] = true
  }
  return runs
}
