import { stringify } from 'yaml'
import { sha256 } from '../../base/sha256.js'
import type { KubernetesObject } from '../../client/kubernetes-object.js'
import { diffLines } from './compare.js'

export { keyOf, nameOf } from '../../client/kubernetes-object.js'
export { type RecordPlace, readRecord, recordObject } from '../../client/kubernetes-record.js'

const mapValues = (values: unknown, change: (value: string) => string): Record<string, string> =>
  Object.fromEntries(
    Object.entries(values ?? {}).map(([key, value]) => [key, change(String(value))]),
  )

/**
 * A declaration as a server stores it: without undefined values, and a Secret without `stringData`.
 */
export const asStored = (object: KubernetesObject): KubernetesObject => {
  const { stringData, ...rest } = object
  const data = {
    ...(rest.data as object),
    ...mapValues(stringData, (value) => Buffer.from(value).toString('base64')),
  }

  return JSON.parse(
    JSON.stringify(object.kind === 'Secret' && stringData ? { ...rest, data } : object),
  )
}

/** The record has only digests of the values of a Secret. */
export const asRecorded = (object: KubernetesObject): KubernetesObject =>
  object.kind === 'Secret' ? { ...object, data: mapValues(object.data, sha256) } : object

const ofServer = ['managedFields', 'resourceVersion', 'uid', 'generation', 'creationTimestamp']

/** An object as YAML, without what the API server and kubectl maintain. */
export const objectText = ({ status: _, ...object }: KubernetesObject): string => {
  const { 'kubectl.kubernetes.io/last-applied-configuration': _copy, ...annotations } =
    object.metadata.annotations ?? {}
  const metadata = Object.fromEntries(
    Object.entries(object.metadata).filter(([field]) => !ofServer.includes(field)),
  )

  return stringify(
    {
      ...object,
      metadata: {
        ...metadata,
        annotations: Object.keys(annotations).length > 0 ? annotations : undefined,
      },
    },
    { lineWidth: 0, sortMapEntries: true, aliasDuplicateObjects: false },
  )
}

/** Nothing of a Secret is shown. */
export const objectLines = (from: KubernetesObject, to: KubernetesObject): string[] =>
  from.kind === 'Secret' ? [] : diffLines(objectText(from), objectText(to))
