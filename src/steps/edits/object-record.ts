import { gunzipSync, gzipSync } from 'node:zlib'
import { stringify } from 'yaml'
import { sha256 } from '../../base/sha256.js'
import type { KubernetesClient } from '../../client/kubernetes.js'
import type { KubernetesObject } from '../../client/kubernetes-object.js'
import { diffLines } from './compare.js'

export const nameOf = ({ kind, metadata: { name, namespace } }: KubernetesObject): string =>
  `${kind} ${namespace === undefined ? '' : `${namespace}/`}${name}`

const mapValues = (values: unknown, change: (value: string) => string): Record<string, string> =>
  Object.fromEntries(Object.entries(values ?? {}).map(([key, value]) => [key, change(String(value))]))

/** A declaration as a server stores it: without undefined values, and a Secret without `stringData`. */
export const asStored = (object: KubernetesObject): KubernetesObject => {
  const { stringData, ...rest } = object
  const data = { ...(rest.data as object), ...mapValues(stringData, (value) => Buffer.from(value).toString('base64')) }
  return JSON.parse(JSON.stringify(object.kind === 'Secret' && stringData ? { ...rest, data } : object))
}

/** The record has only digests of the values of a Secret. */
export const asRecorded = (object: KubernetesObject): KubernetesObject =>
  object.kind === 'Secret' ? { ...object, data: mapValues(object.data, sha256) } : object

const ofServer = ['managedFields', 'resourceVersion', 'uid', 'generation', 'creationTimestamp']

/** An object as YAML, without what the API server and kubectl maintain. */
export const objectText = ({ status: _, ...object }: KubernetesObject): string => {
  const { 'kubectl.kubernetes.io/last-applied-configuration': _copy, ...annotations } = object.metadata.annotations ?? {}
  const metadata = Object.fromEntries(Object.entries(object.metadata).filter(([field]) => !ofServer.includes(field)))
  return stringify(
    { ...object, metadata: { ...metadata, annotations: Object.keys(annotations).length > 0 ? annotations : undefined } },
    { lineWidth: 0, sortMapEntries: true, aliasDuplicateObjects: false },
  )
}

/** Nothing of a Secret is shown. */
export const objectLines = (from: KubernetesObject, to: KubernetesObject): string[] =>
  from.kind === 'Secret' ? [] : diffLines(objectText(from), objectText(to))

/** The Secret with the objects that one step last declared. It is a Secret because the flags of a program can contain a password. */
export interface RecordPlace {
  namespace: string
  name: string
}

/** `objects` are the results of `asRecorded`. */
export const recordObject = ({ namespace, name }: RecordPlace, objects: readonly KubernetesObject[]): KubernetesObject => ({
  apiVersion: 'v1',
  kind: 'Secret',
  metadata: { name, namespace },
  type: 'quorate.dev/written',
  data: { objects: gzipSync(JSON.stringify(objects)).toString('base64') },
})

/** The last declared objects by `nameOf`. Empty if the record is missing or damaged; the next declaration writes it again. */
export const readRecord = async (
  client: Pick<KubernetesClient, 'find'>,
  { namespace, name }: RecordPlace,
): Promise<Map<string, KubernetesObject>> => {
  const found = await client.find<{ data?: { objects?: string } }>(`/api/v1/namespaces/${namespace}/secrets/${name}`)
  try {
    const objects: KubernetesObject[] = JSON.parse(gunzipSync(Buffer.from(found?.data?.objects ?? '', 'base64')).toString())
    return new Map(objects.map((object) => [nameOf(object), object]))
  } catch {
    return new Map()
  }
}
