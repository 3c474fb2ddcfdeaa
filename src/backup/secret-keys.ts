import type { EtcdClient } from '../client/etcd.js'
import { identityProvider } from '../features/encryption/render.js'

const rangeStart = '/registry/secrets/'
/** `0` follows `/` in ASCII, so the range covers exactly the keys with the prefix above. */
const rangeEnd = '/registry/secrets0'

/** A Secret can be 1 MiB, so this limits a page to about 50 MiB. */
const pageSize = 50

/**
 * Lists the forms in which Secrets are stored: `plain`, or the name of one of quorate's encryption
 * keys. Keys that the user manages are left out.
 */
export const listSecretForms = async (client: Pick<EtcdClient, 'range'>): Promise<string[]> => {
  const forms = new Set<string>()
  for (let nextKey: string | undefined = rangeStart; nextKey !== undefined; ) {
    const { kvs, more } = await client.range(nextKey, {
      rangeEnd,
      limit: pageSize,
      // A snapshot can be saved without a quorum.
      serializable: true,
      deadlineMs: 60_000,
    })

    for (const { value } of kvs) {
      const prefix = value.toString('latin1', 0, 64)
      const form = prefix.startsWith('k8s:enc:')
        ? /^k8s:enc:secretbox:v1:(quorate-[0-9a-f]{12}):/.exec(prefix)?.[1]
        : identityProvider
      if (form) forms.add(form)
    }

    nextKey = more ? `${kvs.at(-1)?.key}\0` : undefined
  }

  return [...forms].sort()
}
