import type { EtcdClient } from '../client/etcd.js'
import { plain } from '../features/encryption/render.js'

const [first, end] = ['/registry/secrets/', '/registry/secrets0']

/** A Secret has at most 1 MiB. */
const pageSize = 50

/**
 * The forms of the stored Secrets: `plain`, and the names of quorate's keys. Those of the user's
 * own keys are left out.
 */
export const secretForms = async (client: Pick<EtcdClient, 'range'>): Promise<string[]> => {
  const forms = new Set<string>()
  for (let from: string | undefined = first; from !== undefined; ) {
    const { kvs, more } = await client.range(from, {
      rangeEnd: end,
      limit: pageSize,
      deadlineMs: 60_000,
    })

    for (const { value } of kvs) {
      const start = value.toString('latin1', 0, 64)
      const form = start.startsWith('k8s:enc:')
        ? /^k8s:enc:secretbox:v1:(quorate-[0-9a-f]{12}):/.exec(start)?.[1]
        : plain
      if (form) forms.add(form)
    }

    from = more ? `${kvs.at(-1)?.key}\0` : undefined
  }

  return [...forms].sort()
}
