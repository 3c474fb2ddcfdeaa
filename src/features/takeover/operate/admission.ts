import {
  ApiError,
  type KubernetesClient,
  type KubernetesObject,
} from '../../../client/kubernetes.js'
import { queryApiServer } from '../../../drain/access.js'
import { type Problem, problem } from '../../../model/problem.js'
import { isByPolicy } from '../../../observe/restrictions.js'
import type { Context } from '../../../operate/change/context.js'
import { probeNamespace, probeObjects } from '../../../render/probe.js'
import { isUnfinished } from './record.js'

/** Longer than the default timeout of a webhook, whose failure the API server may then ignore. */
const dryRun = { dryRun: true, deadlineMs: 12_000 }

/**
 * Admission needs a namespace that exists. Until quorate's does, `default` stands in for it, but
 * its quotas say nothing.
 */
const rejections = async (
  client: KubernetesClient,
  objects: readonly KubernetesObject[],
): Promise<string[]> => {
  const exists = (await client.find(`/api/v1/namespaces/${probeNamespace}`)) !== undefined
  const responses = objects.map(async (object) => {
    const standsIn = !exists && object.metadata.namespace !== undefined
    const metadata = standsIn ? { ...object.metadata, namespace: 'default' } : object.metadata
    try {
      await client.apply({ ...object, metadata }, dryRun)
      return []
    } catch (error) {
      if (!(error instanceof ApiError)) throw error

      const counts =
        /failed calling webhook|denied (the )?request/.test(error.text) ||
        (!standsIn && isByPolicy(error))
      return counts
        ? [`${object.kind}${standsIn ? ' (tried in the namespace default)' : ''}: ${error.text}`]
        : []
    }
  })

  return (await Promise.all(responses)).flat()
}

/**
 * The takeover declares the objects of the test pods after it has changed the machines, so dry runs
 * try them before it begins. A policy that only refuses the pods stops nothing: the checks note it.
 */
export const validateAdmission = async ({
  baseline: { cluster, takeover, intended },
  session,
}: Context): Promise<Problem[]> => {
  if (!isUnfinished(takeover) || intended) return []

  const { ctx } = await session()
  // Without an API server, a check refuses the takeover.
  if (!(await ctx.api(2000))) return []

  const found = await queryApiServer(ctx, (client) => rejections(client, probeObjects(cluster)))
  return found.length > 0 ? [problem('test-objects-rejected', { reasons: found.join('; ') })] : []
}
