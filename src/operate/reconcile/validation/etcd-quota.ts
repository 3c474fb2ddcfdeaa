import { fallBackTo } from '../../../base/trace.js'
import { fullShare } from '../../../etcd/reclaim.js'
import { type Problem, problem } from '../../../model/problem.js'
import { quotaBytesOf } from '../../../render/etcd.js'
import type { Context } from '../../change/context.js'

const toMiB = (bytes: number): number => Math.round(bytes / 1024 ** 2)

/**
 * Refuses to lower the etcd quota if a database has nearly reached the new value. A member that
 * restarts with it raises the NOSPACE alarm for the whole cluster.
 */
export const validateLowerQuota = async ({
  target,
  baseline,
  session,
}: Context): Promise<Problem[]> => {
  const quota = quotaBytesOf(target.cluster)
  if (!baseline.served || !baseline.files.some((file) => quotaBytesOf(file) > quota)) return []

  const { ctx } = await session()
  const databases = await Promise.all(
    ctx.etcd.map(async ({ machine, client }) => {
      const status = await client.status({ deadlineMs: 5000 }).catch(fallBackTo(undefined))
      return { machine, size: status?.dbSizeBytes ?? 0 }
    }),
  )

  return databases
    .filter(({ size }) => size > fullShare * quota)
    .map(({ machine, size }) =>
      problem(
        'etcd-quota-too-small',
        { sizeMiB: toMiB(size), quotaMiB: toMiB(quota) },
        { machine },
      ),
    )
}
