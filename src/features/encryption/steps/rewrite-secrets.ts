import { mapWithConcurrency } from '../../../base/concurrency.js'
import { describeError } from '../../../base/describe-error.js'
import { discardError } from '../../../base/trace.js'
import { ApiError } from '../../../client/kubernetes-error.js'
import { type ApiAccess, queryApiServer } from '../../../drain/access.js'
import { problemError } from '../../../model/problem.js'

/** Low enough that users' requests do not queue behind the rewrites. */
const concurrency = 4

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
  const { items } = await queryApiServer(access, (client) =>
    client.list('/api/v1/secrets', { metadataOnly: true, deadlineMs: 60_000 }),
  )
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
