// Stores the Kubernetes objects that a step last applied, like kubectl's
// last-applied-configuration. Comparing this record with the live objects reveals manual edits.

import { gunzipSync, gzipSync } from 'node:zlib'
import { discardError } from '../base/trace.js'
import type { CallOptions } from './http-message.js'
import type { KubernetesClient } from './kubernetes.js'
import type { Secret } from './kubernetes-config.js'
import { getObjectKey, type KubernetesObject } from './kubernetes-object.js'

/**
 * The Secret with the objects that one step last applied. It is a Secret because the flags of a
 * component can contain a password.
 */
export interface RecordLocation {
  namespace: string
  name: string
}

/** `objects` are the results of `toRecordedObject`. */
export const buildRecordSecret = (
  { namespace, name }: RecordLocation,
  objects: readonly KubernetesObject[],
): KubernetesObject => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { name, namespace },
  type: 'quorate.dev/written',
  data: { objects: gzipSync(JSON.stringify(objects)).toString('base64') },
})

/**
 * The last applied objects by `getObjectKey`. Empty if the record is missing or damaged; the next
 * apply writes it again.
 */
export const readRecord = async (
  client: Pick<KubernetesClient, 'find'>,
  { namespace, name }: RecordLocation,
  callOptions?: CallOptions,
): Promise<Map<string, KubernetesObject>> => {
  const secret = await client.find<Secret>(
    `/api/v1/namespaces/${namespace}/secrets/${name}`,
    callOptions,
  )

  try {
    const compressed = Buffer.from(secret?.data?.objects ?? '', 'base64')
    const objects: KubernetesObject[] = JSON.parse(gunzipSync(compressed).toString())
    return new Map(objects.map((object) => [getObjectKey(object), object]))
  } catch (error) {
    discardError(error)
    return new Map()
  }
}
