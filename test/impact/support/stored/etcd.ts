import type { EtcdClient } from '../../../../src/client/etcd.js'
import type { KubernetesObject } from '../../../../src/client/kubernetes-object.js'

/** The kinds whose directory in etcd is not their plural. */
const directories: Readonly<Record<string, string>> = { Node: 'minions', Service: 'services/specs' }

/** etcd accepts 128 operations and 1.5 MiB in a transaction. */
const batchSize = 100

const getKey = ({ kind, metadata: { namespace, name } }: KubernetesObject): string => {
  const directory = directories[kind] ?? `${kind.toLowerCase()}s`
  return ['/registry', directory, namespace, name].filter(Boolean).join('/')
}

/**
 * Writes objects to where an API server keeps them, as JSON, which it also reads. That is many times
 * faster than its API, and sets the status too.
 */
export const storeObjects = async (
  etcd: EtcdClient,
  objects: Iterable<KubernetesObject>,
): Promise<void> => {
  const batch: { put: string; value: string }[] = []
  const writeBatch = (): Promise<unknown> =>
    etcd.txn({ compare: [], success: batch.splice(0) }, { deadlineMs: 60_000 })

  for (const object of objects) {
    batch.push({ put: getKey(object), value: JSON.stringify(object) })
    if (batch.length === batchSize) await writeBatch()
  }

  await writeBatch()
}
