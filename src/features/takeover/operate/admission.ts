import {
  ApiError,
  type KubernetesClient,
  type KubernetesObject,
} from '../../../client/kubernetes.js'
import { isWebhookFailure } from '../../../client/kubernetes-error.js'
import { queryApiServer } from '../../../drain/access.js'
import { type Problem, problem } from '../../../model/problem.js'
import { isPolicyRejection } from '../../../observe/restrictions.js'
import type { ChangeContext } from '../../../operate/change/context.js'
import { probeNamespace, probeObjects } from '../../../render/probe.js'
import { isTakeoverUnfinished } from './record.js'

/** Longer than the default timeout of a webhook, whose failure the API server may then ignore. */
const dryRun = { dryRun: true, deadlineMs: 12_000 }

/**
 * Admission needs a namespace that exists. Until quorate's does, `default` stands in for it, but
 * its quotas are irrelevant.
 */
const findRejections = async (
  client: KubernetesClient,
  objects: readonly KubernetesObject[],
): Promise<string[]> => {
  const namespaceExists = (await client.find(`/api/v1/namespaces/${probeNamespace}`)) !== undefined
  const responses = objects.map(async (object) => {
    const usesDefaultNamespace = !namespaceExists && object.metadata.namespace !== undefined
    const metadata = usesDefaultNamespace
      ? { ...object.metadata, namespace: 'default' }
      : object.metadata
    try {
      await client.apply({ ...object, metadata }, dryRun)
      return []
    } catch (error) {
      if (!(error instanceof ApiError)) throw error

      const isRejection =
        isWebhookFailure(error) ||
        /denied (the )?request/.test(error.text) ||
        (!usesDefaultNamespace && isPolicyRejection(error))
      return isRejection
        ? [
            `${object.kind}${usesDefaultNamespace ? ' (tried in the namespace default)' : ''}: ${error.text}`,
          ]
        : []
    }
  })

  return (await Promise.all(responses)).flat()
}

/**
 * Dry-runs the objects for the test pods before the takeover begins, because it applies them only
 * after it has changed the machines. A policy that rejects only the pods does not block the
 * takeover: the checks report it.
 */
export const validateAdmission = async ({
  baseline: { cluster, takeover, intended: unfinishedChange },
  session,
}: ChangeContext): Promise<Problem[]> => {
  if (!isTakeoverUnfinished(takeover) || unfinishedChange) return []

  const { ctx } = await session()
  // Nothing to report without an API server: a failed health check refuses the takeover anyway.
  if (!(await ctx.api(2000))) return []

  const rejectionMessages = await queryApiServer(ctx, (client) =>
    findRejections(client, probeObjects(cluster)),
  )
  return rejectionMessages.length > 0
    ? [problem('test-objects-rejected', { reasons: rejectionMessages.join('; ') })]
    : []
}
