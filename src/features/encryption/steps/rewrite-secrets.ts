import { mapWithConcurrency } from '../../../base/concurrency.js'
import { describeError } from '../../../base/describe-error.js'
import { discardError } from '../../../base/trace.js'
import { ApiError } from '../../../client/kubernetes-error.js'
import type { KubernetesObject } from '../../../client/kubernetes-object.js'
import { type ApiAccess, queryApiServer } from '../../../drain/access.js'
import { problemError } from '../../../model/problem.js'

/** Low enough that users' requests do not queue behind the rewrites. */
const concurrency = 4

const listSecrets = async (access: ApiAccess): Promise<KubernetesObject[]> => {
  const { items } = await queryApiServer(access, (client) =>
    client.list('/api/v1/secrets', { metadataOnly: true, deadlineMs: 60_000 }),
  )
  return items
}

/**
 * Tries the rewrite as a dry run, on one Secret of each namespace, because webhooks usually select
 * by namespace. Returns the first that is rejected, as NAMESPACE/NAME.
 */
export const findUnwritableSecret = async (access: ApiAccess): Promise<string | undefined> => {
  const secrets = await listSecrets(access)
  const samples = new Map(secrets.map(({ metadata }) => [metadata.namespace, metadata.name]))

  for (const [namespace, name] of samples) {
    const path = `/api/v1/namespaces/${namespace}/secrets/${name}?dryRun=All`
    try {
      await queryApiServer(access, (client) => client.patch(path, {}, { deadlineMs: 30_000 }))
    } catch (error) {
      access.signal?.throwIfAborted()
      discardError(error)
      return `${namespace}/${name}`
    }
  }

  return undefined
}

/**
 * Rewrites every Secret with the API servers' current encryption provider, and returns the number
 * of Secrets. An empty patch changes no field, and the server writes only if the stored encryption
 * differs, so this can be repeated. Throws secret-not-rewritten, for example if a webhook rejects
 * one.
 */
export const rewriteSecrets = async (
  access: ApiAccess,
  onProgress: (done: number, total: number) => void = () => {},
): Promise<number> => {
  const items = await listSecrets(access)
  let done = 0

  await mapWithConcurrency(items, concurrency, async ({ metadata: { namespace, name } }) => {
    access.signal?.throwIfAborted()
    const path = `/api/v1/namespaces/${namespace}/secrets/${name}`
    try {
      await queryApiServer(access, (client) => client.patch(path, {}, { deadlineMs: 30_000 }))
    } catch (cause) {
      access.signal?.throwIfAborted()
      // A webhook can respond with 404 too, so confirm that the Secret no longer exists.
      const wasDeleted =
        cause instanceof ApiError &&
        cause.status === 404 &&
        !(await queryApiServer(access, (client) => client.find(path)))
      if (!wasDeleted) {
        throw problemError(
          'secret-not-rewritten',
          { secret: `${namespace}/${name}`, reason: describeError(cause) },
          { cause },
        )
      }

      discardError(cause)
    }

    onProgress(++done, items.length)
  })

  return items.length
}
