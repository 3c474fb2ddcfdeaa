import { retryEtcdOperation } from '../etcd/access.js'
import { inspectAlarms } from '../etcd/alarms.js'
import { readMemberList } from '../etcd/members.js'
import { disarmPreviousMembers } from '../etcd/membership.js'
import { reclaimSpace } from '../etcd/reclaim.js'
import { ProblemError } from '../model/problem.js'
import { problemCodes } from '../model/problem-codes.js'
import type { StepContext } from './context.js'

/**
 * Disarms the etcd alarms that came with a snapshot, because the restored cluster would reject
 * writes. After NOSPACE, the database is also as large as it was, so its space is reclaimed.
 */
export const disarmRestoredAlarms = async (ctx: StepContext): Promise<void> => {
  const [firstMember] = ctx.etcd
  if (!firstMember) return

  const alarms = await retryEtcdOperation(
    ctx,
    firstMember.machine,
    'reading the alarms',
    async () => (await readMemberList(ctx))?.client.alarms({ deadlineMs: 10_000 }),
  )
  if (alarms.length === 0) return

  const alarmNames = [...new Set(alarms.map(({ alarm }) => alarm))]
  const text = `disarming the alarm ${alarmNames.join(' and ')} of the backup`
  ctx.emit({ type: 'note', level: 'info', text })

  await retryEtcdOperation(ctx, firstMember.machine, 'disarming the alarms', () =>
    disarmPreviousMembers(ctx).then(() => true),
  )
  if (!alarms.some(({ alarm }) => alarm === 'NOSPACE')) return

  await reclaimSpace(ctx).catch((error: unknown) => {
    const isStillFull =
      error instanceof ProblemError && error.problem.code === problemCodes['etcd-still-full']
    if (!isStillFull) throw error

    // The API is needed to delete objects, so the restore continues.
    ctx.emit({ type: 'warned', problem: { ...error.problem, severity: 'warning' } })
  })

  // The new members may have raised their own alarms meanwhile.
  await inspectAlarms(ctx, { disarm: true })
}
