import { posix } from 'node:path'
import type { EtcdClient } from '../../client/etcd.js'
import type { CallOptions } from '../../client/http-message.js'

/** A Secret has at most 1 MiB, so one page has at most 50 MiB of data. */
const pageSize = 50

/** An encrypted value begins with k8s:enc:PROVIDER:. */
const parseEncryptionProvider = (value: Buffer): string =>
  /^k8s:enc:([a-z]+):/.exec(value.toString('latin1', 0, 32))?.[1] ?? 'identity'

const countOnMember = async (
  client: EtcdClient,
  prefix: string,
  options: CallOptions,
): Promise<Record<string, number>> => {
  const directory = posix.join('/', prefix, 'secrets')
  const counts: Record<string, number> = {}

  // `0` follows `/` in ASCII, so the range covers exactly the keys in this directory.
  const pageOptions = { ...options, rangeEnd: `${directory}0`, limit: pageSize, serializable: true }
  for (let startKey = `${directory}/`; ; ) {
    const { kvs, more } = await client.range(startKey, pageOptions)
    for (const provider of kvs.map(({ value }) => parseEncryptionProvider(value))) {
      counts[provider] = (counts[provider] ?? 0) + 1
    }
    if (!more) return counts

    startKey = `${kvs.at(-1)?.key}\0`
  }
}

/**
 * Counts the Secrets in etcd by encryption provider, on the first member that responds. Keeps none
 * of their content.
 */
export const countSecretsByProvider = async (
  members: readonly EtcdClient[],
  prefix: string,
  options: CallOptions,
): Promise<Record<string, number>> => {
  const attempts = members.map((client) =>
    client.range(prefix, { ...options, countOnly: true, serializable: true }).then(() => client),
  )
  const client = await Promise.any(attempts).catch((error: AggregateError) => {
    throw error.errors[0] ?? new Error('there is no member')
  })

  return countOnMember(client, prefix, options)
}
