import { retry } from '../etcd/access.js'
import { examineAlarms } from '../etcd/alarms.js'
import { agreedMembers } from '../etcd/members.js'
import { disarmPreviousMembers } from '../etcd/membership.js'
import { reclaimSpace } from '../etcd/reclaim.js'
import { ProblemError } from '../model/problem.js'
import { problemCodes } from '../model/problem-codes.js'
import type { StepContext } from './context.js'

/**
 * A snapshot contains the alarms of the cluster that it was made of, and the restored one would
 * reject writes because of them. After NOSPACE, it is also as large as the database was, so its
 * space is reclaimed.
 */
export const endRestoredAlarms = async (ctx: StepContext): Promise<void> => {
  const [first] = ctx.etcd
  if (!first) return

  const alarms = await retry(ctx, first.machine, 'reading the alarms', async () =>
    (await agreedMembers(ctx))?.client.alarms({ deadlineMs: 10_000 }),
  )
  if (alarms.length === 0) return

  ctx.emit({
    type: 'note',
    level: 'info',
    text: `ending the alarm ${[...new Set(alarms.map(({ alarm }) => alarm))].join(' and ')} of the backup`,
  })

  await retry(ctx, first.machine, 'ending the alarms', () =>
    disarmPreviousMembers(ctx).then(() => true),
  )
  if (!alarms.some(({ alarm }) => alarm === 'NOSPACE')) return

  await reclaimSpace(ctx).catch((error: unknown) => {
    if (
      !(error instanceof ProblemError) ||
      error.problem.code !== problemCodes['etcd-still-full']
    ) {
      throw error
    }
    // The API is needed to delete objects, so the restore continues.
    ctx.emit({ type: 'warned', problem: { ...error.problem, severity: 'warning' } })
  })

  // The new members may have raised their own alarms meanwhile.
  await examineAlarms(ctx, { disarm: true })
}
