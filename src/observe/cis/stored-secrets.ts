import { posix } from 'node:path'
import type { EtcdClient } from '../../client/etcd.js'
import type { CallOptions } from '../../client/http.js'

/** A Secret has at most 1 MiB. */
const pageSize = 50

/** An encrypted value begins with k8s:enc:PROVIDER:. */
const providerOf = (value: Buffer): string =>
  /^k8s:enc:([a-z]+):/.exec(value.toString('latin1', 0, 32))?.[1] ?? 'identity'

const countOn = async (
  client: EtcdClient,
  prefix: string,
  options: CallOptions,
): Promise<Record<string, number>> => {
  const directory = posix.join('/', prefix, 'secrets')
  const counts: Record<string, number> = {}

  // `0` follows `/`.
  const page = { ...options, rangeEnd: `${directory}0`, limit: pageSize, serializable: true }
  for (let from = `${directory}/`; ; ) {
    const { kvs, more } = await client.range(from, page)
    for (const provider of kvs.map(({ value }) => providerOf(value))) {
      counts[provider] = (counts[provider] ?? 0) + 1
    }
    if (!more) return counts

    from = `${kvs.at(-1)?.key}\0`
  }
}

/**
 * Counts all Secrets by how they are stored, on the first member that answers. Keeps none of their
 * content.
 */
export const storedSecrets = async (
  members: readonly EtcdClient[],
  prefix: string,
  options: CallOptions,
): Promise<Record<string, number>> => {
  const answering = members.map((client) =>
    client.range(prefix, { ...options, countOnly: true, serializable: true }).then(() => client),
  )
  const client = await Promise.any(answering).catch((error: AggregateError) => {
    throw error.errors[0] ?? new Error('there is no member')
  })

  return countOn(client, prefix, options)
}
