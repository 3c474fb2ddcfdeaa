// Normalises Kubernetes objects for comparisons, for diffs, and for the "record": the Secret in
// which quorate stores the versions that it last applied.

import { stringify } from 'yaml'
import { sha256 } from '../../base/sha256.js'
import type { KubernetesObject } from '../../client/kubernetes-object.js'
import { diffLines } from './compare.js'

export { formatObjectName, getObjectKey } from '../../client/kubernetes-object.js'
export {
  buildRecordSecret,
  type RecordLocation,
  readRecord,
} from '../../client/kubernetes-record.js'

const mapValues = (values: unknown, transform: (value: string) => string): Record<string, string> =>
  Object.fromEntries(
    Object.entries(values ?? {}).map(([key, value]) => [key, transform(String(value))]),
  )

/**
 * Converts an object to the form that the API server stores: undefined values are dropped, and the
 * `stringData` of a Secret moves to `data`.
 */
export const toStoredObject = (object: KubernetesObject): KubernetesObject => {
  const { stringData, ...rest } = object
  const data = {
    ...(rest.data as object),
    ...mapValues(stringData, (value) => Buffer.from(value).toString('base64')),
  }

  const storedObject = object.kind === 'Secret' && stringData ? { ...rest, data } : object
  return JSON.parse(JSON.stringify(storedObject))
}

/** Converts an object to the form that quorate records, in which Secret values are only digests. */
export const toRecordedObject = (object: KubernetesObject): KubernetesObject =>
  object.kind === 'Secret' ? { ...object, data: mapValues(object.data, sha256) } : object

const serverMetadataFields = [
  'managedFields',
  'resourceVersion',
  'uid',
  'generation',
  'creationTimestamp',
]

/** Formats an object as YAML, without the fields that the API server and kubectl maintain. */
export const formatObjectYaml = ({ status: _, ...object }: KubernetesObject): string => {
  const { 'kubectl.kubernetes.io/last-applied-configuration': _lastApplied, ...annotations } =
    object.metadata.annotations ?? {}
  const metadata = Object.fromEntries(
    Object.entries(object.metadata).filter(([field]) => !serverMetadataFields.includes(field)),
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

/** Returns the diff between two versions of an object. It is always empty for a Secret. */
export const diffObjects = (from: KubernetesObject, to: KubernetesObject): string[] =>
  from.kind === 'Secret' ? [] : diffLines(formatObjectYaml(from), formatObjectYaml(to))
